import { expect, test } from "bun:test";
import { decodeSecretText } from "#api/application/index.ts";
import { kindNameKey, releaseManifestsOf, workloadImagesOf } from "./manifests.ts";
import { persistentMountsOf } from "./persistent-mounts.ts";

const workload = (spec: object) => ({ kind: "Deployment", metadata: { name: "web" }, spec: { template: { spec } } });

test.each<[string, object, object]>([
  [
    "Service",
    {
      clusterIP: "10.0.0.1",
      clusterIPs: [],
      ipFamilies: [],
      healthCheckNodePort: 1,
      ports: [{ port: 80, nodePort: 2 }],
    },
    { ports: [{ port: 80 }] },
  ],
  ["Service", { clusterIP: "None", selector: {} }, { clusterIP: "None", selector: {} }],
  ["Ingress", { ingressClassName: "default" }, {}],
  [
    "Job",
    { selector: {}, template: { metadata: { labels: { "job-name": "a", "batch.kubernetes.io/job-name": "a" } } } },
    { template: { metadata: {} } },
  ],
])("the manifest of a %s omits what the cluster has assigned", (kind, spec, kept) => {
  const annotations = { "my-job-name": "", "job-names": "", "not.deprecated.a": "", "my.batch.kubernetes.io/a": "" };
  const live = {
    kind,
    metadata: { name: "a", uid: "1", annotations: { ...annotations, "deprecated.a": "" } },
    spec,
    status: {},
  };
  expect<unknown>(releaseManifestsOf([live])).toEqual([{ kind, metadata: { name: "a", annotations }, spec: kept }]);
});

test("a release has neither claims nor unused configuration", () => {
  const others = Object.entries({ Secret: "used", ConfigMap: "use", PersistentVolumeClaim: "used", Role: "a" }).map(
    ([kind, name]) => ({ kind, metadata: { name } }),
  );
  expect(releaseManifestsOf([workload({ secretName: "used" }), ...others]).map(kindNameKey)).toEqual([
    "Deployment/web",
    "Role/a",
    "Secret/used",
  ]);
});

test("finds the images of containers and volumes", () => {
  expect(
    workloadImagesOf(
      workload({
        containers: [{ image: "a" }],
        initContainers: [{ image: "b" }],
        volumes: [{}, { image: { reference: "c" } }],
      }),
    ),
  ).toEqual(["a", "b", "c"]);
  expect(workloadImagesOf({ kind: "Service", metadata: {} })).toEqual([]);
});

test("decodes a Secret as UTF-8", () => {
  expect([decodeSecretText("w6k="), decodeSecretText()]).toEqual(["é", ""]);
});

test.each<[object, string | undefined, string[]]>([
  [{ persistentVolumeClaim: { claimName: "db" } }, undefined, ["the volume db"]],
  [{ persistentVolumeClaim: { claimName: "db" } }, "a", ["the volume db/a"]],
  [{ hostPath: { path: "/srv/dev/" } }, "a", ["m1:/srv/dev/a"]],
  [{ hostPath: { path: "/etc/timezones" } }, undefined, ["m1:/etc/timezones"]],
  [{ hostPath: { path: "/etc/timezone" } }, undefined, []],
  [{ nfs: { server: "nas", path: "/share" } }, "a", ["nfs://nas/share/a"]],
  [{ emptyDir: {} }, undefined, []],
])("%j with the subPath %p keeps data in %j", (source, subPath, locations) => {
  const affinity = {
    nodeAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchFields: [{ values: ["m1"] }] }] },
    },
  };
  const mounts = persistentMountsOf(
    workload({
      affinity,
      containers: [{}, { volumeMounts: [{ name: "v", subPath }] }],
      volumes: [{ name: "v", ...source }],
    }),
  );
  expect(mounts.map(({ location }) => location)).toEqual(locations);
});
