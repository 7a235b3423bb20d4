export { withCache } from "./cached-client.ts";
export { OfflineCache } from "./offline-cache.ts";
export { OfflineMode } from "./offline-mode.ts";
export type {
  OfflineStatus,
  OfflineModeMethods,
  CacheFiles,
  OfflineCacheSection,
  ConnectivityState,
  LocalPod,
  LocalNodeView,
} from "./types.ts";
