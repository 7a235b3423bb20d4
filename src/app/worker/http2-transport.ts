/**
 * An HTTP/2 transport for the HTTP proxy, which has one watch per certificate. Bun's `fetch` is limited to 256
 * concurrent requests.
 */
import type { Transport } from "#api/client/index.ts";
import type { BodyWriter } from "#lib/http/index.ts";
import { ConnectionPool, loadTlsContext } from "#lib/http/io.ts";
import type { ApiAccess } from "../subprocesses/api-access.host.ts";

/** The host in a request's URL is ignored. */
export function createHttp2Transport({
  server: url,
  serverName,
  ca,
  cert,
  key,
}: Extract<ApiAccess, { type: "https" }>): Transport {
  const pool = new ConnectionPool();
  const { host, hostname, port } = new URL(url);
  const tls = { context: loadTlsContext({ ca, cert, key }), serverName, names: [serverName] };
  const server = {
    address: hostname.replace(/^\[|\]$/g, ""),
    port: Number(port || 443),
    protocol: "h2",
    tls,
    connectTimeoutMs: 10_000,
  } as const;
  return async (request) => {
    const sent = await request.bytes();
    const { pathname, search } = new URL(request.url);
    const head = {
      method: request.method,
      authority: host,
      target: pathname + search,
      headers: [...request.headers],
      hasBody: sent.length > 0,
    };
    const { promise, resolve, reject } = Promise.withResolvers<Response>();
    let body!: ReadableStreamDefaultController<Uint8Array>;
    let unconsumedBytes = 0;
    const stream = new ReadableStream<Uint8Array>(
      {
        start: (controller) => {
          body = controller;
        },
        pull() {
          writer.consume(unconsumedBytes);
          unconsumedBytes = 0;
        },
        cancel: () => writer.abort(),
      },
      { highWaterMark: 0 },
    );
    const writer: BodyWriter = pool.request(server, head, {
      onResponse: ({ status, headers, hasBody }) =>
        resolve(
          new Response(hasBody ? stream : null, { status, headers: headers.map(([name, value]) => [name, value]) }),
        ),
      onData(bytes) {
        unconsumedBytes += bytes.length;
        body.enqueue(new Uint8Array(bytes));
      },
      onEnd: () => body.close(),
      onDrained() {},
      onAborted(reason) {
        reject(reason);
        // Pass no reason, because Bun would print it.
        body.error();
      },
    });
    if (head.hasBody) {
      writer.write(sent);
      writer.end();
    }
    request.signal.addEventListener("abort", () => writer.abort());
    return promise;
  };
}
