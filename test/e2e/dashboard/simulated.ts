/** Serves the dashboard's bundle in front of an in-process cluster, so that a browser test needs no binary and no root. */
import type { Cluster } from "#cmd/library/node.ts";
import { buildDashboard } from "#scripts/dashboard.ts";

interface Stream {
  readonly messages: AsyncIterable<Uint8Array>;
  readonly ending: AbortController;
}

/** Requests without a token, and all WebSockets, act as the administrator. `intercept` may answer instead of the API. */
export async function serveDashboard(
  cluster: Cluster,
  intercept?: (request: Request) => Response | Promise<Response> | undefined,
): Promise<{ readonly url: string; readonly scripts: readonly string[] } & AsyncDisposable> {
  const { files, contentSecurityPolicy } = await buildDashboard();
  const server = Bun.serve<Stream>({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    async fetch(request, own) {
      const { pathname, search } = new URL(request.url);
      const { method, headers } = request;
      if (pathname.startsWith("/ui/")) {
        const name = files.has(pathname.slice("/ui/".length)) ? pathname.slice("/ui/".length) : "index.html";
        return new Response(files.get(name), {
          headers: { "content-type": Bun.file(name).type, "content-security-policy": contentSecurityPolicy },
        });
      }
      const answer = intercept?.(request);
      if (answer) return answer;
      const [protocol] = headers.get("sec-websocket-protocol")?.split(",") ?? [];
      if (protocol === undefined) {
        const kept = [...headers].filter(([name]) => ["accept", "authorization", "content-type"].includes(name));
        const response = await cluster.fetch(pathname + search, {
          method,
          headers: kept,
          body: (await request.text()) || undefined,
        });
        const sent = { ...Object.fromEntries(response.headers), date: cluster.clock.now().toUTCString() };
        return new Response(await response.text(), { status: response.status, headers: sent });
      }
      const ending = new AbortController();
      const { messages } = await cluster.openSocket(pathname + search, { protocol, signal: ending.signal });
      own.upgrade(request, { headers: { "sec-websocket-protocol": protocol }, data: { messages, ending } });
      return undefined;
    },
    error: (error) => new Response(error.message, { status: 502 }),
    websocket: {
      async open(socket) {
        await Promise.allSettled([Array.fromAsync(socket.data.messages, (message) => socket.send(message))]);
        socket.close();
      },
      message() {},
      close: (socket) => socket.data.ending.abort(),
    },
  });
  const url = `${server.url.href}ui/`;
  const scripts = [...files.keys()].filter((name) => name.endsWith(".js")).map((name) => url + name);
  return { url, scripts, [Symbol.asyncDispose]: () => server.stop(true) };
}
