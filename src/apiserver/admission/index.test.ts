/** Which requests each admission plugin sees, and which plugins can be disabled or cached. */
import { expect, test } from "bun:test";
import { kinds, resources } from "#api/index.ts";
import { AdmissionChain, enabledPlugins } from "./chain.ts";
import { admissionCacheDependencies } from "./index.ts";
import { admissionRequestOf, startPlugin, startPlugins } from "#test/integration/admission/harness.ts";

const { plugins } = await startPlugins({
  context: { clusterDns: { domain: "cluster.local", address: "", isSubjectToPolicies: true } },
});
const namesOf = (list: typeof plugins) => list.map(({ name }) => name).join(" ");

test.each([
  ["LimitRanger", "CREATE", "persistentvolumeclaims pods"],
  ["LimitRanger", "UPDATE", "persistentvolumeclaims pods/resize"],
  ["ServiceAccount", "CREATE", "pods"],
  ["TaintNodesByCondition", "CREATE", "nodes"],
  ["AlwaysPullImages", "CREATE UPDATE", "pods pods/ephemeralcontainers"],
  ["ImagePolicyWebhook", "CREATE UPDATE", "pods pods/ephemeralcontainers"],
  [
    "PodSecurity",
    "CREATE UPDATE",
    "cronjobs daemonsets deployments jobs namespaces pods pods/ephemeralcontainers podtemplates replicasets replicationcontrollers services statefulsets",
  ],
  ["Priority", "CREATE UPDATE", "pods priorityclasses"],
  ["DefaultTolerationSeconds", "CREATE UPDATE", "pods"],
  ["DefaultStorageClass", "CREATE", "persistentvolumeclaims"],
  ["StorageObjectInUseProtection", "CREATE", "persistentvolumeclaims persistentvolumes volumeattributesclasses"],
  ["PersistentVolumeClaimResize", "UPDATE", "persistentvolumeclaims"],
  ["RuntimeClass", "CREATE", "pods"],
  ["CertificateApproval", "UPDATE", "certificatesigningrequests/approval"],
  ["CertificateSigning", "UPDATE", "certificatesigningrequests/status"],
  ["CertificateSubjectRestriction", "CREATE", "certificatesigningrequests"],
  ["ClusterTrustBundleAttest", "CREATE UPDATE", "clustertrustbundles"],
  ["PodCertificateChecks", "CREATE", "podcertificaterequests"],
  ["PodCertificateChecks", "UPDATE", "podcertificaterequests/status"],
  ["DefaultIngressClass", "CREATE", "ingresses"],
  ["DenyServiceExternalIPs", "CREATE UPDATE", "services"],
  ["ServiceExternalIPRanges", "CREATE UPDATE", "services"],
  ["PodTopologyLabels", "CREATE", "pods pods/binding"],
  ["ReplaceBeforeEviction", "CREATE", "pods/eviction"],
  ["PodResizeValidator", "UPDATE", "pods/resize"],
  ["RBACEscalation", "CREATE UPDATE", "clusterrolebindings clusterroles rolebindings roles"],
  [
    "AdmissionPolicyParamAccess",
    "CREATE UPDATE",
    "mutatingadmissionpolicies mutatingadmissionpolicybindings validatingadmissionpolicies validatingadmissionpolicybindings",
  ],
  ["NamespaceGrants", "CREATE UPDATE", "namespaces namespaces/finalize namespaces/status"],
  [
    "DeviceRequests",
    "CREATE UPDATE",
    "deviceclasses devicetaintrules resourceclaims resourceclaimtemplates resourceslices",
  ],
  [
    "TenantListLimits",
    "CREATE UPDATE",
    "cronjobs daemonsets deployments horizontalpodautoscalers horizontalpodautoscalers jobs networkpolicies poddisruptionbudgets pods pods/ephemeralcontainers replicasets replicationcontrollers services statefulsets",
  ],
  ["VolumeRewindAuthors", "CREATE UPDATE", "persistentvolumeclaims persistentvolumeclaims/status"],
  ["ClaimStatusAuthors", "UPDATE", "resourceclaims/status"],
  ["DNSPolicyPeers", "CREATE UPDATE", "networkpolicies"],
])("the %s plugin handles %s of %s, but not custom resources with the same names", (name, operations, expected) => {
  const plugin = plugins.find((each) => each.name === name)!;
  const lookalikes = resources.map((each) => ({ ...each, group: "example.com", subresources: [] }));
  const base = admissionRequestOf({ object: { spec: { nodeName: "n1" } } });
  const seen = plugin.operations.filter((each) => operations.split(" ").includes(each));
  expect(seen.join(" ")).toBe(operations);
  for (const operation of seen) {
    const matched = [...resources, ...lookalikes].flatMap((definition) =>
      ["", ...definition.subresources.map((each) => each.name)]
        .filter((subresource) => plugin.matches({ ...base, operation, definition, subresource }))
        .map((subresource) => (subresource ? `${definition.plural}/${subresource}` : definition.plural)),
    );
    expect(matched.sort().join(" ")).toBe(expected);
  }
});

