/**
 * The core controllers. To add one, create its directory and export it here. Its role, identity, informers, queue and
 * metrics are derived from its definition.
 */
export { bootstrapSigner, tokenCleaner } from "./bootstrap-tokens/controller.ts";
export { certificateApprover, certificateCleaner, certificateSigner } from "./certificates/controller.ts";
export { podCertificateRequestCleaner } from "./certificates/pod-request-cleaner.ts";
export { clusterDnsController } from "./cluster-dns/controller.ts";
export { clusterRoleAggregationController } from "./clusterrole-aggregation/controller.ts";
export { daemonSetRestarter, deploymentRestarter, statefulSetRestarter } from "./config-restart/controller.ts";
export { cronJobController } from "./cronjob/controller.ts";
export { customResourceDefinitionController } from "./customresourcedefinition/controller.ts";
export { daemonSetController } from "./daemonset/controller.ts";
export { deploymentController } from "./deployment/controller.ts";
export { deviceTaintController } from "./device-taints/controller.ts";
export { deviceTaintRuleController } from "./device-taints/rule-controller.ts";
export { endpointsController } from "./endpoints/controller.ts";
export { endpointSliceController } from "./endpointslice/controller.ts";
export { endpointSliceMirroringController } from "./endpointslicemirroring/controller.ts";
export { flowSchemaController } from "./flowschema/controller.ts";
export { garbageCollector } from "./garbage-collector/controller.ts";
export { horizontalPodAutoscalerController } from "./horizontalpodautoscaler/controller.ts";
export { imageCollector } from "./image-collector/controller.ts";
export { jobController, jobOrphansController } from "./job/controller.ts";
export { jobTtlController } from "./job/ttl-controller.ts";
export { keptFilesController } from "./kept-files/controller.ts";
export { loadBalancerController } from "./load-balancer/controller.ts";
export { deletedClaimController, deletedFilesController } from "./local-volumes/deleted-claims.ts";
export { localVolumeUseController } from "./local-volumes/first-use.ts";
export { localVolumeController, localVolumeProvisioner } from "./local-volumes/provisioner.ts";
export { localSnapshotter } from "./local-volumes/snapshotter.ts";
export { namespaceController } from "./namespace/controller.ts";
export { deletedNamespaceController } from "./namespace/deleted-namespaces.ts";
export { nodeShutdownController, shutdownCleanupController } from "./node/shutdown-controller.ts";
export { taintEvictionController } from "./node/eviction-controller.ts";
export { nodeIpamController } from "./node/ipam-controller.ts";
export { nodeLifecycleController } from "./node/lifecycle-controller.ts";
export { claimBinder, volumeReleaser } from "./persistentvolume/binder.ts";
export { expandController } from "./persistentvolume/expansion.ts";
export {
  attributesClassProtection,
  claimProtection,
  ephemeralClaims,
  volumeProtection,
} from "./persistentvolume/protection.ts";
export { unusedClaims } from "./persistentvolume/unused.ts";
export { podGarbageCollector } from "./pod-gc/controller.ts";
export { disruptionController } from "./poddisruptionbudget/controller.ts";
export { staleDisruptionController } from "./poddisruptionbudget/stale-conditions.ts";
export { replicaSetController, replicationController } from "./replicaset/controller.ts";
export { rolloutGuard } from "./rollout-guard/controller.ts";
export { rootCaPublisher } from "./root-ca/controller.ts";
export { trustBundlePublisher } from "./root-ca/trust-bundle.ts";
export { resourceClaimController, resourceClaimReleaser } from "./resourceclaim/controller.ts";
export { extendedResourceClaims } from "./resourceclaim/extended-controller.ts";
export { resourceQuotaController } from "./resourcequota/controller.ts";
export { serviceAccountTokensController } from "./service-account-tokens/controller.ts";
export { serviceAccountController } from "./serviceaccount/controller.ts";
export { serviceCidrController } from "./servicecidr/controller.ts";
export { serviceTrafficController } from "./service-traffic/controller.ts";
export { statefulSetController } from "./statefulset/controller.ts";
export { storageVersionMigrator } from "./storageversionmigration/controller.ts";
export { unservedFeaturesController } from "./unserved-features/controller.ts";
export { validatingAdmissionPolicyController } from "./validatingadmissionpolicy/controller.ts";
export { volumeMoveController } from "./volume-move/controller.ts";
export { volumeRecordController } from "./volume-record/controller.ts";
export { attachDetachController, attachedVolumesController } from "./volumeattachment/controller.ts";
export {
  snapshotContentController,
  snapshotController,
  snapshotSourceController,
} from "./volumesnapshot/controller.ts";
export { snapshotCrdController } from "./volumesnapshot/definitions.ts";
