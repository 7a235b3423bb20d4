import { existsSync } from "node:fs";
import { join } from "node:path";
import { diskReservesOf } from "#app/config/io.ts";
import type { KubeletEnvironment } from "#app/subprocesses/kubelet/index.ts";
import { readFailedRequests, takeRouteTraffic } from "#features/ingress/app/state-socket.ts";
import { type KubeletExtension, RequestError } from "#node/kubelet/public.ts";
import { MetricsDatabase } from "../node/metrics/database.ts";
import { MetricsRecorder, writeRouteErrors } from "../node/metrics/recorder.ts";
import { nodeFailedRequestsRoute, nodeMetricsRoute } from "../api/kubelet-routes.ts";
import { MetricsStore } from "../node/metrics/store.ts";
import { NamespaceUids } from "../node/namespaces.ts";

/** Records and serves this node's metrics history. */
export function metricsHistoryKubeletExtension({ config, paths, namespaces }: KubeletEnvironment): KubeletExtension {
  if (config.disabled.has("monitoring")) {
    const refuse = () => Promise.reject(new RequestError(404, 'the node runs with "--disable monitoring"'));
    return {
      // Nothing else would remove the last report from before monitoring was disabled.
      start: (kubelet) => void kubelet.started.then(() => writeRouteErrors(kubelet, null)),
      routes(_kubelet, router) {
        router.serve(nodeMetricsRoute, refuse);
        router.serve(nodeFailedRequestsRoute, refuse);
      },
    };
  }
  let store: MetricsStore;
  let recorder: MetricsRecorder;
  // Volumes may be on a disk of their own, which has no eviction threshold.
  const volumes = { directory: join(paths.kubelet, "volumes"), bytes: 0 };
  return {
    start(kubelet) {
      store = new MetricsStore(kubelet.world, new MetricsDatabase(kubelet.world.clock, paths.metrics));
      recorder = new MetricsRecorder({
        ...kubelet,
        store,
        namespaces: new NamespaceUids(namespaces),
        takeTraffic: () => takeRouteTraffic(paths.ingressSocket),
        disks: () => [...diskReservesOf(config, paths)(), volumes].filter(({ directory }) => existsSync(directory)),
      });
    },
    routes(_kubelet, router) {
      router.serve(nodeMetricsRoute, (query) => store.queryWithCoverage(query));
      router.serve(nodeFailedRequestsRoute, (query) => readFailedRequests(paths.ingressSocket, query));
    },
    problems: () => recorder.problems,
    stop: () => recorder.stop(),
  };
}
