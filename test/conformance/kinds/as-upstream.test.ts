/** Objects that kube-apiserver 1.37 treated differently, until a comparison of the two servers showed it. */
import { expect, test } from "bun:test";
import { KindCheck, type Loose } from "./harness.ts";
import { samples } from "./samples/index.ts";
import { withType } from "./samples/sample.ts";

function checkOf(kind: string, version = "v1"): KindCheck {
  const { resource, valid } = samples.find(({ resource }) => resource.kind === kind && resource.version === version)!;
  return new KindCheck(resource, withType(resource, valid));
}

const claimSpec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
const withVolume = (source: object) => (pod: Loose) => (pod.spec.volumes = [{ name: "v", ...source }]);

test.each<[string, string, (object: Loose) => void]>([
  ["Event", "the name of a ClusterRole", ({ metadata }) => (metadata.name = "system:node.17a")],
  ["PodDisruptionBudget", "an underscore in its name", ({ metadata }) => (metadata.name = "web_1")],
  ["PersistentVolumeClaim", "an empty data source", ({ spec }) => (spec.dataSource = {})],
  [
    "ResourceClaim",
    "a toleration without operator",
    ({ spec }) => (spec.devices.requests[0].exactly.tolerations = [{ key: "k" }]),
  ],
])("%s can have %s", (kind, _, change) => expect(checkOf(kind).create(change)).toEqual([]));

test.each<[string, (pod: Loose) => void]>([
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
])("a pod is refused for %s", (field, change) => {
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

test("a Job without labels gets the generated ones of its template", () => {
  expect(checkOf("Job").created().metadata.labels).toMatchObject({ "job-name": "sample" });
});

test("a NetworkPolicy without a spec denies all ingress", () => {
  const { spec } = checkOf("NetworkPolicy").created((policy) => delete policy.spec);
  expect(spec).toEqual({ podSelector: {}, policyTypes: ["Ingress"] });
});

test("an autoscaler with an average value of an object's metric can be written as v1", () => {
  const { resource } = checkOf("HorizontalPodAutoscaler");
  const stored = checkOf("HorizontalPodAutoscaler", "v2").created();
  const objectMetric = ({ spec }: Loose) => spec.metrics.find(({ type }: Loose) => type === "Object");
  expect(objectMetric(stored).object.target.type).toBe("AverageValue");
  expect(objectMetric(resource.toStored!(resource.fromStored!(stored)))).toEqual(objectMetric(stored));
});
