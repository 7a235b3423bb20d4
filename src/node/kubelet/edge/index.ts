export { destroyPodLogs } from "./destroy-pod-logs.ts";
export { destroyCsiMounts } from "./storage/destroy-volumes.ts";
export { createLinuxHost } from "./linux-host.ts";
export { serveKubelet, type KubeletServer, type KubeletServerOptions, type KubeletTls } from "./https-server.ts";
export { createLogind } from "./logind.ts";
export { destroyPodsSocket, servePodsApi } from "./pods-socket.ts";
