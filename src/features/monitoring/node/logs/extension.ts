/** Hooks the log history into the kubelet. A node that has never removed a container does not load the archive. */
import { existsSync } from "node:fs";
import { Hono } from "hono";
import type { KubeletExtension, KubeletExtensionContext, PeerRouteEnv, RequireAccess } from "#node/kubelet/public.ts";
import { type NodeLogQuery, nodeLogsPath } from "../../api/index.ts";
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
    routes: (_kubelet, needs) => logHistoryRoutes(load, needs),
  };
}

/** Requires the same permission as `/containerLogs`. */
export const logHistoryRoutes = (load: () => Promise<LogHistory>, needs: RequireAccess): Hono<PeerRouteEnv> =>
  new Hono<PeerRouteEnv>().get(nodeLogsPath, needs(["proxy"]), async (c) => {
    const query = JSON.parse(c.req.query("query") ?? "") as NodeLogQuery;
    return new Response((await load()).search(query, c.req.raw.signal));
  });
