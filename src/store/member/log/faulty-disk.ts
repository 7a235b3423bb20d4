/**
 * An in-memory disk for tests and simulation that guarantees only what `Disk` promises. A crash may lose any sectors of
 * unsynced writes, and may undo unsynced renames. `forget` also loses synced data.
 */
import { DiskError } from "./disk.ts";
import type { Disk, DiskFile, DiskLock } from "./disk.ts";
import { lastPayloadOffsetOf } from "./frame.ts";

export interface FaultyDiskOptions {
  /** Returns uniform numbers in [0, 1), which decide what survives a crash. */
  readonly random: () => number;
  /** Delays an operation. No delay by default. After a crash, no operation completes. */
  readonly delay?: (operation: DiskOperation) => Promise<void>;
  /** Called for every mutating operation. */
  readonly fault?: (operation: DiskOperation) => DiskFault | undefined;
}

export type DiskOperation = "create" | "write" | "sync" | "rename" | "remove" | "syncDirectory";

/** The process crashes before or after the operation took effect, or the operation fails. */
export type DiskFault = "dieBefore" | "dieAfter" | "fail";

interface Inode {
  /** Current contents, as `read` returns them. */
  bytes: Uint8Array;
  /** Contents that survive a crash. */
  durable: Uint8Array;
  unsynced: { readonly offset: number; readonly bytes: Uint8Array }[];
}

/** Directory entries that change atomically. Undefined removes an entry. */
type NameChange = readonly (readonly [path: string, inode: Inode | undefined])[];

const sectorBytes = 512;
/** Maximum number of syncs that `forget` can undo. */
const liesMax = 64;

export class FaultyDisk implements Disk {
  readonly #options: FaultyDiskOptions;
  #names = new Map<string, Inode>();
  #durableNames = new Map<string, Inode>();
  /** Changes since the last `syncDirectory`, oldest first. */
  #nameChanges: NameChange[] = [];
  readonly #locks = new Set<string>();
  /** Functions that undo the most recent syncs, oldest first. */
  readonly #undo: (() => void)[] = [];
  #operations = 0;
  #faults = new Map<number, DiskFault>();
  #failing: DiskOperation | undefined;
  #isDead = false;
  bootId = "boot 1";
  /** Total capacity for all files. */
  capacityBytes = Number.POSITIVE_INFINITY;

  constructor(options: FaultyDiskOptions) {
    this.#options = options;
  }

  /** Number of mutating operations so far. */
  get operations(): number {
    return this.#operations;
  }

  /** Whether a fault has crashed the process. Its pending operations never complete. */
  get isDead(): boolean {
    return this.#isDead;
  }

  faultAt(operation: number, fault: DiskFault): void {
    this.#faults.set(operation, fault);
  }

  /** Makes the next operation of this kind fail. */
  failNext(operation: DiskOperation): void {
    this.#failing = operation;
  }

  /**
   * Simulates a crash, and returns the disk as the next process finds it. This instance must not be used afterwards.
   */
  crash(): FaultyDisk {
    const { random } = this.#options;
    this.#isDead = true;
    const next = new FaultyDisk(this.#options);
    next.bootId = this.bootId;
    const names = new Map(this.#durableNames);
    // Unsynced directory changes are unordered: any subset may survive.
    for (const change of this.#nameChanges) if (random() < 0.5) applyChange(names, change);
    for (const [path, inode] of names) {
      const bytes = afterCrash(inode, random);
      next.#names.set(path, { bytes, durable: bytes.slice(), unsynced: [] });
    }
    next.#durableNames = new Map(next.#names);
    return next;
  }

  /**
   * Flips a bit in the file's last frame. Does nothing within the first sector.
   */
  flipLastBit(path: string): void {
    const at = lastPayloadOffsetOf(this.#inode(path).bytes);
    if (at >= sectorBytes) this.flipBit(path, at);
  }

  /** Corrupts one bit of a file that is not being written. */
  flipBit(path: string, offset: number): void {
    const inode = this.#inode(path);
    inode.bytes[offset]! ^= 0x10;
    inode.durable = inode.bytes.slice();
  }

  /**
   * Like `crash`, but also reboots the machine and undoes the last `syncs` syncs, as if the disk had lied about them.
   */
  forget(syncs: number): FaultyDisk {
    for (const undo of this.#undo.splice(-syncs).reverse()) undo();
    this.#nameChanges = [];
    for (const inode of this.#durableNames.values()) inode.unsynced = [];
    const next = this.crash();
    next.restartMachine();
    return next;
  }

  /** Prevents `forget` from undoing the syncs so far. */
  keepSynced(): void {
    this.#undo.length = 0;
  }

  restartMachine(): void {
    this.bootId += "'";
  }

  get files(): readonly string[] {
    return [...this.#names.keys()];
  }

  get usedBytes(): number {
    return this.#names.values().reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  fileSize(path: string): number {
    return this.#inode(path).bytes.length;
  }

  async makeDirectory(): Promise<void> {}

  async list(path: string): Promise<string[]> {
    const prefix = `${path}/`;
    return [...this.#names.keys()].filter((name) => name.startsWith(prefix)).map((name) => name.slice(prefix.length));
  }

  create(path: string): Promise<DiskFile> {
    return this.#operate("create", () => {
      const inode: Inode = { bytes: new Uint8Array(0), durable: new Uint8Array(0), unsynced: [] };
      this.#change([[path, inode]]);
      return this.#file(inode);
    });
  }

  async open(path: string): Promise<DiskFile> {
    return this.#file(this.#inode(path));
  }

  rename(from: string, to: string): Promise<void> {
    return this.#operate("rename", () => {
      this.#change([
        [to, this.#inode(from)],
        [from, undefined],
      ]);
    });
  }

  remove(path: string): Promise<void> {
    return this.#operate("remove", () => {
      this.#inode(path);
      this.#change([[path, undefined]]);
    });
  }

  syncDirectory(path: string): Promise<void> {
    return this.#operate("syncDirectory", () => {
      const isHere = (change: NameChange): boolean => change.some(([name]) => name.startsWith(`${path}/`));
      const names = this.#durableNames;
      this.#noteSync(() => (this.#durableNames = names));
      this.#durableNames = new Map(names);
      for (const change of this.#nameChanges.filter(isHere)) applyChange(this.#durableNames, change);
      this.#nameChanges = this.#nameChanges.filter((change) => !isHere(change));
    });
  }

