/** The package exports these names on every platform, beside `startCluster`. */
export { type Client, type ResourceReference, resourceReferences as resources } from "#api/client/index.ts";
export { ApiError, type KubeObject } from "#api/index.ts";
export type * from "./types.ts";
