export { withCache } from "./cached-client.ts";
export { OfflineCache } from "./offline-cache.ts";
export { type Probe, ServerLink } from "./server-link.ts";
export type { CacheFiles, CachePart, LinkState, LocalPod, LocalView } from "./types.ts";
