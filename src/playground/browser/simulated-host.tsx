/** Routes requests from the dashboard and the editor to the cluster in the worker. */
import { type DashboardHost, Notice, SocketError } from "#dashboard/browser/index.ts";
import type { ApiClient, PlaygroundApiBridge } from "../engine/index.ts";
import { openPortChannel } from "../port-channel.ts";
import { localizedTexts } from "./words.ts";

export function simulatedHost(port: MessagePort): DashboardHost {
  const sockets = new Map<number, (message: Uint8Array | undefined) => void>();
  const client: ApiClient = { onSocket: (id, message) => sockets.get(id)?.(message) };
  const api = openPortChannel<Pick<PlaygroundApiBridge, keyof PlaygroundApiBridge>>(port, client);
  let socketCount = 0;
  return {
    async fetch(path, { method = "GET", headers, body }) {
      const sent = { method, headers: [...new Headers(headers)], body: body as string | undefined };
      const answer = await api.call("request", path, sent).catch((cause: unknown) => {
        throw new TypeError("no server is responding", { cause });
      });
      return new Response(answer.body || null, answer);
    },
    async runSocket(path, { protocol, signal, onOpen, onMessage }) {
      const id = ++socketCount;
      let hasOpened = false;
      const close = () => {
        sockets.delete(id);
        void api.call("closeSocket", id);
      };
      signal.addEventListener("abort", close);
      sockets.set(id, (message) => {
        hasOpened = true;
        if (message) onMessage(message.buffer as ArrayBuffer);
        else onOpen?.(() => undefined);
      });
      // As with a real WebSocket, only a failure to open is an error.
      await api.call("runSocket", id, path, protocol).catch(() => undefined);
      signal.removeEventListener("abort", close);
      sockets.delete(id);
      if (!hasOpened && !signal.aborted) throw new SocketError();
    },
    // The frame has no URL of its own, so dashboard URLs are stored as history state.
    address: {
      current: () => new URL((history.state as string | null) ?? "/ui/", "https://playground.invalid"),
      push: (href) => history.pushState(href, ""),
      replace: (href) => history.replaceState(href, ""),
    },
    explainPod: (pod) => api.call("explainPod", pod),
    loadTerminal: async () => () => <Notice tone="idle">{localizedTexts().noShell}</Notice>,
  };
}
