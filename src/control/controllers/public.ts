/** What a feature needs to write a controller. Unlike `index.ts`, it does not load the core controllers. */
export {
  staleCacheRequeueMs,
  type ChooseNodeForVolumes,
  type ControllerContext,
  type ControllerDescriptor,
  type ControllerOptions,
  defineController,
  eventPermission,
  type PolicyRule,
  type Watch,
  watch,
  watchChanges,
} from "./controller.ts";
export { preferredNodeAddresses, affectsLoadBalancers, isLoadBalancerNode } from "./load-balancer/node-addresses.ts";
export { fenceExpiryMs } from "./node/fence.ts";
export { HeartbeatTracker } from "./node/heartbeats.ts";
export { evictPod } from "./shared/disruption.ts";
export { LongRunningReconciles, PermanentError, type PhaseFailure, runPhases } from "./shared/phases.ts";
export { ensurePlaceholderCrds, placeholderPermission } from "./shared/placeholders.ts";
export {
  createIfAbsent,
  deleteObject,
  undefinedIfNotFound,
  ignoreConflictOrNotFound,
  removeFinalizer,
  writeAll,
  writeStatus,
} from "./shared/writes.ts";
export { isOnLostNode } from "./volume-record/controller.ts";
export { discardUnusedDirectory } from "./volume-record/discard.ts";
