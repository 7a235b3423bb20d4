/** Hooks the log history into the kubelet. A node that has never removed a container does not load the archive. */
import { existsSync } from "node:fs";
import { Hono } from "hono";
import { controllerOf } from "#api/index.ts";
import type { KubeletExtension, KubeletExtensionContext, PeerRouteEnv, RequireAccess } from "#node/kubelet/public.ts";
import { historyOwnerOf, type NodeLogQuery, nodeLogsPath } from "../../api/index.ts";
import type { LogHistory, LogHistoryOptions } from "./log-history.ts";
import { originAnnotation, type PodOrigin } from "./run.ts";

/** Owner references are not validated against any kind, so a tenant could make them arbitrarily long. */
const objectLengthMax = 320;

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
      const controller = controllerOf(pod);
      const origin: PodOrigin = {
        creationTimestamp: pod.metadata.creationTimestamp,
        object: historyOwnerOf(pod).slice(0, objectLengthMax),
        controller: controller && `${controller.kind}/${controller.name}`.slice(0, objectLengthMax),
      };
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
