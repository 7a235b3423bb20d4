export { createKubelet, type Kubelet, type KubeletOptions } from "./kubelet.ts";
export type { HttpProbeRequest, HttpProbeResponse, KubeletHost, Machine, VolumeFile, VolumeOwner } from "./host.ts";
export { createMemoryHost, type MemoryHost } from "./memory-host.ts";
export type { KubeletApi } from "./server/routes.ts";
export type { ShutdownPeriod } from "./shutdown/plan.ts";
