/**
 * One request on its way through the proxy: forwarded to an endpoint, and once more to another one when the first has not
 * seen it. Both directions slow down to the slower side.
 */
import type { Cancel, World } from "#lib/base/index.ts";
import type {
  BodyEvents,
  BodyWriter,
  Header,
  RequestHead,
  ResponseEvents,
  ResponseHead,
  Server,
  ServerStream,
} from "#lib/http/index.ts";
import type { Backend } from "#node/proxy/index.ts";
import { type FailureStatus, tooLarge } from "./own-answers.ts";

/** Sends a request to a server. Implemented by connections that are kept; see `lib/http`. */
export interface Upstream {
  request(server: Server, head: RequestHead, events: ResponseEvents): BodyWriter;
  /** Fails the running requests of a server that does not react to a new connection. Never rejects. */
  closeIfUnreachable(server: Server): Promise<void>;
}

export interface ExchangeOptions {
  readonly world: Pick<World, "clock">;
  readonly upstream: Pick<Upstream, "request">;
  /** The endpoints speak HTTP/2 without TLS. */
  readonly isHttp2: boolean;
  /** The next endpoint to try. Undefined: there is none. */
  readonly choose: (tried: readonly Backend[]) => Backend | undefined;
  /** From the last byte of the request to the head of the response. */
  readonly timeoutMs: number;
  readonly bodyBytesMax: number;
  readonly changeResponse: (headers: readonly Header[]) => readonly Header[];
  /** Ends the exchange with an answer of the proxy. */
  readonly fail: (status: FailureStatus, message: string) => void;
  readonly onStart: (endpoint: Backend) => void;
  readonly onOver: (endpoint: Backend) => void;
  readonly onLost: (endpoint: Backend) => void;
}

const attemptsMax = 3;
/** A longer beginning of a body cannot be sent a second time. */
const repeatBytesMax = 64 * 1024;
/** Between two parts of the body of a request. */
const pauseMsMax = 60_000;
const repeatable: ReadonlySet<string> = new Set(["GET", "HEAD", "OPTIONS", "PUT", "DELETE", "TRACE"]);

export class Exchange implements BodyEvents {
  readonly #head: RequestHead;
  readonly #client: ServerStream;
  readonly #options: ExchangeOptions;
  /** Endpoints that have not accepted a connection. */
  readonly #tried: Backend[] = [];
  #attempts = 0;
  #endpoint: Backend | undefined;
  #server: BodyWriter | undefined;
  /** The body so far, for another attempt. Undefined: there cannot be one. */
  #sent: Uint8Array[] | undefined = [];
  #sentBytes = 0;
  #trailers: readonly Header[] | undefined;
  /** Bytes that one side has sent and the other has not taken. */
  #owedToClient = 0;
  #owedToServer = 0;
  #cancelTimer: Cancel | undefined;
  /** When the client has last sent, or could send again. */
  #lastDataMs = 0;
  #hasResponse = false;
  #isOver = false;

