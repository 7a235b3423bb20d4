export type * from "./types.ts";
export {
  clientForPod,
  collectionPath,
  createClient,
  errorFromResponse,
  isOffline,
  objectPath,
  type ClientOptions,
} from "./client.ts";
export { discoverResources, type DiscoveredResource, type Discovery } from "./discovery.ts";
export { createClientFromKubeconfig, loadKubeconfig, type HttpsTransportOptions, type LoadedKubeconfig } from "./io.ts";
export {
  createEventRecorder,
  type EventRecorder,
  type EventRecorderOptions,
  type EventReport,
  type EventSubject,
} from "./events/event-recorder.ts";
export { ignoreAlreadyExists } from "./ignore-already-exists.ts";
export { undefinedIfNotFound, listIfServed } from "./if-found.ts";
export { createInformer, type InformerOptions, type RunningInformer } from "./informer/informer.ts";
export { createInformerSet, type InformerSet } from "./informer/informer-set.ts";
export {
  extensionOf,
  findKubeconfigEntry,
  type Kubeconfig,
  type KubeconfigConnection,
  type KubeconfigEntry,
  type KubeconfigEntryKind,
  kubeconfigEntryKinds,
  KubeconfigError,
  type KubeconfigOverrides,
  mergeKubeconfigs,
  UnsupportedKubeconfigError,
  parseKubeconfigDocument,
  type PemSource,
} from "./kubeconfig.ts";
export { compareResourceVersions, createWriteTracker, type WriteTracker } from "./informer/write-tracker.ts";
export { apiVersionOf, resourceReferences } from "./resources.ts";
export { restorableResourcesOf } from "./restorable.ts";
export { createWatchDecoder, type WatchDecoder } from "./watch-stream.ts";
export {
  createWorkQueue,
  type ReconcileResult,
  type WorkQueue,
  type WorkQueueOptions,
  type WorkQueueStats,
} from "./work-queue.ts";
export { QueueMetrics, RequestMetrics } from "./metrics.ts";
export * from "./loaded-images.ts";
export { reviewCurrentUser } from "./current-user.ts";
export { describeReplacedFiles } from "./replaced-files.ts";
export { changeVolume, finishSwitch, reportRewinds, stopVolumePods, switchVolumes, wakePods } from "./switch-volume.ts";
export { ensureNamespace } from "./ensure-namespace.ts";
