import { offeredProtocols } from "#api/index.ts";

/**
 * Moves a token from the subprotocols of a WebSocket handshake to the Authorization header, which is never forwarded to
 * kubelets, pods or extension servers. An existing Authorization header wins.
 */
export function moveTokenToHeader(headers: Headers): void {
  const { token, protocols } = offeredProtocols(headers.get("sec-websocket-protocol"));
  if (token === undefined) return;
  if (!headers.has("authorization")) headers.set("authorization", `Bearer ${token}`);
  if (protocols.length === 0) headers.delete("sec-websocket-protocol");
  else headers.set("sec-websocket-protocol", protocols.join(", "));
}
