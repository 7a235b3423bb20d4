export { backendsOf } from "./kinds/networking/v1/ingress-backends.ts";
export type {
  Draft,
  GroupVersionResource,
  KubeList,
  KubeObject,
  Manifest,
  NamedObject,
  NamespacedMeta,
  NamespacedObject,
  LiveMeta,
  LiveObject,
  WatchEventType,
} from "./meta/object.ts";
export { compareByCreationTime } from "./meta/creation-order.ts";
export { kubernetesRelease, kubernetesTag } from "./release.ts";
export { groupVersion } from "./meta/object.ts";
export * from "./meta/conditions.ts";
export { semanticallyEqual } from "./meta/equality.ts";
export * from "./meta/fields.ts";
export * from "./meta/hash.ts";
export * from "./meta/intstr.ts";
export * from "./meta/keys.ts";
export * from "./meta/labels.ts";
export * from "./meta/local-objects.ts";
export * from "./meta/names.ts";
export * from "./meta/node-selector.ts";
export * from "./meta/owners.ts";
export * from "./meta/quantity.ts";
export * from "./meta/status.ts";
export * from "./meta/taints.ts";
export * from "./meta/time.ts";
export * from "./meta/validate-meta.ts";
export * from "./meta/websocket-token.ts";
export * from "./meta/workloads.ts";
export { compareVersions } from "./meta/version-order.ts";
export { validateWebhookClient } from "./meta/validate-webhook.ts";
export type {
  CustomResource,
  ResourceDefinition,
  ScalePaths,
  StrategyContext,
  Subresource,
  TableColumn,
  Verb,
} from "./kinds/resource-definition.ts";
export { type RolloutGuard, rolloutGuardOf, rolloutSetting } from "./kinds/apps/v1/rollout-annotations.ts";
export { setHpaBehaviorDefaults } from "./kinds/autoscaling/v2/horizontalpodautoscaler.ts";
export * from "./kinds/core/v1/service/announcers.ts";
export { podSummary } from "./kinds/core/v1/pod/columns.ts";
export type { PodSummary } from "./kinds/core/v1/pod/columns.ts";
export {
  isNodeReady,
  isNodeSilent,
  type KubeletEndpoint,
  kubeletEndpointOf,
  kubeletPortDefault,
} from "./kinds/core/v1/node-status.ts";
export { annotatedContainerOf } from "./kinds/core/v1/pod/default-container.ts";
export * from "./kinds/core/v1/pod/default-tolerations.ts";
export { setPodTemplateDefaults } from "./kinds/core/v1/pod/defaults.ts";
export * from "./kinds/core/v1/pod/container-options.ts";
export * from "./kinds/core/v1/pod/loopback.ts";
export * from "./kinds/core/v1/service/annotations.ts";
export * from "./kinds/core/v1/service/load-balancer.ts";
export { fenceTimeoutMsOf, volumeFenceMs } from "./kinds/core/v1/pod/fence.ts";
export {
  deviceClassForResource,
  deviceResources,
  extendedClaimAnnotation,
} from "./kinds/core/v1/pod/device-resources.ts";
export { isMirrorPod, mirrorAnnotation } from "./kinds/core/v1/pod/annotations.ts";
export { runAsCommand, signalCommand, volumeCommand } from "./kinds/core/v1/pod/exec-commands.ts";
export { gracePeriodAnnotation, gracePeriodOverrideOf } from "./kinds/core/v1/pod/grace-period.ts";
export { type PvcAffinityLookup, isPinnedToNode, pinnedByAnnotation } from "./kinds/core/v1/pod/pinned.ts";
export { withEffectiveResources } from "./kinds/core/v1/pod/effective-resources.ts";
export {
  aggregateRequests,
  hasPodLevelResources,
  isExtendedResource,
  qosClass,
} from "./kinds/core/v1/pod/resources.ts";
export {
  deviceFinalizer,
  needsClaimFromTemplate,
  isReservedFor,
  hasResourceClaims,
  resourceClaimKeys,
  resourceClaimName,
} from "./kinds/core/v1/pod/resource-claims.ts";
export * from "./kinds/core/v1/pod/sources.ts";
export { isEmptyDirOnDisk } from "./kinds/core/v1/pod/empty-dir.ts";
export { isSidecar } from "./kinds/core/v1/pod/sidecar.ts";
export { restartPredicateOf } from "./kinds/core/v1/pod/validate-update.ts";
export { defineResource, listKindOf, separateStatusStrategy, statusSubresource } from "./kinds/resource-definition.ts";
export * from "./quota/index.ts";
export * from "./kinds/storage/host-paths.ts";
export * from "./kinds/storage/local-volumes.ts";
export * from "./volumes/index.ts";
export * from "./kinds/storage/volumes.ts";
export * from "./kinds/storage/single-writer.ts";
export { formatIndexes, readIndexes } from "./kinds/batch/v1/indexes.ts";
export { formatLocalTime, nextScheduleTimeMs } from "./kinds/batch/v1/schedule-times.ts";
export { parseSchedule, type Schedule } from "./kinds/batch/v1/schedule.ts";
export { readRequestedCertificate, csrPemOf, type RequestedCertificate } from "./kinds/certificates/v1/requested.ts";
export { certificatePem, readPem } from "./kinds/certificates/v1/pem.ts";
export { terminalConditionOf } from "./kinds/certificates/v1/podcertificaterequest.ts";
export { selectsDevice } from "./kinds/resource/v1/devicetaintrule.ts";
export { type ApiApproval, apiApprovalFieldPath, apiApprovalOf } from "./kinds/apiextensions/v1/approval.ts";
export * from "./kinds/columns.ts";
export { type JsonPath, parseJsonPath } from "./meta/json-path.ts";
export { dropGatedFields } from "./kinds/gated-fields.ts";
export * from "./kinds/default-class.ts";
export * from "./kinds/validate.ts";
export * from "./bundled/index.ts";
export * as kinds from "./kinds/index.ts";
export { findResource, resources } from "./kinds/find-resource.ts";
export * from "./codec/index.ts";
export {
  type Field,
  type KindName,
  type ScalarType,
  StructType,
  type Type,
  resolveStructType,
  typeOfKind,
  type TypeReference,
} from "./schema/index.ts";
export * from "./patch/index.ts";
export * from "./apply/index.ts";
export {
  buildOpenApiV2,
  buildOpenApiV3,
  type AggregatedOpenApi,
  mergeOpenApiV2,
  type OpenApiDocument,
  type OpenApiV2,
  type OpenApiV3,
} from "./openapi/index.ts";
export { serviceIpFamiliesOf, internalAddressOf, nodeAddressOf, nodePrefixLength } from "./meta/ip-families.ts";
export {
  isPlaceholderCrd,
  placeholderAnnotation,
  placeholderVersion,
  placeholderWarnings,
} from "./kinds/apiextensions/v1/placeholder.ts";
export { tokenKeyIdOf } from "./meta/token-key-id.ts";
export { parseWarningHeader } from "./meta/warnings.ts";
export { formatAccessModes } from "./kinds/core/v1/claim.ts";
