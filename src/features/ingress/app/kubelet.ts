import type { KubeletEnvironment } from "#app/subprocesses/kubelet/index.ts";
import type { KubeletExtension } from "#node/kubelet/index.ts";
import { readIngressMetrics } from "./state-socket.ts";

/** The proxy has no credentials and no metrics port, so the kubelet serves its metrics. */
export const ingressKubeletExtension = ({ paths }: KubeletEnvironment): KubeletExtension => ({
  metrics: () => readIngressMetrics(paths.ingressSocket),
});
