/** Both ends of a channel to a worker thread. */
import { initializeThread, startThread } from "#lib/base/io.ts";
import { RpcChannel, type RpcFunctions } from "./index.ts";

declare const self: Worker;

export interface Thread<Remote extends RpcFunctions<Remote>> {
  readonly call: RpcChannel<Remote>["call"];
  /** Terminates the thread. Pending and future calls reject with `error`. */
  terminate(error: Error): void;
}

export interface ThreadOptions {
  /** The file that calls `serveThread`. See `startThread`. */
  readonly entry: `src/${string}.ts`;
  /** Name of the thread in error messages. */
  readonly name: string;
  /** Called once if the thread fails or exits on its own. Pending and future calls reject with the same error. */
  readonly onExit?: (error: Error) => void;
}

/** Starts a worker thread. Calls can be made immediately, and wait until the thread has loaded. */
export function openThread<Remote extends RpcFunctions<Remote>>({
  entry,
  name,
  onExit,
}: ThreadOptions): Thread<Remote> {
  const worker = startThread(entry);
  const channel = new RpcChannel<Remote>({ post: (message) => worker.postMessage(message) });
  let isRunning = true;
  const terminate = (error: Error): void => {
    isRunning = false;
    channel.close(error);
    worker.terminate();
  };
  const exit = (error: Error): void => {
    if (!isRunning) return;
    terminate(error);
    onExit?.(error);
  };
  worker.addEventListener("message", ({ data }) => channel.receive(data));
  worker.addEventListener("error", (event) => {
    event.preventDefault();
    exit(new Error(`${name} failed: ${event.message}`));
  });
  worker.addEventListener("close", () => exit(new Error(`${name} ended`)));
  return { call: channel.call.bind(channel), terminate };
}

/** Call in a worker thread to serve calls from its parent. */
export function serveThread<Local extends RpcFunctions<Local>>(functions: Local): void {
  initializeThread();
  const channel = new RpcChannel({ post: (message) => self.postMessage(message), functions });
  self.addEventListener("message", ({ data }) => channel.receive(data));
}
