/**
 * The decoder leaves a missing required field undefined. This test drops, empties and adds each field of valid objects.
 * Whatever validation accepts must not make a component throw, because all tenants share it.
 */
import { expect, test } from "bun:test";
import { crdResourcesOf } from "#api/crd/index.ts";
import {
  ApiError,
  decodeBody,
  jsonMediaType,
  keyOf,
  kinds,
  type ResourceDefinition,
  type Type,
  resolveStructType,
  validateForCreate,
  validateForStatusUpdate,
} from "#api/index.ts";
import { problemCatalog } from "#cmd/agent/problems.ts";
import { ResourceClaimCache } from "#control/scheduler/devices/claim-cache.ts";
import { planScheduling } from "#control/scheduler/plain/plan.ts";
import type { Listers } from "#control/scheduler/plugins/plugin.ts";
import { pdbCoversPod } from "#control/scheduler/preemption/preemption.ts";
import { noDevices, noStorage, testNode, testPod, testState } from "#control/scheduler/test-objects.ts";
import { gatewayDefinitions } from "#features/ingress/api/index.ts";
import {
  gatewayControllerName,
  type GatewayInput,
  planRouting,
  RouteTable,
} from "#features/ingress/api/routing/index.ts";
import { isJsonObject } from "#lib/base/index.ts";
import { PolicyPlanner } from "#node/policy/planner.ts";
import { podInfoOf } from "#node/policy/pod-info.ts";
import { planService } from "#node/proxy/plan.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { ago, hour, KindTester, type UntypedJson, nowMs } from "../conformance/kinds/harness.ts";

type Variant = readonly [path: string, value: unknown];

/** Yields values of `type` that have a chain of at most `depth` fields and nothing else. */
function* hollowValues(type: Type, depth: number): Iterable<unknown> {
  if (type.kind === "list") for (const each of hollowValues(type.element, depth)) yield [each];
  if (type.kind === "map") for (const each of hollowValues(type.value, depth)) yield { a: each };
  if (type.kind !== "struct") return;
  yield {};
  if (depth === 0) return;
  for (const field of type.fields.values()) {
    for (const each of hollowValues(field.type, depth - 1)) yield { [field.name]: each };
  }
}

/** Yields copies of `value` in which one field is missing, empty, or added as a hollow value. */
function* variantsOf(value: unknown, type: Type): Iterable<Variant> {
  if (typeof value === "string") yield ['=""', ""];
  if (typeof value === "number") yield ["=0", 0];
  if (Array.isArray(value) && type.kind === "list") {
    yield ["=[]", []];
    for (const [index, element] of value.entries()) {
      for (const [path, each] of variantsOf(element, type.element))
        yield [`[${index}]${path}`, value.with(index, each)];
    }
  }
  if (!isJsonObject(value) || type.kind !== "struct") return;
  yield ["={}", {}];
  for (const { name, type: fieldType } of type.fields.values()) {
    const withField = (each: unknown) => ({ ...value, [name]: each });
    if (value[name] === undefined) {
      for (const each of hollowValues(fieldType, 2)) yield [`.${name}=${JSON.stringify(each)}`, withField(each)];
      continue;
    }
    yield [`.${name} is missing`, withField(undefined)];
    for (const [path, each] of variantsOf(value[name], fieldType)) yield [`.${name}${path}`, withField(each)];
  }
}

/** Creates the object and then writes its status, as the API server does. Returns undefined if either is rejected. */
function stored(resource: ResourceDefinition, body: object): UntypedJson {
  const { group, version, kind, type } = resource;
  const text = JSON.stringify({ ...body, kind, apiVersion: group ? `${group}/${version}` : version });
  let object: UntypedJson;
  try {
    object = decodeBody({ bytes: Buffer.from(text), contentType: jsonMediaType, type }).object;
  } catch (error) {
    if (error instanceof ApiError) return undefined;
    throw error;
  }
  object.metadata ??= {};
  resource.defaults?.(object);
  const check = new KindTester(resource, object);
  const created = check.created();
  if (validateForCreate(resource, created).length > 0) return undefined;
  if (!object.status) return created;
  const next = check.statusUpdated((each) => (each.status = object.status), created);
  return validateForStatusUpdate(resource, next, created).length > 0 ? undefined : next;
}