  async lock(path: string): Promise<DiskLock> {
    if (this.#locks.has(path)) throw new DiskError("Locked", `${path} is locked`);
    this.#locks.add(path);
    return { release: async () => void this.#locks.delete(path) };
  }

  #file(inode: Inode): DiskFile {
    return {
      get sizeBytes() {
        return inode.bytes.length;
      },
      read: async (offset, length) => inode.bytes.slice(offset, offset + length),
      write: (offset, bytes) => {
        const copy = bytes.slice();
        return this.#operate("write", () => this.#write(inode, offset, copy));
      },
      sync: () => {
        // A sync does not cover writes made while it runs.
        const count = inode.unsynced.length;
        return this.#operate("sync", () => {
          const undo: (() => void)[] = [];
          for (const { offset, bytes } of inode.unsynced.splice(0, count)) {
            const size = inode.durable.length;
            const before = inode.durable.slice(offset, offset + bytes.length);
            undo.push(() => (inode.durable = overlay(inode.durable.slice(0, size), offset, before)));
            inode.durable = overlay(inode.durable, offset, bytes);
          }
          this.#noteSync(() => undo.reverse().forEach((each) => each()));
        });
      },
      close: async () => {},
    };
  }

  #noteSync(undo: () => void): void {
    this.#undo.push(undo);
    if (this.#undo.length > liesMax) this.#undo.shift();
  }

  #write(inode: Inode, offset: number, bytes: Uint8Array): void {
    const size = Math.max(inode.bytes.length, offset + bytes.length);
    const isFull = this.usedBytes + size - inode.bytes.length > this.capacityBytes;
    if (isFull && size > inode.bytes.length) throw new DiskError("NoSpace", "no space left on device");
    inode.bytes = overlay(inode.bytes, offset, bytes);
    inode.unsynced.push({ offset, bytes });
  }

  #change(change: NameChange): void {
    applyChange(this.#names, change);
    this.#nameChanges.push(change);
  }

  #inode(path: string): Inode {
    const inode = this.#names.get(path);
    if (inode === undefined) throw new DiskError("NotFound", `${path} does not exist`);
    return inode;
  }

  async #operate<T>(operation: DiskOperation, action: () => T): Promise<T> {
    if (this.#isDead) return never();
    const fault = this.#faults.get(++this.#operations) ?? this.#options.fault?.(operation);
    if (fault === "fail" || this.#failing === operation) {
      this.#failing = undefined;
      throw new DiskError("Failed", `${operation}: input/output error`);
    }
    if (fault === "dieBefore") {
      this.#isDead = true;
      return never();
    }
    // Like on a real disk, other code runs before the operation completes.
    await (this.#options.delay?.(operation) ?? Promise.resolve());
    if (this.#isDead) return never();
    const result = action();
    if (fault !== "dieAfter") return result;
    this.#isDead = true;
    return never();
  }
}

function applyChange(names: Map<string, Inode>, change: NameChange): void {
  for (const [path, inode] of change) {
    if (inode === undefined) names.delete(path);
    else names.set(path, inode);
  }
}

/** Returns a file's contents after a crash. Each unsynced write survives in full, in some sectors, or not at all. */
function afterCrash(inode: Inode, random: () => number): Uint8Array {
  let bytes: Uint8Array = inode.durable.slice();
  for (const write of inode.unsynced) {
    const fate = random();
    if (fate < 0.3) continue;
    for (let at = 0; at < write.bytes.length; at += sectorBytes) {
      if (fate > 0.6 || random() < 0.5) {
        bytes = overlay(bytes, write.offset + at, write.bytes.subarray(at, at + sectorBytes));
      }
    }
  }
  return bytes;
}

function overlay(bytes: Uint8Array, offset: number, patch: Uint8Array): Uint8Array {
  const result = grown(bytes, offset + patch.length);
  result.set(patch, offset);
  return result;
}

/** Grows the buffer geometrically, so that appends do not copy the whole file. */
function grown(bytes: Uint8Array, size: number): Uint8Array {
  if (size <= bytes.length) return bytes;
  if (size <= bytes.buffer.byteLength) return new Uint8Array(bytes.buffer, 0, size);
  const result = new Uint8Array(new ArrayBuffer(Math.max(size, 2 * bytes.length)), 0, size);
  result.set(bytes);
  return result;
}

function never(): Promise<never> {
  return new Promise(() => {});
}
