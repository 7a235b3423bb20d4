/** What a feature needs to extend the kubelet. Unlike `index.ts`, it does not load the kubelet. */
export { temporaryMountsDirectoryOf } from "./base.ts";
export type { ContainerRun } from "./containers/pod-logs.ts";
export type { KubeletEvents } from "./events.ts";
export type { KubeletExtension, KubeletExtensionContext } from "./extension.ts";
export type { KubeletHost } from "./host.ts";
export type { RuntimePod } from "./pod/runtime-cache.ts";
export { readText } from "./probes/handlers.ts";
export { findRunningContainer } from "./server/find-container.ts";
export { RequestError } from "./server/request-error.ts";
export type { KubeletRouter } from "./server/router.ts";
export type { NodeSample } from "./stats/sampler.ts";
export { isEffectivelyEmptyDirectory, restoreStagingName } from "./storage/host-path-layout.ts";
export type { LocalVolumes } from "./storage/local-volumes.ts";
export type { ResolvePeer } from "./storage/storage-host.ts";
export type { VolumeMetadata } from "./storage/local-directories.ts";
export { PoolFullError } from "./storage/volume-pool.ts";
