/** The admission plugins, in execution order. `chain.ts` runs them, and `plugin.ts` defines their interface. */
import type { ResourceName } from "#api/index.ts";
import type { ApiServerExtensions } from "../extensions.ts";
import { admissionConfigurations } from "../registry/lifecycle/server-configuration.ts";
import { admissionRegistrationGroup } from "./matching.ts";
import type { AdmissionPlugin, PluginContext } from "./plugin.ts";
import { alwaysPullImages } from "./plugins/always-pull-images.ts";
import { certificateApproval, certificateSigning, certificateSubjectRestriction } from "./plugins/certificates.ts";
import { claimStatusRestriction } from "./plugins/claim-status-authors.ts";
import { clusterImageDigests } from "./plugins/cluster-image-digests.ts";
import { clusterTrustBundleAttest } from "./plugins/cluster-trust-bundle-attest.ts";
import { defaultIngressClass, defaultStorageClass } from "./plugins/default-classes.ts";
import { defaultTolerationSeconds } from "./plugins/default-toleration-seconds.ts";
import { denyServiceExternalIPs } from "./plugins/deny-service-external-ips.ts";
import { deviceRequests } from "./plugins/device-requests.ts";
import { dnsConfigValidation } from "./plugins/dns-config.ts";
import { dnsPolicyPeers } from "./plugins/dns-policy-peers.ts";
import { eventRateLimit } from "./plugins/event-rate-limit.ts";
import { externalIpRanges } from "./plugins/external-ip-ranges.ts";
import { imagePolicyWebhook } from "./plugins/image-policy-webhook.ts";
import { limitRanger } from "./plugins/limit-ranger.ts";
import { namespaceGrants } from "./plugins/namespace-grants.ts";
import { namespaceLifecycle } from "./plugins/namespace-lifecycle.ts";
import { nodeRestriction } from "./plugins/node-restriction.ts";
import { ownerReferencesPermissionEnforcement } from "./plugins/owner-references-permission-enforcement.ts";
import { persistentVolumeClaimResize } from "./plugins/persistent-volume-claim-resize.ts";
import { podCertificateChecks } from "./plugins/pod-certificate-checks.ts";
import { podResizeValidator } from "./plugins/pod-resize.ts";
import { podSecurity } from "./plugins/pod-security/plugin.ts";
import { podTopologyLabels } from "./plugins/pod-topology-labels.ts";
import { priorityAdmission } from "./plugins/priority.ts";
import { rbacEscalation } from "./plugins/rbac-escalation.ts";
import { replaceBeforeEviction } from "./plugins/replace-before-eviction.ts";
import { resourceQuota } from "./plugins/resource-quota.ts";
import { runtimeClassAdmission } from "./plugins/runtime-class.ts";
import { serviceAccountAdmission } from "./plugins/service-account.ts";
import { storageObjectInUseProtection } from "./plugins/storage-object-in-use-protection.ts";
import { taintNodesByCondition } from "./plugins/taint-nodes-by-condition.ts";
import { tenantListLimits } from "./plugins/tenant-list-limits.ts";
import { trafficReportRestriction } from "./plugins/traffic-report-authors.ts";
import { volumeRewindAuthors } from "./plugins/volume-rewind-authors.ts";
import { mutatingPolicies } from "./policies/mutating.ts";
import { policyParamAccess } from "./policies/param-access.ts";
import { validatingPolicies } from "./policies/validating.ts";
import { mutatingWebhooks } from "./webhooks/mutating.ts";
import { validatingWebhooks } from "./webhooks/validating.ts";

export function allAdmissionPlugins(
  context: PluginContext,
  additional: ApiServerExtensions["admissionPlugins"],
): readonly AdmissionPlugin[] {
  return [
    namespaceLifecycle(context),
    limitRanger(context),
    serviceAccountAdmission(context),
    nodeRestriction(context),
    taintNodesByCondition,
    alwaysPullImages,
    imagePolicyWebhook(context),
    podSecurity(context),
    priorityAdmission(context),
    defaultTolerationSeconds(context.defaultTolerationSeconds),
    eventRateLimit(context),
    defaultStorageClass(context),
    storageObjectInUseProtection,
    ownerReferencesPermissionEnforcement(context),
    persistentVolumeClaimResize(context),
    runtimeClassAdmission(context),
    certificateApproval(context),
    certificateSigning(context),
    clusterTrustBundleAttest(context),
    certificateSubjectRestriction,
    podCertificateChecks(context),
    defaultIngressClass(context),
    ...additional.map((create) => create(context)),
    denyServiceExternalIPs,
    externalIpRanges(context.externalIpRanges, context.apiAddress),
    podTopologyLabels(context),
    replaceBeforeEviction(context),
    podResizeValidator(context),
    rbacEscalation(context),
    policyParamAccess(context),
    namespaceGrants(context),
    tenantListLimits(context),
    deviceRequests(context),
    claimStatusRestriction(context),
    trafficReportRestriction,
    volumeRewindAuthors(context),
    clusterImageDigests(context),
    dnsConfigValidation(context.clusterDns),
    dnsPolicyPeers(context.clusterDns),
    mutatingPolicies(context),
    mutatingWebhooks(context),
    validatingPolicies(context),
    validatingWebhooks(context),
    resourceQuota(context),
  ];
}

/**
 * Resources that affect the results of reusable plugins (see `isReusable`), or that decide whether the remaining
 * plugins match a request. A change to any object of these resources invalidates the cached admission results.
 */
export const admissionCacheDependencies: readonly ResourceName[] = [
  ...["limitranges", "namespaces", "serviceaccounts"].map((resource) => ({ group: "", resource })),
  { group: "node.k8s.io", resource: "runtimeclasses" },
  { group: "rbac.authorization.k8s.io", resource: "rolebindings" },
  { group: "scheduling.k8s.io", resource: "priorityclasses" },
  ...admissionConfigurations.map((resource) => ({ group: admissionRegistrationGroup, resource })),
];
