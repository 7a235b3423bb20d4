/**
 * Checks a btrfs send stream from an untrusted node before `btrfs receive` sees it. Pure.
 *
 * @see https://btrfs.readthedocs.io/en/latest/dev/dev-send-stream.html (version 1)
 */
import { formatBytes } from "#lib/base/index.ts";

const streamHeader = Buffer.from("btrfs-stream\0\x01\0\0\0", "latin1");
const commandHeaderBytes = 10;
/** The kernel's send buffer. */
const commandBytesMax = 64 * 1024;
/** What a command costs at least, because an inode or a name takes more space on disk than in the stream. */
const commandCostMin = 256;

/** A write of one byte takes a whole block. */
const blockBytes = 4096;

const commands = { subvolume: 1, snapshot: 2, symlink: 8, write: 15, end: 21 } as const;
/** Only these may name the subvolume's root: they set and remove attributes, the mode, the owner and the times. */
const rootCommands: ReadonlySet<number> = new Set([13, 14, 18, 19, 20]);
const attributes = { path: 15, pathTo: 16, pathLink: 17, clonePath: 22, cloneLength: 24 } as const;

export class CopyTooLargeError extends Error {
  override readonly name = "CopyTooLargeError";

  constructor(reason: string) {
    super(`${reason}; increase the size of the claim`);
  }
}

export class SendStreamChecker {
  readonly #name: Buffer;
  readonly #bytesMax: number;
  #pending: Buffer = Buffer.alloc(0);
  #state: "header" | "subvolume" | "changes" | "ended" = "header";
  #chargedBytes = 0;

  /** The stream must create the one subvolume `name`, and write or clone at most `bytesMax`. */
  constructor(name: string, bytesMax: number) {
    this.#name = Buffer.from(name);
    this.#bytesMax = bytesMax;
  }

  /** An upper bound for the size that the stream has added to the subvolume. */
  get chargedBytes(): number {
    return this.#chargedBytes;
  }

  /** Returns the bytes that have passed the check, and holds back an incomplete command. Throws on a violation. */
  push(chunk: Uint8Array): Uint8Array {
    const bytes = Buffer.concat([this.#pending, chunk]);
    let offset = 0;
    for (let length = this.#checkNext(bytes); length > 0; length = this.#checkNext(bytes.subarray(offset)))
      offset += length;
    this.#pending = bytes.subarray(offset);
    return bytes.subarray(0, offset);
  }

  /** Throws unless the stream was complete. */
  end(): void {
    if (this.#state !== "ended") throw new Error("the stream ended early; see the log of the volume's node");
  }

  /** Returns the length of the header or command at the start of `bytes`, or 0 if it is incomplete. */
  #checkNext(bytes: Buffer): number {
    if (this.#state === "ended" && bytes.length > 0) throw invalid("data follows its end");
    if (this.#state === "header") {
      if (bytes.length < streamHeader.length) return 0;
      if (!streamHeader.equals(bytes.subarray(0, streamHeader.length))) throw invalid("it is not of version 1");
      this.#state = "subvolume";
      return streamHeader.length;
    }

    if (bytes.length < commandHeaderBytes) return 0;
    const length = commandHeaderBytes + bytes.readUInt32LE(0);
    if (length > commandBytesMax) throw invalid("a command is too long");
    if (bytes.length < length) return 0;
    this.#checkCommand(bytes.readUInt16LE(4), bytes.subarray(commandHeaderBytes, length));
    return length;
  }

  #checkCommand(command: number, body: Buffer): void {
    const isFirst = this.#state === "subvolume";
    if (command === 0 || command > commands.end) throw invalid(`it has the unknown command ${command}`);
    if (isFirst !== command <= commands.snapshot) throw invalid("it must hold exactly one subvolume");
    this.#chargedBytes += command === commands.write ? inBlocks(body.length) : Math.max(body.length, commandCostMin);

    for (const [type, value] of attributesOf(body)) {
      if (isFirst && type === attributes.path && !value.equals(this.#name)) throw invalid("it names another subvolume");
      if (type === attributes.cloneLength) {
        if (value.length !== 8) throw invalid("a clone has no length");
        // For the kernel, 0 means the whole file.
        this.#chargedBytes += inBlocks(Number(value.readBigUInt64LE())) || Infinity;
      }
      if (isPath(command, type) && leavesSubvolume(value)) throw invalid("a path leaves the volume");
      if (isPath(command, type) && isRoot(value) && !rootCommands.has(command)) throw invalid("it replaces the volume");
    }

    if (this.#chargedBytes > this.#bytesMax)
      throw new CopyTooLargeError(`the changes exceed ${formatBytes(this.#bytesMax)}`);
    this.#state = command === commands.end ? "ended" : "changes";
  }
}

function* attributesOf(body: Buffer): Iterable<readonly [type: number, value: Buffer]> {
  for (let offset = 0; offset < body.length;) {
    const end = offset + 4 <= body.length ? offset + 4 + body.readUInt16LE(offset + 2) : Infinity;
    if (end > body.length) throw invalid("an attribute is cut off");
    yield [body.readUInt16LE(offset), body.subarray(offset + 4, end)];
    offset = end;
  }
}

/** A symlink's target can be anything, because the receiver's mount does not follow symlinks. */
const isPath = (command: number, type: number): boolean =>
  type === attributes.path ||
  type === attributes.pathTo ||
  type === attributes.clonePath ||
  (type === attributes.pathLink && command !== commands.symlink);

/** The receiver appends each path to the subvolume's path, and reads it as a C string. */
const leavesSubvolume = (path: Buffer): boolean =>
  path.includes(0) || path.toString("latin1").split("/").includes("..");

const isRoot = (path: Buffer): boolean => /^[./]*$/.test(path.toString("latin1")) && !path.includes("...");

const inBlocks = (bytes: number): number => Math.ceil(bytes / blockBytes) * blockBytes;

const invalid = (reason: string): Error => new Error(`the stream is invalid: ${reason}`);
