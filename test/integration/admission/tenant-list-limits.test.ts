import { expect, test } from "bun:test";
import { kinds } from "#api/index.ts";
import {
  admissionResultOf,
  type AdmissionTestRequest,
  rbacObjectsGranting,
  rule,
  type SeededObject,
} from "./harness.ts";

const profile: SeededObject = [
  kinds.namespaces,
  "shop",
  { metadata: { annotations: { "kubun.dev/store-quota": "25%" } } },
];
const tenant = rbacObjectsGranting("shop");
const resultOf = (request: AdmissionTestRequest, stored = [profile, ...tenant]) =>
  admissionResultOf("TenantListLimits", { ...request, stored });

const listOf = (length: number) => Array.from({ length }, (_, index) => ({ name: `n${index}` }));
const mapOf = (length: number) => Object.fromEntries(listOf(length).map(({ name }) => [name, "x"]));
const podWith = (container: object) => ({ spec: { containers: [container, container] } });

test.each<[string, AdmissionTestRequest]>([
  ["spec.containers.ports", { object: podWith({ ports: listOf(126) }) }],
  ["spec.containers.env", { object: podWith({ env: listOf(1_251) }) }],
  ["spec.imagePullSecrets", { object: { spec: { imagePullSecrets: listOf(251) } } }],
  ["metadata.labels", { object: { metadata: { labels: mapOf(251) } } }],
  [
    "spec.template.spec.volumes",
    { definition: kinds.deployments, object: { spec: { template: { spec: { volumes: listOf(251) } } } } },
  ],
  [
    "spec.selector.matchExpressions",
    { definition: kinds.podDisruptionBudgets, object: { spec: { selector: { matchExpressions: listOf(33) } } } },
  ],
  [
    "spec.template.metadata.annotations",
    { definition: kinds.jobs, object: { spec: { template: { metadata: { annotations: mapOf(251) } } } } },
  ],
  ["the object", { object: { spec: { volumes: [{ flexVolume: { options: mapOf(10_000) } }] } } }],
  ["spec.ports", { definition: kinds.services, object: { spec: { ports: listOf(251) } } }],
  [
    "spec.podSelector.matchLabels",
    { definition: kinds.networkPolicies, object: { spec: { podSelector: { matchLabels: mapOf(251) } } } },
  ],
])("a tenant's %s is limited", async (field, request) => {
  expect(await resultOf(request)).toContain(`${field} has`);
});

test("long lists are admitted within the limit, without a tenant or a profile, and if they do not grow", async () => {
  const object = podWith({ ports: listOf(200) });
  const results = [
    await resultOf({ object: podWith({ ports: listOf(125), env: listOf(1_250) }) }),
    await resultOf({ object }, [profile]),
    await resultOf({ object }, [[kinds.namespaces, "shop"], ...tenant]),
    await resultOf({ object, old: object }),
  ];
  expect(new Set(results)).toEqual(new Set(["admitted"]));
});

test("a controller can replace the pod of a workload that predates the tenant, and an administrator has no limit", async () => {
  const object = podWith({ ports: listOf(200) });
  const controller = { username: "system:serviceaccount:kube-system:replicaset-controller", groups: [] };
  expect(await resultOf({ object, user: controller })).toBe("admitted");
  expect(await resultOf({ object }, [profile, ...tenant, ...rbacObjectsGranting("cluster", rule("*", "*", "*"))])).toBe(
    "admitted",
  );
});

test("a tenant can have only so many workloads of a kind", async () => {
  const existing = listOf(200).map(({ name }): SeededObject => [kinds.deployments, name]);
  const request = { definition: kinds.deployments, object: {} };
  expect(await resultOf(request, [profile, ...tenant, ...existing])).toContain("allows 200 deployments");
  expect(await resultOf({ ...request, old: {} }, [profile, ...tenant, ...existing])).toBe("admitted");
});
