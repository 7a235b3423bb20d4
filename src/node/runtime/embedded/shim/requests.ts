/** The server side of the shim's sockets. Each connection carries one request. */
import { rmSync } from "node:fs";
import { RuntimeError } from "../../types.ts";
import type { ShimResponse } from "../protocol.ts";
import { type ShimConnection, listenShim } from "../connection.ts";

/**
 * Listens on `path`, sending any error from `serve` as the response. Returns a function that stops listening but leaves
 * connections open.
 */
export function serveShimRequests<Request>(
  path: string,
  serve: (connection: ShimConnection, request: Request) => Promise<void>,
): () => void {
  rmSync(path, { force: true });
  const listener = listenShim(path, (connection) => {
    connection.handle({
      message: (request) =>
        void serve(connection, request as Request).catch((error) => sendShimResponse(connection, asAnswer(error))),
    });
  });
  return () => {
    listener.stop();
    rmSync(path, { force: true });
  };
}

/** Sends the last message of a connection. */
export function sendShimResponse(connection: ShimConnection, message: ShimResponse = { type: "ok" }): void {
  connection.sendMessage(message);
  connection.end();
}

function asAnswer(error: unknown): ShimResponse {
  if (error instanceof RuntimeError) return { type: "error", errorType: error.type, message: error.message };
  const message = error instanceof Error ? error.message : String(error);
  return { type: "error", errorType: "CreateFailed", message };
}