  constructor(head: RequestHead, client: ServerStream, options: ExchangeOptions) {
    this.#head = head;
    this.#client = client;
    this.#options = options;
    this.#attempt();
    if (!head.hasBody) this.#awaitResponse();
    // A call of gRPC may be silent for any time.
    else if (!options.isHttp2 && !this.#isOver) this.#awaitData(pauseMsMax);
  }

  // --- From the client

  onData(bytes: Uint8Array): void {
    const server = this.#server;
    if (this.#isOver || server === undefined) return this.#client.consume(bytes.length);
    this.#lastDataMs = this.#options.world.clock.monotonicMs();
    this.#remember(bytes);
    if (this.#sentBytes > this.#options.bodyBytesMax) {
      this.#client.consume(bytes.length);
      return this.#giveUp(413, tooLarge(this.#options.bodyBytesMax));
    }
    server.write(bytes);
    if (server.isFull) this.#owedToClient += bytes.length;
    else this.#client.consume(bytes.length);
  }

  onEnd(trailers: readonly Header[]): void {
    if (this.#isOver) return;
    this.#trailers = trailers;
    this.#server?.end(trailers);
    this.#awaitResponse();
  }

  /** The client takes bytes again. */
  onDrained(): void {
    this.#server?.consume(this.#owedToServer);
    this.#owedToServer = 0;
  }

  onAborted(): void {
    this.#server?.abort();
    this.#finish();
  }

  // --- To the server

  #attempt(): void {
    const endpoint = this.#options.choose(this.#tried);
    if (endpoint === undefined) {
      const wasTried = this.#tried.length > 0;
      return this.#fail(
        503,
        wasTried ? "No endpoint of the Service accepts connections." : "The Service has no endpoints.",
      );
    }
    this.#attempts++;
    this.#endpoint = endpoint;
    this.#options.onStart(endpoint);
    const { upstream, isHttp2 } = this.#options;
    const server = upstream.request({ ...endpoint, isHttp2 }, this.#head, {
      onResponse: (head) => this.#respond(head),
      onData: (bytes) => {
        this.#client.write(bytes);
        if (this.#client.isFull) this.#owedToServer += bytes.length;
        else server.consume(bytes.length);
      },
      onEnd: (trailers) => {
        this.#finish();
        this.#client.end(trailers);
      },
      onDrained: () => {
        this.#lastDataMs = this.#options.world.clock.monotonicMs();
        this.#client.consume(this.#owedToClient);
        this.#owedToClient = 0;
      },
      onAborted: (reason) => this.#lost(reason),
    });
    this.#server = server;
    for (const bytes of this.#sent ?? []) server.write(bytes);
    if (this.#trailers !== undefined) server.end(this.#trailers);
  }

  #respond(head: ResponseHead): void {
    this.#hasResponse = true;
    this.#sent = undefined;
    this.#cancelTimer?.();
    this.#client.respond({ ...head, headers: this.#options.changeResponse(head.headers) });
    if (!head.hasBody && head.status !== 101) this.#finish();
  }

  #lost(reason: Error): void {
    if (this.#isOver) return;
    const { isUnsent = false, isUnanswered = false } = reason as { isUnsent?: boolean; isUnanswered?: boolean };
    const mayRepeat = isUnsent || (isUnanswered && repeatable.has(this.#head.method));
    if (isUnsent && this.#endpoint !== undefined) {
      this.#tried.push(this.#endpoint);
      this.#options.onLost(this.#endpoint);
    }
    this.#release();
    if (mayRepeat && this.#sent !== undefined && this.#attempts < attemptsMax) {
      this.#client.consume(this.#owedToClient);
      this.#owedToClient = 0;
      this.#attempt();
    } else if (isUnsent) this.#fail(503, "No endpoint of the Service accepts connections.");
    else this.#fail(502, "The application has closed the connection without an answer.");
  }

  #remember(bytes: Uint8Array): void {
    this.#sentBytes += bytes.length;
    if (this.#sentBytes > repeatBytesMax) this.#sent = undefined;
    this.#sent?.push(bytes.slice());
  }

  #awaitData(waitMs: number): void {
    const { clock } = this.#options.world;
    this.#cancelTimer = clock.after(waitMs, () => {
      // While the server takes no bytes, the client cannot send any.
      const leftMs = this.#owedToClient > 0 ? pauseMsMax : this.#lastDataMs + pauseMsMax - clock.monotonicMs();
      if (leftMs > 0) this.#awaitData(leftMs);
      else this.#giveUp(408, "The rest of the request has not arrived in time.");
    });
  }

  #awaitResponse(): void {
    if (this.#isOver || this.#hasResponse) return;
    this.#cancelTimer?.();
    this.#cancelTimer = this.#options.world.clock.after(this.#options.timeoutMs, () =>
      this.#giveUp(504, "The application has not answered in time."),
    );
  }

  #giveUp(status: FailureStatus, message: string): void {
    this.#server?.abort();
    this.#fail(status, message);
  }

  #fail(status: FailureStatus, message: string): void {
    this.#finish();
    // The client must not take a part for the whole.
    if (this.#hasResponse) this.#client.abort();
    else this.#options.fail(status, message);
  }

  #finish(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#cancelTimer?.();
    this.#release();
  }

  #release(): void {
    if (this.#endpoint !== undefined) this.#options.onOver(this.#endpoint);
    this.#endpoint = undefined;
  }
}
