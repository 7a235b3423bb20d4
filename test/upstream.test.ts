/**
 * Finds upstream features that kubun has not reviewed, using the data from `npm run upstream`. After moving to a new
 * release, this file's failures are the to-do list: implement each item, or add it to a table below with a reason.
 */
import { expect, test } from "bun:test";
import { groupVersion, kubernetesRelease, kubernetesTag, resources } from "#api/index.ts";
import { typeData } from "#api/schema/type-data.ts";
import { bootstrapPolicy } from "#apiserver/authz/bootstrap-policy.ts";
import { virtualResources } from "#apiserver/handlers/unstored-kinds.ts";
import upstream from "./testdata/upstream.json";

type Notes = Readonly<Record<string, string>>;

const absentResources: Notes = {
  "storage.k8s.io/v1 csinodes/status": "holds only a field of CSIVolumeHealth, which is off",
};

/** New fields whose feature gate is on, or whose declaration names none. */
const newFields: Notes = {
  "authentication/v1.TokenRequestSpec.attestations": "ignored: APIServerWebhookAuthenticationToken is off",
  "autoscaling/v1.HorizontalPodAutoscalerCondition.observedGeneration": "stored",
  "autoscaling/v2.HorizontalPodAutoscalerCondition.observedGeneration": "stored",
  "core/v1.NodeAllocatableResourceClaimStatus.mapping":
    "the whole status is dropped: DRANodeAllocatableResources is off",
  "core/v1.NodeAllocatableResourceClaimStatus.overhead": "the same",
  "core/v1.NodeSystemInfo.runningInUserNamespace": "stored; the kubelet does not set it",
  "storage/v1.CSINode.status": "its only field is dropped: CSIVolumeHealth is off",
};

const internal = "a detail of upstream's implementation, which clients do not see";

/** Feature gates that this release turns on. */
const newGates: Notes = {
  AllowUnsafeMalformedObjectDeletion: "done: apiserver/handlers/write/delete-unreadable.ts",
  ClusterTrustBundle: "done: docs/guides/certificates.md",
  ClusterTrustBundleProjection: "done: docs/guides/certificates.md",
  ConcurrentWatchObjectDecode: internal,
  DRADeviceTaintRules: "done: docs/guides/devices.md",
  DRAFractionalCapacityRange: "not compared with upstream's allocator yet",
  EtcdRangeStream: internal,
  ExcludeAdmissionWebhookVirtualResources: "done: reviews do not pass admission",
  HPAGeneration: "part of the HorizontalPodAutoscaler",
  HPAOptimizedSelectorStore: internal,
  HPAScaleToZero: "part of the HorizontalPodAutoscaler",
  HugepageAwareEviction: "done: the kernel's MemAvailable leaves huge pages out",
  KubeletInUserNamespace: "missing: the kubelet needs the real root user",
  ManifestBasedAdmissionControlConfig: "done: docs/reference/admission.md",
  MaxUnavailableStatefulSet: "done: controllers/statefulset/plan.ts",
  MemoryQoS: "has no effect upstream unless the kubelet's configuration asks for it; missing",
  NFTablesNetlink: internal,
  NativeHistograms: "missing: metrics have classic histograms",
  NodeControllerLeaseCircuitBreaker: internal,
  PersistentVolumeClaimUnusedSinceTime: "done: docs/reference/volumes.md",
  PodCertificateRequest: "done: docs/guides/certificates.md",
  PodLevelResourcesFixDefaulting: "part of pod-level resources",
  PodLevelResourcesFixKubeletQOSClass: "part of pod-level resources",
  PodsAPI: "done: docs/reference/pods.md",
  SELinuxMount: "missing: volumes get no SELinux label",
  StaleControllerConsistencyHPA: internal,
  StorageCapacityScoring: "done: scheduler/plugins/volume-binding.ts",
  StorageVersionMigrator: "done: docs/reference/extensions.md",
  VolumeLimitScaling: "done: docs/reference/volumes.md",
  WatchListCompression: "done: apiserver/gzip.ts",
  WebhookRoundTripLoadBalancing: internal,
};

const absentPermissions: Notes = {
  "system:kube-scheduler: leasecandidates.coordination.k8s.io": "not served",
  "system:kube-scheduler: resourceclaims.resource.k8s.io": "a controller creates the claims of extended resources",
  "system:kube-scheduler: resourceclaims/status.resource.k8s.io": "the scheduler reads whole claims",
  "system:monitoring: /flagz": "not served",
  "system:monitoring: /statusz": "not served",
  "system:node: endpoints": "only removed volume plugins read them",
  "system:node: localsubjectaccessreviews.authorization.k8s.io": "the kubelet does not use them",
  "system:node: resourceslices.resource.k8s.io": "the node authorizer grants it for the node's own slices",
  "system:node: serviceaccounts": "the node authorizer grants it for the accounts of the node's pods",
};

