export type { AttachRequest, Bandwidth, PodNetwork } from "./types.ts";
export { countFailures, persistentFailures, neighborsOf } from "./probe-plan.ts";
export { echoAddressOf } from "./ranges.ts";
export { localPorts, overlayPort, podNetworkPorts, routeProbePort } from "./overlay-port.ts";
export { type MeshMember, parseNetworkRecord, inSameSite } from "./paths/member.ts";
export { byName, inSameSegment, mustEncryptHop } from "./paths/plan.ts";
export { OutlierDetector } from "./outliers/outlier-detector.ts";
