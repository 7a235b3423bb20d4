/**
 * The local server for `agent dashboard`. It forwards requests from signed-in browsers to the API server with the
 * kubeconfig's credentials (docs/internals/dashboard.md#signing-in).
 */
import { randomBytes } from "node:crypto";
import type { Server, ServerWebSocket } from "bun";
import type { Transport } from "#api/client/index.ts";
import { type ApiError, badRequest, offeredProtocols, serviceUnavailable, unauthorized } from "#api/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import type { Upstream, WebSocketConnection } from "../connection/connection.ts";
import { WebSocketUpgradeError } from "../connection/websocket.ts";
import { SignInStore } from "./sign-in-store.ts";
import { isSameUserConnection } from "./socket-owner.ts";

export interface LocalServerOptions {
  /** The API server's `https://host:port`. */
  readonly server: string;
  readonly upstream: Upstream;
  /** With 0, the kernel chooses a free port. */
  readonly port: number;
  /** Called when a link is used a second time. */
  readonly onReuse: () => void;
  /** Serves static files in place of the API server, for `npm run dev`. Returns undefined to forward a request. */
  readonly serveAssets?: (request: Request, url: URL) => Promise<Response | undefined>;
}

export interface LocalServer extends AsyncDisposable {
  readonly port: number;
  /** Returns a URL that signs in one browser. The code is in the fragment, which browsers never send to a server. */
  newLink(namespace?: string): string;
  /**
   * Like `newLink`, but the link is valid only for this OS user. It is passed on a browser's command line, which other
   * users can read.
   */
  newOwnLink(namespace?: string): string;
}

interface Relay {
  readonly upstream: WebSocketConnection;
  drained?: () => void;
}

/** Other Host values could be a DNS rebinding attack. */
const ownHosts = /^(127\.0\.0\.1|localhost|\[::1\])(:\d+)?$/;
const publicPaths = /^\/(ui|docs|play)(\/|$)/;
const forwardedHeaders = ["accept", "content-type", "if-none-match", "user-agent"];
/** `fetch` has already decompressed the body. Cookies would leak to every other server on 127.0.0.1. */
const droppedHeaders = ["content-encoding", "content-length", "transfer-encoding", "connection", "set-cookie"];
const bodyBytesMax = 4 * 1024 * 1024;

export function startLocalServer(options: LocalServerOptions): LocalServer {
  const signIns = new SignInStore({
    randomText: () => randomBytes(24).toString("base64url"),
    hash: (text) => Bun.SHA256.hash(text, "hex"),
  });
  const asNobody: Transport = (request) => options.upstream.fetch(request, { isAnonymous: true });
  const asUser: Transport = (request) => options.upstream.fetch(request);
  const base = options.server.replace(/\/+$/, "");

  async function respond(request: Request, server: Server<Relay>): Promise<Response | undefined> {
    if (!ownHosts.test(request.headers.get("host") ?? "")) return refusal(badRequest("use the address 127.0.0.1"));
    const url = new URL(request.url);
    const { pathname, search } = url;
    const target = base + pathname + search;
    if (pathname === "/") return Response.redirect("/ui/");
    if (pathname === "/session" && request.method === "POST")
      return redeem(await request.text(), server.requestIP(request)?.port ?? 0);
    if (publicPaths.test(pathname) && request.method === "GET")
      return (await options.serveAssets?.(request, url)) ?? forward(asNobody, target, request);

    const { token, protocols } = offeredProtocols(request.headers.get("sec-websocket-protocol"));
    const secret = token ?? /^Bearer (\S+)$/.exec(request.headers.get("authorization") ?? "")?.[1] ?? "";
    const signedOut = signIns.admit(secret);
    if (signedOut === undefined) return refusal(unauthorized('open a link of "agent dashboard" to sign in'));
    if (pathname === "/session" && request.method === "DELETE") {
      signIns.signOut(secret);
      return new Response(null, { status: 204 });
    }
    if (token === undefined) return forward(asUser, target, request, signedOut);

    const [protocol = ""] = protocols;
    const upstream = await options.upstream.openSocket(pathname + search, protocol, signedOut);
    const headers = { "Sec-WebSocket-Protocol": protocol };
    if (server.upgrade(request, { headers, data: { upstream } })) return undefined;
    upstream.close();
    return refusal(badRequest("the request is not a WebSocket handshake"));
  }

  /** Codes issued by `newOwnLink`. */
  const ownCodes = new Set<string>();

  function redeem(code: string, clientPort: number): Response {
    if (ownCodes.has(code) && !isSameUserConnection({ clientPort, serverPort: port })) {
      return refusal(unauthorized('this link is for another user; open the link that "agent dashboard" printed'));
    }
    const redemption = signIns.redeem(code, Date.now());
    if (redemption.type === "signedIn") return Response.json({ secret: redemption.secret });
    if (redemption.type === "reused") options.onReuse();
    return refusal(unauthorized("the link has expired or was used before"));
  }

  const listener = Bun.serve<Relay>({
    hostname: "127.0.0.1",
    port: options.port,
    idleTimeout: 0,
    maxRequestBodySize: bodyBytesMax,
    fetch: (request, server) => respond(request, server).catch((error: unknown) => failure(error, base)),
    websocket: {
      maxPayloadLength: bodyBytesMax,
      open: (socket) => void relay(socket),
      message: ({ data }, message) => void data.upstream.send(Buffer.from(message)),
      drain: ({ data }) => data.drained?.(),
      close({ data }) {
        data.upstream.close();
        data.drained?.();
      },
    },
  });
  const port = listener.port!;
  const linkOf = (code: string, namespace: string | undefined) =>
    `http://127.0.0.1:${port}/ui/${namespace ? `?namespace=${encodeURIComponent(namespace)}` : ""}#code=${code}`;
  return {
    port,
    newLink: (namespace) => linkOf(signIns.issue(Date.now()), namespace),
    newOwnLink(namespace) {
      const code = signIns.issue(Date.now());
      ownCodes.add(code);
      return linkOf(code, namespace);
    },
    [Symbol.asyncDispose]: () => listener.stop(true),
  };
}