test("checks that upstream performs outside admission cannot be disabled", () => {
  for (const name of "PodCertificateChecks RBACEscalation NamespaceGrants DeviceRequests ClaimStatusAuthors TrafficReportAuthors ClusterImageDigests DNSConfigValidation ResourceQuota".split(
    " ",
  )) {
    expect(() => enabledPlugins(plugins, { enable: [], disable: [name] })).toThrow(`${name} cannot be disabled`);
  }
});

test("flags enable and disable plugins", () => {
  const offWith = (enable: string[], disable: string[]) => {
    const enabled = enabledPlugins(plugins, { enable, disable });
    return namesOf(plugins.filter((each) => !enabled.includes(each)));
  };
  expect(offWith([], [])).toBe(
    "AlwaysPullImages ImagePolicyWebhook EventRateLimit OwnerReferencesPermissionEnforcement DenyServiceExternalIPs",
  );
  expect(offWith(["AlwaysPullImages"], ["Priority"])).toStartWith("ImagePolicyWebhook Priority EventRateLimit");
  expect(() => offWith(["Priority"], ["Priority"])).toThrow("both enabled and disabled");
  expect(() => offWith([], ["X"])).toThrow("no admission plugin X; known are NamespaceLifecycle, LimitRanger");
});

test("a configuration error names the plugin", async () => {
  await expect(startPlugin("Priority", { configuration: {} })).rejects.toThrow("Priority has no configuration");
  await expect(startPlugin("EventRateLimit")).rejects.toMatchObject({
    message: "the admission plugin EventRateLimit needs a configuration in the file of --admission-control-config-file",
    cause: expect.any(Error),
  });
  await expect(startPlugin("EventRateLimit", { configuration: {} })).rejects.toMatchObject({
    message: expect.stringContaining("configuration of the admission plugin EventRateLimit: expected"),
    cause: expect.any(Error),
  });
});

test("an unscheduled pod's admission result is reusable until an object that the plugins read changes", () => {
  const chain = new AdmissionChain(enabledPlugins(plugins, { enable: ["AlwaysPullImages"], disable: [] }));
  expect(chain.isReusable(admissionRequestOf({ object: {} }))).toBe(true);
  expect(chain.isReusable(admissionRequestOf({ object: { spec: { nodeName: "n1" } } }))).toBe(false);
  const configurations = resources.filter(({ group }) => group === "admissionregistration.k8s.io");
  for (const { group, plural } of [
    kinds.limitRanges,
    kinds.namespaces,
    kinds.serviceAccounts,
    kinds.runtimeClasses,
    kinds.priorityClasses,
    ...configurations,
  ])
    expect(admissionCacheDependencies).toContainEqual({ group, resource: plural });
});
