/** Hooks the log history into the kubelet. A node that has never removed a container does not load the archive. */
import { existsSync } from "node:fs";
import type { KubeletExtension, KubeletExtensionContext } from "#node/kubelet/public.ts";
import type { NodeLogQuery } from "../../api/index.ts";
import { nodeLogsRoute } from "../../api/kubelet-routes.ts";
import { NamespaceUids } from "../namespaces.ts";
import type { LogHistory, LogHistoryOptions } from "./log-history.ts";
import { originAnnotation, podOriginOf } from "./run.ts";

export function logHistoryExtension(options: LogHistoryOptions): KubeletExtension {
  let kubelet: KubeletExtensionContext;
  let history: LogHistory | undefined;
  const load = async (): Promise<LogHistory> => {
    const module = await import("./log-history.ts");
    return (history ??= new module.LogHistory(kubelet, options));
  };
  const search = async ({ query }: { readonly query: string }, signal: AbortSignal) =>
    new Response((await load()).search(JSON.parse(query) as NodeLogQuery, signal));
  return {
    start(context) {
      kubelet = context;
      if (existsSync(options.directory)) void load();
    },
    stop: async () => history?.stop(),
    problems: () => history?.problems() ?? [],
    sandboxAnnotations(pod) {
      const origin = podOriginOf(pod, new NamespaceUids(options.namespaces).ofPod(pod));
      return { [originAnnotation]: JSON.stringify(origin) };
    },
    beforeContainerRemoval: options.retentionMs > 0 ? async (run) => (await load()).retain(run) : undefined,
    reclaimDisk: async (isRelieved) => history?.reclaimDisk(isRelieved),
    routes: (_kubelet, router) => router.serve(nodeLogsRoute, search),
  };
}