/** The server for `agent proxy`. It forwards requests from local programs, but not from other sites in a browser. */
export function startApiProxy({ server, upstream, port }: Pick<LocalServerOptions, "server" | "upstream" | "port">) {
  const base = server.replace(/\/+$/, "");

  async function respond(request: Request): Promise<Response> {
    const { headers } = request;
    const { origin, pathname, search } = new URL(request.url);
    if (!ownHosts.test(headers.get("host") ?? "")) return refusal(badRequest("use the address 127.0.0.1"));
    if ((headers.get("origin") ?? origin) !== origin || headers.get("sec-fetch-site")?.endsWith("-site"))
      return refusal(badRequest("the proxy does not accept requests from other sites"));
    if (headers.has("upgrade"))
      return refusal(badRequest('the proxy does not forward WebSockets; use "agent port-forward"'));

    const passed = [...headers.keys()].filter(
      (name) => !["host", "expect", "accept-encoding", ...droppedHeaders].includes(name),
    );
    return forward((each) => upstream.fetch(each), base + pathname + search, request, undefined, passed);
  }

  return Bun.serve({
    hostname: "127.0.0.1",
    port,
    idleTimeout: 0,
    maxRequestBodySize: bodyBytesMax,
    fetch: (request) => respond(request).catch((error: unknown) => failure(error, base)),
  });
}

async function forward(
  transport: Transport,
  url: string,
  request: Request,
  signedOut?: AbortSignal,
  passed = forwardedHeaders,
) {
  const { method } = request;
  const answer = await transport(
    new Request(url, {
      method,
      headers: [...request.headers].filter(([name]) => passed.includes(name)),
      body: method === "GET" || method === "HEAD" ? undefined : await request.bytes(),
      // A tenant's server behind `pods/proxy` could redirect anywhere, which would leak the credentials.
      redirect: "manual",
      signal: signedOut ? AbortSignal.any([request.signal, signedOut]) : request.signal,
    }),
  );
  const headers = [...answer.headers].filter(([name]) => !droppedHeaders.includes(name));
  // A plain browser navigation carries no session secret. Disable caching, so that such a navigation cannot be answered
  // with a cached response from a signed-in session.
  if (signedOut) headers.push(["cache-control", "no-store"]);
  return new Response(answer.body, { status: answer.status, headers });
}

/** Relays messages with backpressure from the browser. */
async function relay(socket: ServerWebSocket<Relay>): Promise<void> {
  try {
    for await (const message of socket.data.upstream.messages) {
      if (socket.send(message) === -1) await new Promise<void>((resolve) => (socket.data.drained = resolve));
    }
    socket.close();
  } catch {
    socket.close(1011, "the connection to the API server broke");
  }
}

function failure(error: unknown, server: string): Response {
  if (error instanceof WebSocketUpgradeError) return new Response(error.body, { status: Math.max(error.status, 400) });
  return refusal(serviceUnavailable(`${server} is not responding: ${errorMessage(error)}`));
}

const refusal = ({ status, code }: ApiError): Response => Response.json(status, { status: code });
