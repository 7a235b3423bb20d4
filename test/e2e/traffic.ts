/** Sends HTTP requests to `agent hello` pods at a steady rate, each on a new connection, and records what happens. */
import { connect } from "node:net";

export interface TrafficOptions {
  readonly address: string;
  readonly port: number;
  readonly perSecond: number;
  readonly timeoutMs: number;
}

/** Times are in the scale of `nowMs`. */
export interface TrafficResult {
  readonly startMs: number;
  readonly endMs: number;
  /** The pod that answered. */
  readonly pod?: string | undefined;
  readonly error?: string;
}

/** A monotonic clock that all processes on this machine share. */
export const nowMs = (): number => performance.timeOrigin + performance.now();

export class Traffic implements AsyncDisposable {
  readonly outcomes: TrafficResult[] = [];
  readonly #pending = new Set<Promise<void>>();
  readonly #timer: Timer;

  constructor(options: TrafficOptions) {
    const startMs = nowMs();
    let sent = 0;
    const send = (): void => {
      const request = requestOnce(options).then((outcome) => {
        this.outcomes.push(outcome);
        this.#pending.delete(request);
      });
      this.#pending.add(request);
    };
    // A late timer catches up, so that the rate does not depend on the load.
    this.#timer = setInterval(() => {
      for (; sent < ((nowMs() - startMs) / 1000) * options.perSecond; sent++) send();
    }, 1000 / options.perSecond);
  }

  /** Waits for the requests that have been sent so far. */
  async settled(): Promise<void> {
    await Promise.all(this.#pending);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    await this.settled();
  }
}

function requestOnce({ address, port, timeoutMs }: TrafficOptions): Promise<TrafficResult> {
  const { promise, resolve } = Promise.withResolvers<Omit<TrafficResult, "startMs" | "endMs">>();
  const startMs = nowMs();
  const timer = setTimeout(() => resolve({ error: "timeout" }), timeoutMs);
  const socket = connect({ host: address, port });
  let response = "";
  socket.write(`GET / HTTP/1.1\r\nHost: ${address}\r\nAccept: application/json\r\nConnection: close\r\n\r\n`);
  socket.on("data", (bytes) => (response += bytes.toString()));
  socket.on("error", ({ message }) => resolve({ error: message }));
  socket.on("end", () =>
    resolve(
      response.startsWith("HTTP/1.1 200")
        ? { pod: /"pod": ?"(.*?)"/.exec(response)?.[1] }
        : { error: response.slice(0, 12) || "empty response" },
    ),
  );
  return promise.then((result) => {
    clearTimeout(timer);
    socket.destroy();
    return { startMs, endMs: nowMs(), ...result };
  });
}
