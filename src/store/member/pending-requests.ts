/** Tracks proposals and reads that are waiting for consensus. */
import { StorageError } from "#store/mvcc/index.ts";
import type { ApplyResult, StoreCommand } from "#store/mvcc/index.ts";

/** Limits on pending proposals. Further proposals are dropped. */
const proposalsMax = 32_768;
const proposalBytesMax = 64 * 1024 * 1024;

export interface PendingProposal {
  readonly command: StoreCommand;
  readonly bytes: number;
  readonly resolve: (result: ApplyResult) => void;
  readonly reject: (error: StorageError) => void;
}

export class PendingProposals {
  readonly #proposals = new Map<number, PendingProposal>();
  #bytes = 0;
  #nextId = 1;

  get size(): number {
    return this.#proposals.size;
  }

  get isFull(): boolean {
    return this.#proposals.size >= proposalsMax || this.#bytes >= proposalBytesMax;
  }

  /** Returns the proposal's ID. */
  add(proposal: PendingProposal): number {
    const id = this.#nextId++;
    this.#proposals.set(id, proposal);
    this.#bytes += proposal.bytes;
    return id;
  }

  take(id: number): PendingProposal | undefined {
    const proposal = this.#proposals.get(id);
    if (proposal === undefined) return undefined;
    this.#proposals.delete(id);
    this.#bytes -= proposal.bytes;
    return proposal;
  }

  reject(ids: Iterable<number>, error: StorageError): void {
    for (const id of ids) this.take(id)?.reject(error);
  }

  rejectAll(error: StorageError): void {
    this.reject(this.#proposals.keys(), error);
  }
}

interface PendingRead {
  /** State applied up to this index may be read. It is undefined until the read is confirmed. */
  index: number | undefined;
  readonly waiting: { readonly resolve: () => void; readonly reject: (error: StorageError) => void }[];
}

/** Pending reads, keyed by the ID that consensus assigned. Several reads may share an ID. */
export class PendingReads {
  readonly #reads = new Map<number, PendingRead>();

  wait(id: number): Promise<void> {
    let read = this.#reads.get(id);
    if (read === undefined) this.#reads.set(id, (read = { index: undefined, waiting: [] }));
    const { waiting } = read;
    return new Promise((resolve, reject) => waiting.push({ resolve, reject }));
  }

  /** `index` is undefined when no leader confirmed the read. */
  confirmed(id: number, index: number | undefined): void {
    const read = this.#reads.get(id);
    if (read === undefined) return;
    read.index = index;
    if (index !== undefined) return;
    this.#reads.delete(id);
    const error = new StorageError("NotLeader", "no leader confirmed the read in time");
    for (const { reject } of read.waiting) reject(error);
  }

  /** Resolves the confirmed reads that need no entry after `appliedIndex`. */
  resolveUpTo(appliedIndex: number): void {
    for (const [id, read] of this.#reads) {
      if (read.index === undefined || read.index > appliedIndex) continue;
      this.#reads.delete(id);
      for (const { resolve } of read.waiting) resolve();
    }
  }

  rejectAll(error: StorageError): void {
    for (const { waiting } of this.#reads.values()) for (const { reject } of waiting) reject(error);
    this.#reads.clear();
  }
}
