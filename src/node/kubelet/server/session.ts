/** Upgrades HTTP requests to exec, attach and port-forward sessions over WebSocket or SPDY. */
import type { World } from "#lib/base/index.ts";
import type { Tunnel } from "#lib/http/index.ts";
import { acceptKeyOf } from "#lib/websocket/index.ts";
import type { ByteStream } from "#node/runtime/index.ts";
import { RequestError } from "./request-error.ts";

export type StreamTransport = "websocket" | "spdy";

/** An accepted upgrade. The listener responds with 101 and `headers`, and passes the byte stream to `serve`. */
export interface StreamSession {
  readonly headers: Headers;
  /** Resolves when the session is over; never rejects. */
  serve(stream: ByteStream): Promise<void>;
}

export interface StreamSessionOptions {
  /** Supported subprotocols, in order of preference. The empty string matches clients that request none. */
  readonly protocols: Readonly<Record<StreamTransport, readonly string[]>>;
  readonly serve: (stream: ByteStream, protocol: string) => Promise<void>;
}

/** Returns undefined if the request has no supported Upgrade header. */
export function streamTransportOf(request: Request): StreamTransport | undefined {
  const upgrade = (request.headers.get("Upgrade") ?? "").toLowerCase();
  return upgrade === "websocket" ? "websocket" : upgrade.startsWith("spdy/3.1") ? "spdy" : undefined;
}

export async function acceptSession(
  world: World,
  request: Request,
  transport: StreamTransport,
  { protocols, serve }: StreamSessionOptions,
): Promise<StreamSession> {
  const supported = protocols[transport];
  const header = transport === "websocket" ? "Sec-WebSocket-Protocol" : "X-Stream-Protocol-Version";
  const offered = request.headers.get(header) ?? "";
  const names = offered.split(",").map((name) => name.trim());
  const protocol = supported.find((name) => names.includes(name));
  if (protocol === undefined) {
    const problem = `client supports [${offered}], server accepts [${supported.join(" ").trim()}]`;
    const status = transport === "spdy" ? 403 : 400;
    throw new RequestError(status, `unable to upgrade: unable to negotiate protocol: ${problem}`);
  }
  const headers = new Headers({ Connection: "Upgrade", ...(protocol === "" ? {} : { [header]: protocol }) });
  headers.set("Upgrade", transport === "spdy" ? "SPDY/3.1" : "websocket");
  if (transport === "websocket") {
    headers.set("Sec-WebSocket-Accept", await acceptKeyOf(request.headers.get("Sec-WebSocket-Key") ?? ""));
  }
  return {
    headers,
    serve: (stream) =>
      serve(stream, protocol).catch((error: unknown) =>
        world.log.debug("session ended", { path: new URL(request.url).pathname, error }),
      ),
  };
}

/** Starts the session in process, and returns the client's end of its connection. */
export function openSessionTunnel(session: StreamSession): Tunnel {
  const fromClient = new TransformStream<Uint8Array>();
  let end: (() => void) | undefined;
  const toClient = new TransformStream<Uint8Array>({
    start: (controller) => {
      end = () => controller.terminate();
    },
  });
  // Close the connection when the session ends, even if the session still holds the stream's lock.
  void session.serve({ readable: fromClient.readable, writable: toClient.writable }).then(() => end?.());
  return { headers: session.headers, stream: { readable: toClient.readable, writable: fromClient.writable } };
}
