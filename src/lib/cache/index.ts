export { Cache, clearCaches, expireCaches, expiryIntervalMs } from "./cache.ts";
export { LoadingCache } from "./loading-cache.ts";
export { formatCacheMetrics } from "./metrics.ts";