const labels = { app: "a" };
const metadata = { name: "a", namespace: "default", labels, creationTimestamp: ago(hour) };
const selector = { matchLabels: labels, matchExpressions: [{ key: "app", operator: "In", values: ["a"] }] };
const nodeTerm = {
  matchExpressions: [{ key: "zone", operator: "In", values: ["a"] }],
  matchFields: [{ key: "metadata.name", operator: "In", values: ["n1"] }],
};
const podTerm = { topologyKey: "zone", labelSelector: selector };
const podTerms = {
  requiredDuringSchedulingIgnoredDuringExecution: [podTerm],
  preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 1, podAffinityTerm: podTerm }],
};
const container = { name: "c", image: "c:1", ports: [{ name: "http", containerPort: 80, hostPort: 80 }] };
const pendingPod = {
  containers: [container],
  affinity: {
    nodeAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [nodeTerm] },
      preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 1, preference: nodeTerm }],
    },
    podAffinity: podTerms,
  },
  tolerations: [{ key: "a", value: "a", effect: "NoSchedule" }],
  topologySpreadConstraints: [{ ...podTerm, maxSkew: 1, whenUnsatisfiable: "DoNotSchedule" }],
};
const ended = { terminated: { exitCode: 1, reason: "Error", finishedAt: ago(0) } };
const podStatus = {
  phase: "Running",
  podIPs: [{ ip: "10.42.0.2" }],
  conditions: [{ type: "Ready", status: "False" }],
  containerStatuses: [{ name: "c", image: "c:1", restartCount: 5, state: ended, lastState: ended }],
};
const service = {
  metadata: namespacedMeta(metadata),
  spec: { clusterIP: "10.43.0.2", selector: labels, ports: [{ port: 80 }] },
};
const backend = { service: { name: "a", port: { number: 80 } } };
const peers = [{ podSelector: selector, namespaceSelector: selector }, { ipBlock: { cidr: "10.0.0.0/8" } }];
const ports = [{ port: 80, endPort: 81, protocol: "TCP" }, { port: "http" }];
const deviceRequest = { deviceClassName: "a", selectors: [{ cel: { expression: "true" } }] };
const claimSpec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } }, selector };
const parentRefs = [{ name: "a", sectionName: "http", port: 80 }];
const backendRefs = [{ name: "a", port: 80, weight: 1 }];
const header = { name: "a", value: "b" };
const path = { type: "ReplaceFullPath", replaceFullPath: "/" };
const filters = [
  { type: "RequestHeaderModifier", requestHeaderModifier: { set: [header], remove: ["b"] } },
  { type: "RequestMirror", requestMirror: { backendRef: { name: "a", port: 80 }, fraction: { numerator: 1 } } },
];
const gatewaySpecs: Readonly<Record<string, readonly [kind: string, spec: object]>> = {
  gateways: [
    "Gateway",
    {
      gatewayClassName: "kubun",
      listeners: [
        { name: "http", port: 80, protocol: "HTTP", allowedRoutes: { namespaces: { from: "Selector", selector } } },
        { name: "https", port: 443, protocol: "HTTPS", tls: { certificateRefs: [{ name: "a" }] } },
        { name: "tls", port: 8443, protocol: "TLS", tls: { mode: "Passthrough" } },
      ],
    },
  ],
  httpRoutes: [
    "HTTPRoute",
    {
      parentRefs,
      hostnames: ["a.example"],
      rules: [
        {
          matches: [{ path: { type: "PathPrefix", value: "/" }, headers: [header], queryParams: [header] }],
          filters: [...filters, { type: "URLRewrite", urlRewrite: { path } }],
          backendRefs,
        },
        { filters: [{ type: "RequestRedirect", requestRedirect: { path } }] },
      ],
    },
  ],
  grpcRoutes: ["GRPCRoute", { parentRefs, rules: [{ matches: [{ method: { service: "a" } }], backendRefs }] }],
  tlsRoutes: ["TLSRoute", { parentRefs: [{ name: "a" }], hostnames: ["b.example"], rules: [{ backendRefs }] }],
  tlsPolicies: [
    "BackendTLSPolicy",
    {
      targetRefs: [{ group: "", kind: "Service", name: "a" }],
      validation: { hostname: "a.example", caCertificateRefs: [{ group: "", kind: "ConfigMap", name: "a" }] },
    },
  ],
};

