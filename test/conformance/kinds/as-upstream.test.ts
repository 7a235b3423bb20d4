/** Regression tests for objects that kubun once handled differently from kube-apiserver 1.37. */
import { expect, test } from "bun:test";
import { decodeParsedObject } from "#api/index.ts";
import { KindTester, type UntypedJson } from "./harness.ts";
import { kindSamples } from "./samples/index.ts";
import { withTypeMetaDefaults } from "./samples/sample.ts";

function checkOf(kind: string, version = "v1"): KindTester {
  const { resource, valid } = kindSamples.find(
    ({ resource }) => resource.kind === kind && resource.version === version,
  )!;
  return new KindTester(resource, withTypeMetaDefaults(resource, valid));
}

const claimSpec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
const withVolume = (source: object) => (pod: UntypedJson) => (pod.spec.volumes = [{ name: "v", ...source }]);

test.each<[string, string, (object: UntypedJson) => void]>([
  ["Event", "the name of a ClusterRole", ({ metadata }) => (metadata.name = "system:node.17a")],
  ["PodDisruptionBudget", "an underscore in its name", ({ metadata }) => (metadata.name = "web_1")],
  ["StatefulSet", "a negative limit of revisions", ({ spec }) => (spec.revisionHistoryLimit = -1)],
  ["StatefulSet", "any hostname, which its pods do not get", ({ spec }) => (spec.template.spec.hostname = "A_")],
  ["LimitRange", "no name", ({ metadata }) => Object.assign(metadata, { name: "", uid: "uid-1" })],
  [
    "HorizontalPodAutoscaler",
    "a target of the core group",
    ({ spec }) => (spec.scaleTargetRef = { kind: "ReplicationController", name: "web" }),
  ],
  ["PersistentVolumeClaim", "an empty data source", ({ spec }) => (spec.dataSource = {})],
  [
    "ResourceClaim",
    "a toleration without operator",
    ({ spec }) => (spec.devices.requests[0].exactly.tolerations = [{ key: "k" }]),
  ],
])("%s validation accepts %s", (kind, _, change) => expect(checkOf(kind).create(change)).toEqual([]));

test.each<[string, (pod: UntypedJson) => void]>([
  ["spec.securityContext.runAsGroup", ({ spec }) => (spec.securityContext = { runAsGroup: 2 ** 31 })],
  ["spec.volumes[0].csi.driver", withVolume({ csi: { driver: "../x" } })],
  [
    "spec.volumes[0].ephemeral.volumeClaimTemplate.metadata.name",
    withVolume({ ephemeral: { volumeClaimTemplate: { metadata: { name: "x" }, spec: claimSpec } } }),
  ],
  [
    "spec.containers[0].volumeDevices",
    (pod) => {
      withVolume({ persistentVolumeClaim: { claimName: "c" } })(pod);
      pod.spec.hostUsers = false;
      pod.spec.containers[0].volumeDevices = [{ name: "v", devicePath: "/dev/v" }];
    },
  ],
])("pod validation rejects %s", (field, change) => {
  expect(
    checkOf("Pod")
      .create(change)
      .map((error) => error.split(":")[0]),
  ).toEqual([field]);
});

test("a Go client can update a pod with an ephemeral volume", () => {
  const check = checkOf("Pod");
  const pod = check.created(withVolume({ ephemeral: { volumeClaimTemplate: { spec: claimSpec } } }));
  expect(check.update(({ spec }) => (spec.volumes[0].ephemeral.volumeClaimTemplate.metadata = {}), pod)).toEqual([]);
});

test("an unlabeled Job inherits its template's generated labels", () => {
  expect(checkOf("Job").created().metadata.labels).toMatchObject({ "job-name": "sample" });
});

test("a NetworkPolicy without a spec denies all ingress", () => {
  const { spec } = checkOf("NetworkPolicy").created((policy) => delete policy.spec);
  expect(spec).toEqual({ podSelector: {}, policyTypes: ["Ingress"] });
});

test("an HPA with an Object metric averageValue can be written as autoscaling/v1", () => {
  const { resource } = checkOf("HorizontalPodAutoscaler");
  const stored = checkOf("HorizontalPodAutoscaler", "v2").created();
  const objectMetric = ({ spec }: UntypedJson) => spec.metrics.find(({ type }: UntypedJson) => type === "Object");
  expect(objectMetric(stored).object.target.type).toBe("AverageValue");
  expect(objectMetric(resource.toStored!(resource.fromStored!(stored)))).toEqual(objectMetric(stored));
});

test.each([
  ["Service", "internalTrafficPolicy"],
  ["PersistentVolume", "volumeMode"],
  ["PersistentVolumeClaim", "volumeMode"],
  ["Job", "completionMode"],
  ["Job", "podReplacementPolicy"],
])("a %s gets no default for an empty %s", (kind, field) => {
  const errors = checkOf(kind).create(({ spec }) => (spec[field] = ""));
  expect(errors).toEqual([expect.stringContaining(`spec.${field}: Unsupported value: ""`)]);
});

test("an HPA's empty scaling policy list is not defaulted", () => {
  const check = checkOf("HorizontalPodAutoscaler", "v2");
  const errors = check.create((autoscaler) => {
    autoscaler.spec.behavior = { scaleDown: { policies: [] } };
    decodeParsedObject(autoscaler, check.resource.type);
  });
  expect(errors).toEqual([expect.stringContaining("must specify at least one Policy")]);
});

const deletions = {
  resourceRules: [{ operations: ["DELETE"], apiGroups: [""], apiVersions: ["v1"], resources: ["pods"] }],
};

test.each<[string, string, (object: UntypedJson) => void]>([
  ["HorizontalPodAutoscaler", "must specify API group", ({ spec }) => (spec.scaleTargetRef.apiVersion = "v1")],
  ["HorizontalPodAutoscaler", "unexpected GroupVersion", ({ spec }) => (spec.scaleTargetRef.apiVersion = "a/b/c")],
  ["ResourceClaim", "distinctAttribute", ({ spec }) => (spec.devices.constraints[0].distinctAttribute = "x")],
  ["MutatingAdmissionPolicy", '"DELETE"', ({ spec }) => (spec.matchConstraints = deletions)],
  ["MutatingAdmissionPolicyBinding", '"DELETE"', ({ spec }) => (spec.matchResources = deletions)],
])("a %s is rejected with %s, unless it was already stored with that value", (kind, message, change) => {
  const check = checkOf(kind);
  expect(check.create(change)).toEqual([expect.stringContaining(message)]);
  expect(check.update(change)).toEqual([expect.stringContaining(message)]);
  expect(check.update(({ metadata }) => (metadata.labels = { a: "b" }), check.created(change))).toEqual([]);
});

test.each([
  ["a".repeat(247), "Always"],
  ["a".repeat(248), "IfNotPresent"],
  ["a".repeat(64), "IfNotPresent"],
  ["../x", "IfNotPresent"],
  ["team/Tools/web", "IfNotPresent"],
  ["[::1]:5000/team/web", "Always"],
])("imagePullPolicy defaults to Always only if an untagged image name is valid (%#)", (image, policy) => {
  const pod = checkOf("Pod").created(({ spec }) => (spec.containers[0].image = image));
  expect(pod.spec.containers[0].imagePullPolicy).toBe(policy);
});

test("an EndpointSlice's deprecatedTopology is dropped", () => {
  const slice = checkOf("EndpointSlice").created(({ endpoints }) => (endpoints[0].deprecatedTopology = { a: "b" }));
  expect(slice.endpoints[0]).not.toHaveProperty("deprecatedTopology");
});
