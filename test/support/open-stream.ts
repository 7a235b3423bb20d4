import { once } from "node:events";
import { connect } from "node:tls";
import { formatHead } from "#lib/http/http1/index.ts";
import type { KeyPair } from "#lib/pki/index.ts";

export interface TestStream extends Disposable {
  /** `ended` after the last chunk of a response, and `aborted` if the connection closed without it. */
  readonly state: "open" | "ended" | "aborted";
  /** All bytes received so far, including the head. */
  readonly text: string;
}

/** Sends a GET over HTTP/1.1, without verifying the server. Rejects unless the status is 200 or 101. */
export async function openStream(
  {
    host = "127.0.0.1",
    port,
    pair,
    token,
  }: { readonly host?: string; readonly port: number; readonly pair?: KeyPair; readonly token?: string },
  path: string,
  headers: Readonly<Record<string, string>> = {},
): Promise<TestStream> {
  const socket = connect({
    host,
    port,
    rejectUnauthorized: false,
    ...(pair && { cert: pair.certificate, key: pair.key }),
  });
  const stream = { state: "open" as TestStream["state"], text: "", [Symbol.dispose]: () => void socket.destroy() };
  socket.on("data", (chunk) => {
    stream.text += String(chunk);
    if (stream.text.endsWith("\r\n0\r\n\r\n")) stream.state = "ended";
  });
  socket.on("error", () => undefined);
  socket.on("close", () => {
    if (stream.state === "open") stream.state = "aborted";
  });
  socket.write(
    formatHead(
      `GET ${path} HTTP/1.1`,
      new Headers({ host, ...headers, ...(token && { authorization: `Bearer ${token}` }) }),
    ),
  );
  await once(socket, "data");
  if (/^HTTP\/1.1 (200|101)/.test(stream.text)) return stream;
  socket.destroy();
  throw new Error(stream.text);
}
