/** The Host for a dashboard served by a node or by `agent dashboard`, where the API is at the page's origin. */
import { tokenProtocol } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { PodExplanation } from "#control/scheduler/index.ts";
import type { PlacementResponse, PlacementRequest } from "./object/placement-worker.ts";
import { SocketError, token } from "./state/api.ts";
import type { DashboardHost, SocketOptions } from "./state/host.ts";
import { t } from "./state/preferences.ts";

/** Defined by scripts/dashboard.ts. */
declare const PLACEMENT_WORKER: string;

export const nodeHost: DashboardHost = {
  // Responses must not be cached on disk, and a redirect must not leak the token.
  fetch: (path, init) => fetch(path, { ...init, cache: "no-store", redirect: "error" }),
  runSocket,
  documentationUrl: "/docs/",
  address: {
    current: () => new URL(location.href),
    push: (href) => history.pushState(null, "", href),
    replace: (href) => history.replaceState(null, "", href),
  },
  explainPod,
  loadTerminal: async () => (await import("./object/terminal.tsx")).Terminal,
};

function runSocket(path: string, options: SocketOptions): Promise<void> {
  const { protocol, signal: ended, onOpen, onMessage } = options;
  const protocols = token.peek() === "" ? [protocol] : [protocol, tokenProtocol(token.peek())];
  const socket = new WebSocket(location.origin.replace(/^http/, "ws") + path, protocols);
  socket.binaryType = "arraybuffer";
  return new Promise((resolve, reject) => {
    let hasOpened = false;
    const end = () => {
      ended.removeEventListener("abort", end);
      socket.onmessage = null;
      socket.close();
      if (hasOpened || ended.aborted) resolve();
      else reject(new SocketError());
    };
    ended.addEventListener("abort", end);
    socket.onclose = end;
    socket.onmessage = ({ data }: MessageEvent<string | ArrayBuffer>) => onMessage(data);
    socket.onopen = () => {
      hasOpened = true;
      onOpen?.((message) => socket.readyState === WebSocket.OPEN && socket.send(message));
    };
  });
}

function explainPod(pod: Pod, ended: AbortSignal): Promise<PodExplanation> {
  const worker = new Worker(PLACEMENT_WORKER, { type: "module" });
  return new Promise<PodExplanation>((resolve, reject) => {
    ended.addEventListener("abort", () => reject(ended.reason));
    worker.onerror = () => reject(new Error(t.partMissing));
    worker.onmessage = ({ data }: MessageEvent<PlacementResponse>) =>
      "error" in data ? reject(new Error(data.error)) : resolve(data);
    worker.postMessage({ pod, token: token.peek() } satisfies PlacementRequest);
  }).finally(() => worker.terminate());
}