const without = (notes: Notes, names: readonly string[]) => names.filter((name) => !Object.hasOwn(notes, name));

test("the recorded upstream data matches the served Kubernetes release", () => {
  expect(upstream.source).toContain(`Kubernetes ${kubernetesTag}.`);
});

test("each stable resource and subresource is served with upstream's verbs", () => {
  const served = new Map<string, readonly string[]>();
  for (const each of [...resources, ...virtualResources.map(({ definition }) => definition)]) {
    const name = `${groupVersion(each)} ${each.plural}`;
    served.set(name, each.verbs);
    for (const subresource of each.subresources) served.set(`${name}/${subresource.name}`, subresource.verbs);
  }
  const differing = Object.entries(upstream.resources).filter(
    ([name, verbs]) => served.get(name)?.toSorted().join(" ") !== verbs,
  );
  expect(
    without(
      absentResources,
      differing.map(([name]) => name),
    ),
  ).toEqual([]);
});

test("each kind allows create on update and unconditional updates exactly if upstream does", () => {
  const directories: Notes = {
    "certificates/certificatesigningrequest": "certificates/certificates",
    "core/endpoints": "core/endpoint",
    "events/event": "core/event",
    "storagemigration/storageversionmigration": "storagemigration/storagemigration",
  };
  const updated = resources.filter(({ verbs }) => verbs.includes("update"));
  const directoryOf = (group: string, kind: string) => {
    const name = `${group.split(".")[0] || "core"}/${kind.toLowerCase()}`;
    return directories[name] ?? name;
  };
  const own = updated.map(({ group, kind, allowsCreateOnUpdate, allowsUnconditionalUpdate = true }) => [
    directoryOf(group, kind),
    [allowsCreateOnUpdate && "create", allowsUnconditionalUpdate && "unconditional"].filter(Boolean).join(" "),
  ]);
  expect(own).toEqual(own.map(([directory]) => [directory!, (upstream.updates as Notes)[directory!]!]));
});

test("each new upstream field is dropped by a disabled feature gate, or has a note", () => {
  const open = upstream.newFields.filter((name) => {
    const at = name.lastIndexOf(".");
    const type = typeData(name.slice(0, at));
    return type && type.fields!.find((field) => field.name === name.slice(at + 1))?.gate === undefined;
  });
  expect(without(newFields, open)).toEqual([]);
});

test("each feature gate that is newly on by default has a note", () => {
  const since = Object.entries(upstream.featureGates.onSince);
  const added = since.filter(([, version]) => version === `1.${kubernetesRelease.minor}`).map(([name]) => name);
  expect(Object.keys(newGates).toSorted()).toEqual(added.toSorted());
});

const { clusterRoles, clusterRoleBindings } = bootstrapPolicy(new Map());

test("bootstrap roles grant the same permissions as upstream", () => {
  const lacking = Object.entries<readonly string[]>(upstream.clusterRoles).flatMap(([role, lines]) => {
    const rules = clusterRoles.find(({ metadata }) => metadata.name === role)?.rules ?? [];
    const own = new Set(
      rules.flatMap(({ verbs, apiGroups = [""], resources: targets, nonResourceURLs }) =>
        permissions(verbs, apiGroups, targets ?? nonResourceURLs!),
      ),
    );
    return lines
      .flatMap((line) => {
        const [verbs, groups, targets] = line.split(" | ").map((words) => words.split(" "));
        return permissions(
          verbs!,
          groups!.map((group) => (group === "core" ? "" : group)),
          targets!,
        );
      })
      .filter((right) => !own.has(right))
      .map((right) => `${role}: ${right.split(" ")[1]}`);
  });
  expect(without(absentPermissions, [...new Set(lacking)])).toEqual([]);
});

/** `get deployments.apps` */
const permissions = (verbs: readonly string[], groups: readonly string[], targets: readonly string[]) =>
  verbs.flatMap((verb) =>
    groups.flatMap((group) => targets.map((target) => `${verb} ${target}${group && `.${group}`}`)),
  );

test("bootstrap role bindings have the same subjects as upstream", () => {
  const own = clusterRoleBindings.map(({ metadata, subjects = [] }) => [
    metadata.name,
    subjects.map(({ name }) => name).join(" "),
  ]);
  expect(Object.fromEntries(own)).toMatchObject(upstream.clusterRoleBindings);
});
