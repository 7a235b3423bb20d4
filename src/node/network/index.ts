export type { AttachRequest, PeerNode, PodNetwork } from "./types.ts";
export { countFailures, type Failure, lastingFailures, neighboursOf } from "./probe-plan.ts";
export { echoAddressOf } from "./ranges.ts";
export { overlayPort } from "./overlay-port.ts";
