export { destroyPodLogs } from "./linux/destroy-pod-logs.ts";
export { destroyDriverMounts } from "./linux/storage/destroy-volumes.ts";
export { createLinuxHost } from "./linux/linux-host.ts";
export { serveKubelet, type KubeletServer, type KubeletServerOptions, type KubeletTls } from "./server/https-server.ts";
export { createLogind } from "./shutdown/logind.ts";
export { destroySockets, serveSockets } from "./server/sockets.ts";
export { MetricsPorts } from "./server/metrics-ports.ts";
