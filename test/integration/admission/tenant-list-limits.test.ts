import { expect, test } from "bun:test";
import { kinds } from "#api/index.ts";
import { admissionResultOf, type AdmissionTestRequest, rbacObjectsGranting, type SeededObject } from "./harness.ts";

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
