export { Cache, cacheBytesByName, expireCaches, expiryIntervalMs } from "./cache.ts";
export { LoadingCache } from "./loading-cache.ts";