const gatewayKinds = gatewayDefinitions().flatMap((definition) => {
  const conditions = [{ type: "Established", status: "True" }];
  return crdResourcesOf({ ...definition, status: { conditions, acceptedNames: definition.spec.names } });
});
const gatewayKind = (name: string) => gatewayKinds.find(({ kind }) => kind === name)!;
const listOf = (...objects: UntypedJson[]) => ({
  list: () => objects,
  get: (key: string) => objects.find((each) => keyOf(each) === key),
});
const gatewayInput = {
  ...Object.fromEntries(
    Object.entries(gatewaySpecs).map(([key, [kind, spec]]) => [
      key,
      listOf(stored(gatewayKind(kind), { metadata, spec })),
    ]),
  ),
  classes: listOf({ metadata: { name: "kubun" }, spec: { controllerName: gatewayControllerName } }),
  namespaces: listOf({ metadata: { name: "default", labels } }),
  services: listOf(service),
  grants: listOf(),
  foreignPolicies: listOf(),
  userOfPort: () => undefined,
  isSharedPort: () => true,
  problemOfData: () => undefined,
} as unknown as GatewayInput;

function schedule(pod: UntypedJson, listers: Partial<Listers> = {}): void {
  const neighbour = testPod("neighbour", { on: "n1", labels });
  const nodes = ["n1", "n2"].map((name) => testNode(name, { labels: { zone: "a" } }));
  const isBound = Boolean(pod.spec.nodeName);
  const { cluster, snapshot, engine } = testState(nodes, isBound ? [neighbour, pod] : [neighbour], { listers });
  const info = cluster.podInfo(isBound ? testPod("next", { labels }) : pod);
  planScheduling(info, snapshot, { seed: 1 });
  engine.decide(info, { seed: 1 });
}

const runningPod = { metadata, spec: { nodeName: "n1", containers: [container] }, status: podStatus };
const validPod = stored(kinds.pods, runningPod);

function enforce(pod: UntypedJson, policy?: UntypedJson): void {
  const planner = new PolicyPlanner("IPv4");
  planner.setPod(podInfoOf(pod, { nodeName: "n1", family: "IPv4" }));
  planner.setPolicy("default", "a", policy);
  planner.takeAll();
}

function readPod(pod: UntypedJson): void {
  schedule(pod);
  enforce(pod);
  problemCatalog.find({ pods: [pod], services: [service] }, { nowMs });
}

const storageClass = () => ({
  metadata: liveMeta(metadata),
  provisioner: "a",
  volumeBindingMode: "WaitForFirstConsumer" as const,
});
const podWith = (spec: object) => testPod("p", { spec });
const claimingPod = podWith({ volumes: [{ name: "v", persistentVolumeClaim: { claimName: "a" } }] });

type Sample = readonly [what: string, ResourceDefinition, valid: object, consume: (object: UntypedJson) => unknown];

