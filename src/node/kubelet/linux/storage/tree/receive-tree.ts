/** The receiving side of a volume transfer. Each call makes one pass. */
import { closeSync, ftruncateSync } from "node:fs";
import { isHostDevice } from "../devices.ts";
import { zeroFileRange, type ByteRange, writeAt } from "./content.ts";
import { parseTreeEntry, type TreeEntry, entryTypeOf } from "./entry.ts";
import type { CopyPassResult, TargetTree } from "./target-tree.ts";
import {
  BlockDigests,
  decodeTransferMessages,
  fileChunkBytesMax,
  transferRequestFormat,
  type TransferMessage,
  type TransferRequest,
} from "./transfer-format.ts";

export interface ReceiveOptions {
  /** Sends a request to the node that has the volume, and returns the response body. */
  readonly ask: (request: Uint8Array<ArrayBuffer>) => Promise<ReadableStream<Uint8Array>>;
  /** Whether pods may still be writing to the volume. */
  readonly isLive: boolean;
  /** Called before `bytes` bytes are written, and with 0 before metadata is written. May throw to abort. */
  readonly onData: (bytes: number) => void;
}

interface WantedPart {
  readonly entry: TreeEntry;
  readonly range: ByteRange;
  readonly digests: BlockDigests;
}

/** Limits for one request: its number of parts, and its approximate size in bytes. */
const partsPerRequest = 2_000;
const requestBytesMax = 512 * 1024;

/**
 * Makes one pass. Each part is verified by reading it back and comparing its digest with the source's. An entry that
 * differs, because it changed while it was read, counts as a miss.
 */
export async function receiveTree(target: TargetTree, options: ReceiveOptions): Promise<CopyPassResult> {
  const receiver = new PartReceiver(target, options);
  for await (const message of await answerTo({ type: "entries" }, options)) {
    if (message.type !== "entries") throw unexpected(message);
    for (const entry of message.entries.map(parseTreeEntry).map(withoutHostDevice)) {
      options.onData(0);
      if (target.offer(entry)) await receiver.want(entry);
    }
  }
  await receiver.flush();
  return target.endPass();
}

/**
 * Neutralizes a host device by setting its number to 0, which no driver uses. The entry is kept, because a pass must
 * account for every path.
 */
const withoutHostDevice = (entry: TreeEntry): TreeEntry =>
  isHostDevice(entry.mode, entry.device) ? { ...entry, device: 0 } : entry;

const answerTo = async (request: TransferRequest, { ask }: ReceiveOptions) =>
  decodeTransferMessages(await ask(transferRequestFormat.pack(request)));

const unexpected = (message: TransferMessage | undefined) =>
  new Error(`the other node sent ${message === undefined ? "too little" : `an unexpected message "${message.type}"`}`);

class PartReceiver {
  readonly #target: TargetTree;
  readonly #options: ReceiveOptions;
  readonly #seed = crypto.getRandomValues(new Uint32Array(1))[0]!;
  #wanted: WantedPart[] = [];
  #requestBytes = 0;
  /** An entry's parts are consecutive, so only the last failed entry needs to be remembered. */
  #failed: TreeEntry | undefined;

  constructor(target: TargetTree, options: ReceiveOptions) {
    this.#target = target;
    this.#options = options;
  }

  async want(entry: TreeEntry): Promise<void> {
    if (entryTypeOf(entry) !== "file") return this.#add(entry, { start: 0, end: 0 }, undefined);
    const fd = this.#target.openFile(entry);
    try {
      ftruncateSync(fd, entry.size);
      for (let start = 0; start === 0 || start < entry.size; start += fileChunkBytesMax) {
        await this.#add(entry, { start, end: Math.min(start + fileChunkBytesMax, entry.size) }, fd);
      }
    } finally {
      closeSync(fd);
    }
  }

  async flush(): Promise<void> {
    const wanted = this.#wanted;
    if (wanted.length === 0) return;
    this.#wanted = [];
    this.#requestBytes = 0;
    const parts = wanted.map(({ entry: { path, mode }, range, digests }) => ({
      path,
      mode,
      ...range,
      digests: digests.bytes,
    }));
    const { isLive } = this.#options;
    const answer = await answerTo({ type: "parts", parts, seed: this.#seed, isLive }, this.#options);
    try {
      for (const part of wanted) await this.#receive(part, answer);
      const { value: surplus } = await answer.next();
      if (surplus !== undefined) throw unexpected(surplus);
    } finally {
      await answer.return(undefined);
    }
  }

  async #add(entry: TreeEntry, range: ByteRange, fd: number | undefined): Promise<void> {
    const digests = new BlockDigests(range, this.#seed);
    if (fd !== undefined) for (const index of digests.indexesWithData(fd)) digests.read(fd, index);
    this.#wanted.push({ entry, range, digests });
    this.#requestBytes += entry.path.length + digests.bytes.length;
    if (this.#wanted.length >= partsPerRequest || this.#requestBytes >= requestBytesMax) await this.flush();
  }

  async #receive({ entry, range, digests }: WantedPart, answer: AsyncGenerator<TransferMessage>): Promise<void> {
    const fd = entryTypeOf(entry) === "file" ? this.#target.openFile(entry) : undefined;
    let message: TransferMessage | undefined;
    try {
      for (message = (await answer.next()).value; message?.type === "block"; message = (await answer.next()).value) {
        const index = digests.indexOf(message.start);
        if (fd === undefined || digests.at(index) === undefined) throw unexpected(message);
        this.#writeBlock(fd, digests.rangeOf(index), message);
        digests.read(fd, index);
      }
    } finally {
      if (fd !== undefined) closeSync(fd);
    }
    if (message?.type !== "partEnd" && message?.type !== "gone") throw unexpected(message);
    if (message.type === "gone" || BigInt(message.digest) !== digests.total) this.#failed = entry;
    if (fd !== undefined && range.end < entry.size) return;
    this.#options.onData(0);
    if (message.type === "gone" || this.#failed === entry) this.#target.miss();
    else this.#target.install(entry, message.details);
  }

  #writeBlock(fd: number, block: ByteRange, message: TransferMessage & { readonly type: "block" }): void {
    let at = block.start;
    for (const [start, bytes] of message.pieces) {
      if (start < at || start + bytes.length > block.end) throw unexpected(message);
      this.#options.onData(bytes.length);
      zeroFileRange(fd, { start: at, end: start });
      writeAt(fd, bytes, start);
      at = start + bytes.length;
    }
    zeroFileRange(fd, { start: at, end: block.end });
  }
}
