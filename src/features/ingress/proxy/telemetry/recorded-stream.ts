/** Records what happens to a request, for metrics and the access log. */
import type { Clock } from "#lib/base/index.ts";
import type { BodyEvents, Header, InterimResponseHead, RequestHead, ServerStream } from "#lib/http/index.ts";
import type { Backend } from "#node/proxy/index.ts";
import type { LocalResponseHead } from "../local-replies.ts";

export interface RequestRecord {
  /** As sent by the client. */
  readonly head: RequestHead;
  readonly clientAddress: string;
  /** The route's owner, such as `Ingress shop/web`, or undefined if no route matched. */
  readonly owner: string | undefined;
  /** The Service's `namespace/name`, if its requests are measured. */
  readonly measured?: string | undefined;
  /** The endpoint of the last attempt. */
  readonly endpoint: Backend | undefined;
  /** 499, as in nginx, if the client disconnected before the response started. */
  readonly status: number;
  /** Why the proxy answered with an error itself. */
  readonly cause?: string | undefined;
  /** Byte counts cover only the bodies. */
  readonly receivedBytes: number;
  readonly sentBytes: number;
  /** From the request headers to the end of the response. */
  readonly durationMs: number;
}

export interface RecordedStreamOptions {
  readonly clock: Pick<Clock, "monotonicMs">;
  /** Called once, when the request ends. */
  readonly onRecord: (record: RequestRecord) => void;
}

/** Wraps both directions between the client connection and the request handler. */
export class RecordedStream implements ServerStream, BodyEvents, RequestRecord {
  readonly head: RequestHead;
  readonly clientAddress: string;
  owner: string | undefined;
  measured: string | undefined;
  endpoint: Backend | undefined;
  status = 499;
  cause: string | undefined;
  receivedBytes = 0;
  sentBytes = 0;
  durationMs = 0;
  /** Called once, before `onRecord`. */
  onFinish: (() => void) | undefined;
  /** Must be set before the first event. */
  handler!: BodyEvents;
  readonly #stream: ServerStream;
  readonly #recording: RecordedStreamOptions;
  readonly #startMs: number;
  #isOver = false;

  constructor(head: RequestHead, clientAddress: string, stream: ServerStream, recording: RecordedStreamOptions) {
    this.head = head;
    this.clientAddress = clientAddress;
    this.#stream = stream;
    this.#recording = recording;
    this.#startMs = recording.clock.monotonicMs();
  }

  // --- Writes to the client

  get isFull(): boolean {
    return this.#stream.isFull;
  }

  respond(head: LocalResponseHead): void {
    this.status = head.status;
    this.cause = head.cause;
    // A TLS tunnel cannot carry a local reply.
    if (this.head.method === "CONNECT" && head.status !== 101) return this.abort();
    if (!head.hasBody && head.status !== 101) this.#finish();
    this.#stream.respond(head);
  }

  inform(head: InterimResponseHead): void {
    this.#stream.inform(head);
  }

  write(bytes: Uint8Array): void {
    this.sentBytes += bytes.length;
    this.#stream.write(bytes);
  }

  end(trailers?: readonly Header[]): void {
    this.#finish();
    this.#stream.end(trailers);
  }

  abort(): void {
    this.#finish();
    this.#stream.abort();
  }

  consume(count: number): void {
    this.#stream.consume(count);
  }

  // --- Events from the client

  onData(bytes: Uint8Array): void {
    this.receivedBytes += bytes.length;
    this.handler.onData(bytes);
  }

  onEnd(trailers: readonly Header[]): void {
    this.handler.onEnd(trailers);
  }

  onDrained(): void {
    this.handler.onDrained();
  }

  onAborted(reason: Error): void {
    this.#finish();
    this.handler.onAborted(reason);
  }

  #finish(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.onFinish?.();
    this.durationMs = this.#recording.clock.monotonicMs() - this.#startMs;
    this.#recording.onRecord(this);
  }
}