const samples: readonly Sample[] = [
  ["pending Pod", kinds.pods, { metadata, spec: pendingPod }, readPod],
  ["running Pod", kinds.pods, runningPod, readPod],
  [
    "Service",
    kinds.services,
    {
      metadata,
      spec: { ...service.spec, type: "LoadBalancer", sessionAffinity: "ClientIP", clusterIPs: ["10.43.0.2"] },
      status: { loadBalancer: { ingress: [{ ip: "192.0.2.1" }] } },
    },
    (object) => {
      planService(object, [], { family: "IPv4", nodeName: "n1", servedAddresses: new Set() });
      problemCatalog.find({ services: [object], pods: [validPod] }, { nowMs });
    },
  ],
  [
    "NetworkPolicy",
    kinds.networkPolicies,
    { metadata, spec: { podSelector: selector, ingress: [{ from: peers, ports }], egress: [{ to: peers, ports }] } },
    (policy) => enforce(validPod, policy),
  ],
  [
    "Ingress",
    kinds.ingresses,
    {
      metadata,
      spec: {
        defaultBackend: backend,
        tls: [{ hosts: ["a.example"], secretName: "a" }],
        rules: [{ host: "a.example", http: { paths: [{ path: "/", pathType: "Prefix", backend }] } }],
      },
    },
    (ingress) => {
      void new RouteTable(planRouting([ingress], undefined).ingresses.routes);
      problemCatalog.find({ ingresses: [ingress], services: [service], secrets: [] }, { nowMs });
    },
  ],
  [
    "PersistentVolumeClaim",
    kinds.persistentVolumeClaims,
    { metadata, spec: { ...claimSpec, storageClassName: "a" } },
    (claim) => {
      schedule(claimingPod, { storage: { ...noStorage, claim: () => claim, storageClass } });
      problemCatalog.find({ persistentVolumeClaims: [claim] }, { nowMs });
    },
  ],
  [
    "CSINode",
    kinds.csiNodes,
    { metadata: { name: "n1" }, spec: { drivers: [{ name: "a", nodeID: "n1", allocatable: { count: 1 } }] } },
    (csiNode) => {
      const storage = {
        ...noStorage,
        claim: () => ({ metadata: namespacedMeta(metadata), spec: { storageClassName: "a" } }),
        storageClass,
        csiDriver: () => ({ metadata: liveMeta(metadata), spec: { preventPodSchedulingIfMissing: true } }),
        csiNode: () => csiNode,
      };
      schedule(claimingPod, { storage });
    },
  ],
  [
    "PodDisruptionBudget",
    kinds.podDisruptionBudgets,
    { metadata, spec: { minAvailable: 1, selector } },
    (budget) => pdbCoversPod(budget, testState([]).cluster.podInfo(validPod)),
  ],
  [
    "ResourceClaim",
    kinds.resourceClaims,
    {
      metadata,
      spec: {
        devices: {
          requests: [
            { name: "a", exactly: deviceRequest },
            { name: "b", firstAvailable: [{ name: "c", ...deviceRequest }] },
          ],
          constraints: [{ requests: ["a"], matchAttribute: "example.com/a" }],
        },
      },
    },
    (claim) => {
      new ResourceClaimCache(() => {}).put(claim);
      const devices = {
        ...noDevices,
        resourceClaim: () => claim,
        deviceClass: () => ({ metadata: liveMeta(metadata), spec: {} }),
      };
      schedule(podWith({ resourceClaims: [{ name: "a", resourceClaimName: "a" }] }), { devices });
    },
  ],
  [
    "Event",
    kinds.events,
    { metadata, type: "Warning", reason: "BackOff", involvedObject: { namespace: "default", uid: "uid-1" } },
    (event) => problemCatalog.find({ events: [event], ingressEvents: [event], pods: [validPod] }, { nowMs }),
  ],
  ...Object.entries(gatewaySpecs).map(([key, [kind, spec]]): Sample => [
    kind,
    gatewayKind(kind),
    { metadata, spec },
    (object) => planRouting([], { ...gatewayInput, [key]: listOf(object) }),
  ]),
];

test.each(samples)("no accepted variant of the %s makes a component throw", (_, resource, valid, consume) => {
  expect(stored(resource, valid)).toBeDefined();
  const failures: string[] = [];
  let accepted = 0;
  for (const [change, variant] of variantsOf(valid, resolveStructType(resource.type))) {
    try {
      const object = stored(resource, variant as object);
      if (object === undefined) continue;
      accepted += 1;
      consume(object);
      new KindTester(resource, object).row(object);
    } catch (error) {
      failures.push(`${change}: ${(error as Error).stack?.split("\n", 2).join("")}`);
    }
  }
  expect(failures).toEqual([]);
  expect(accepted).toBeGreaterThan(0);
});
