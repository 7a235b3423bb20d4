/**
 * Transfers a snapshot over a dedicated connection with credit-based flow control. The receiver returns credit for each
 * processed chunk, so neither end buffers more than `windowBytes`, however slow the other's disk is.
 *
 * ```
 * chunk … chunk end ─►      ◄─ credit … credit, then taken or refused
 * ```
 */
import { errorMessage } from "#lib/base/index.ts";
import type { PeerFrameKind } from "./peer-frame.ts";
import { peerFrameMaxBytes } from "./peer-frame.ts";

/** Flow-control window. A single chunk may exceed it. */
const windowBytes = 4 * 1024 * 1024;
const reasonMaxBytes = 1_000;
const noBytes = new Uint8Array(0);

interface FrameSink {
  send(kind: PeerFrameKind, payload: Uint8Array): void;
  end(): void;
  fail(reason: string): void;
}

export class OutgoingSnapshot {
  readonly #sink: FrameSink;
  readonly #chunks: AsyncIterable<Uint8Array>;
  readonly #finished = Promise.withResolvers<void>();
  #inflightBytes = 0;
  #onCredit: (() => void) | undefined;
  #isOver = false;

  constructor(sink: FrameSink, chunks: AsyncIterable<Uint8Array>) {
    this.#sink = sink;
    this.#chunks = chunks;
  }

  get done(): Promise<void> {
    return this.#finished.promise;
  }

  opened(): void {
    void this.#send();
  }

  take(kind: PeerFrameKind, payload: Uint8Array): void {
    if (kind === "credit") {
      this.#inflightBytes -= toNumber(payload);
      this.#onCredit?.();
    } else if (kind === "taken" || kind === "refused") {
      const reason = kind === "taken" ? undefined : `the snapshot was refused: ${new TextDecoder().decode(payload)}`;
      this.#settle(reason);
      this.#sink.end();
    }
  }

  closed(reason: string): void {
    this.#settle(`the connection for the snapshot ended: ${reason}`);
  }

  async #send(): Promise<void> {
    try {
      for await (const chunk of this.#chunks) {
        if (chunk.length > peerFrameMaxBytes) throw new Error("a snapshot chunk is too large");
        while (!this.#isOver && this.#inflightBytes > 0 && this.#inflightBytes + chunk.length > windowBytes) {
          await new Promise<void>((resolve) => (this.#onCredit = resolve));
        }
        if (this.#isOver) return;
        this.#inflightBytes += chunk.length;
        this.#sink.send("chunk", chunk);
      }
      if (!this.#isOver) this.#sink.send("end", noBytes);
    } catch (error) {
      this.#settle(`the snapshot cannot be read: ${errorMessage(error)}`, error);
      this.#sink.fail("the snapshot cannot be read");
    }
  }

  #settle(problem: string | undefined, cause?: unknown): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#onCredit?.();
    if (problem === undefined) this.#finished.resolve();
    else this.#finished.reject(new Error(problem, { cause }));
  }
}

export class IncomingSnapshot {
  readonly #sink: FrameSink;
  #chunks: Uint8Array[] = [];
  #bytes = 0;
  #isEnded = false;
  #problem: Error | undefined;
  #onChange: (() => void) | undefined;

  /** `use` processes the chunks; its result is sent to the sender. */
  constructor(sink: FrameSink, use: (chunks: AsyncIterable<Uint8Array>) => Promise<void>) {
    this.#sink = sink;
    use(this.#read()).then(
      () => this.#answer("taken", noBytes),
      (error: unknown) =>
        this.#answer("refused", new TextEncoder().encode(errorMessage(error)).subarray(0, reasonMaxBytes)),
    );
  }

  take(kind: PeerFrameKind, payload: Uint8Array): void {
    if (kind === "end") {
      this.#isEnded = true;
    } else if (kind === "chunk") {
      if (this.#bytes > 0 && this.#bytes + payload.length > windowBytes)
        return this.#sink.fail("the peer exceeded its flow control window");
      this.#chunks.push(payload.slice());
      this.#bytes += payload.length;
    }
    this.#onChange?.();
  }

  closed(reason: string): void {
    this.#problem ??= new Error(`the connection for the snapshot ended: ${reason}`);
    this.#onChange?.();
  }

  async *#read(): AsyncGenerator<Uint8Array> {
    for (;;) {
      if (this.#problem !== undefined) throw this.#problem;
      const chunk = this.#chunks.shift();
      if (chunk !== undefined) {
        yield chunk;
        // The next chunk was requested, so this one is processed.
        this.#bytes -= chunk.length;
        if (this.#problem === undefined) this.#sink.send("credit", fromNumber(chunk.length));
      } else if (this.#isEnded) {
        return;
      } else {
        await new Promise<void>((resolve) => (this.#onChange = resolve));
      }
    }
  }

  #answer(kind: "taken" | "refused", payload: Uint8Array): void {
    this.#chunks = [];
    if (this.#problem !== undefined) return;
    this.#sink.send(kind, payload);
    this.#sink.end();
  }
}

function fromNumber(value: number): Uint8Array {
  return new Uint8Array(Uint32Array.of(value).buffer);
}

function toNumber(bytes: Uint8Array): number {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getUint32(0, true);
}
