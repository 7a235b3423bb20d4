export { destroyPodLogs } from "./linux/destroy-pod-logs.ts";
export { destroyDriverMounts } from "./linux/storage/destroy-volumes.ts";
export { isCurrentSnapshot } from "./linux/storage/btrfs.ts";
export { destroyPoolSnapshots, poolBlocker } from "./linux/storage/pool.ts";
export { createLinuxHost } from "./linux/linux-host.ts";
export { serveKubelet, type KubeletServer, type KubeletServerOptions, type KubeletTls } from "./server/https-server.ts";
export { stopRemainingPods } from "./shutdown/remaining-pods.ts";
export { destroySockets, serveSockets } from "./server/sockets.ts";
export { MetricsPorts } from "./server/metrics-ports.ts";
