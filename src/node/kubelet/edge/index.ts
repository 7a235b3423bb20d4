export { destroyPodLogs } from "./destroy-pod-logs.ts";
export { createLinuxHost } from "./linux-host.ts";
export { serveKubelet, type KubeletServer, type KubeletServerOptions, type KubeletTls } from "./https-server.ts";
export { createLogind } from "./logind.ts";
