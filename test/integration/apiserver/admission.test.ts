import { describe, expect, test } from "bun:test";
import { parseCidr } from "#lib/base/index.ts";
import {
  configMap,
  defaultConfigMapsPath,
  deployment,
  defaultDeploymentsPath,
  mergePatch,
  pod,
  defaultPodsPath,
  service,
  defaultServicesPath,
} from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";

const namespaces = "/api/v1/namespaces";
const classes = "/apis/scheduling.k8s.io/v1/priorityclasses";
const storageClasses = "/apis/storage.k8s.io/v1/storageclasses";
const claims = "/api/v1/namespaces/default/persistentvolumeclaims";

const create = async (api: TestServer, path: string, object: object) => {
  const { code, body } = await api.call("POST", path, object);
  expect([code, body.message]).toEqual([201, undefined]);
  return body;
};
const refusal = async (api: TestServer, path: string, object: object) => {
  const { code, body } = await api.call("POST", path, object);
  return `${code} ${body.message}`;
};

describe("priority", () => {
  test("comes from the pod's PriorityClass or the default class, or is zero", async () => {
    await using api = await startServer({ admitsPods: true });
    const spec = async (name: string, of: object = {}) => (await create(api, defaultPodsPath, pod(name, of))).spec;
    expect(await spec("none")).toMatchObject({ priority: 0, preemptionPolicy: "PreemptLowerPriority" });
    await create(api, classes, { metadata: { name: "high" }, value: 1000, preemptionPolicy: "Never" });
    await create(api, classes, { metadata: { name: "usual" }, value: 5, globalDefault: true });
    expect(await spec("high", { priorityClassName: "high" })).toMatchObject({
      priority: 1000,
      preemptionPolicy: "Never",
    });
    expect(await spec("usual")).toMatchObject({ priority: 5, priorityClassName: "usual" });
    expect(await spec("system", { priorityClassName: "system-node-critical" })).toMatchObject({
      priority: 2_000_001_000,
    });
    expect(await refusal(api, classes, { metadata: { name: "other" }, value: 6, globalDefault: true })).toBe(
      '403 priorityclasses.scheduling.k8s.io "other" is forbidden: PriorityClass usual is already marked as default. Only one default can exist',
    );
  });

  test.each([
    [{ priorityClassName: "gone" }, "no PriorityClass with name gone was found"],
    [
      { priority: 7 },
      "the integer value of priority (7) must not be provided in pod spec; priority admission controller computed 0 from the given PriorityClass name",
    ],
    [
      { preemptionPolicy: "Never" },
      "the string value of PreemptionPolicy (Never) must not be provided in pod spec; priority admission controller computed PreemptLowerPriority from the given PriorityClass name",
    ],
  ])("%p is rejected", async (spec, why) => {
    await using api = await startServer({ admitsPods: true });
    expect(await refusal(api, defaultPodsPath, pod("p", spec))).toBe(`403 pods "p" is forbidden: ${why}`);
  });

  test("built-in classes exist", async () => {
    await using api = await startServer({ admitsPods: true });
    const { body } = await api.call("GET", classes);
    expect(
      body.items.map(({ metadata, value }: { metadata: { name: string }; value: number }) => [metadata.name, value]),
    ).toEqual([
      ["system-cluster-critical", 2_000_000_000],
      ["system-node-critical", 2_000_001_000],
    ]);
  });
});

describe("pod security", () => {
  const label = (labels: Record<string, string>) => ({
    metadata: {
      labels: Object.fromEntries(
        Object.entries(labels).map(([key, value]) => [`pod-security.kubernetes.io/${key}`, value]),
      ),
    },
  });
  const privileged = { containers: [{ name: "c", image: "i", securityContext: { privileged: true } }] };

  test("enforces the namespace's enforce level", async () => {
    await using api = await startServer({ admitsPods: true });
    await api.call("PATCH", `${namespaces}/default`, label({ enforce: "baseline" }), mergePatch);
    expect(await refusal(api, defaultPodsPath, pod("p", privileged))).toBe(
      '403 pods "p" is forbidden: violates PodSecurity "baseline:latest": privileged (container "c" must not set securityContext.privileged=true)',
    );
    await create(api, defaultPodsPath, pod("ordinary"));
    await create(api, defaultDeploymentsPath, deployment("makes-its-own-pods"));
  });

  test("warns at the warn level, including for pod templates", async () => {
    await using api = await startServer({ admitsPods: true });
    await api.call(
      "PATCH",
      `${namespaces}/default`,
      label({ warn: "restricted", "warn-version": "v1.36" }),
      mergePatch,
    );
    for (const [path, object] of [
      [defaultPodsPath, pod("p")],
      [defaultDeploymentsPath, deployment("d")],
    ] as const) {
      const { code, headers } = await api.call("POST", path, object);
      expect([code, headers.get("warning")]).toEqual([
        201,
        expect.stringContaining('would violate PodSecurity \\"restricted:v1.36\\": allowPrivilegeEscalation != false'),
      ]);
    }
  });

  test("warns of existing violations when a namespace becomes stricter", async () => {
    await using api = await startServer({ admitsPods: true });
    for (const name of ["a", "b"]) await create(api, defaultPodsPath, pod(name, privileged));
    const { code, headers } = await api.call(
      "PATCH",
      `${namespaces}/default`,
      label({ enforce: "baseline" }),
      mergePatch,
    );
    expect([code, headers.get("warning")]).toEqual([
      200,
      '299 - "existing pods in namespace \\"default\\" violate the new PodSecurity enforce level \\"baseline:latest\\"", 299 - "a (and 1 other pod): privileged"',
    ]);
    expect(
      (await api.call("PATCH", `${defaultPodsPath}/a`, { metadata: { labels: { x: "y" } } }, mergePatch)).code,
    ).toBe(200);
  });

  test("rejects invalid labels", async () => {
    await using api = await startServer({ admitsPods: true });
    const { code, body } = await api.call("PATCH", `${namespaces}/default`, label({ enforce: "strict" }), mergePatch);
    expect([code, body.message]).toEqual([
      422,
      'Namespace "default" is invalid: metadata.labels[pod-security.kubernetes.io/enforce]: Invalid value: "strict": must be one of privileged, baseline, restricted',
    ]);
  });
});

describe("a RuntimeClass", () => {
  const path = "/apis/node.k8s.io/v1/runtimeclasses";
  const sandboxed = {
    metadata: { name: "sandboxed" },
    handler: "h",
    overhead: { podFixed: { cpu: "100m" } },
    scheduling: { nodeSelector: { sandbox: "yes" }, tolerations: [{ key: "sandbox", operator: "Exists" }] },
  };

  test("sets overhead, node selector and tolerations", async () => {
    await using api = await startServer({ admitsPods: true });
    await create(api, path, sandboxed);
    const { spec } = await create(api, defaultPodsPath, pod("p", { runtimeClassName: "sandboxed" }));
    expect(spec).toMatchObject({ overhead: { cpu: "100m" }, nodeSelector: { sandbox: "yes" } });
    expect(spec.tolerations).toContainEqual({ key: "sandbox", operator: "Exists" });
    expect(
      await refusal(api, defaultPodsPath, pod("q", { runtimeClassName: "sandboxed", overhead: { cpu: "1" } })),
    ).toBe(`403 pods "q" is forbidden: pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead`);
    expect(
      await refusal(api, defaultPodsPath, pod("q", { runtimeClassName: "sandboxed", nodeSelector: { sandbox: "no" } })),
    ).toBe(
      '403 pods "q" is forbidden: conflict: runtimeClass.scheduling.nodeSelector[sandbox] = yes; pod.spec.nodeSelector[sandbox] = no',
    );
  });

  test("must exist", async () => {
    await using api = await startServer({ admitsPods: true });
    expect(await refusal(api, defaultPodsPath, pod("p", { runtimeClassName: "gone" }))).toBe(
      '403 pods "p" is forbidden: pod rejected: RuntimeClass "gone" not found',
    );
    expect(await refusal(api, defaultPodsPath, pod("p", { overhead: { cpu: "1" } }))).toBe(
      '403 pods "p" is forbidden: pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead',
    );
  });
});

describe("plugins that are off by default", () => {
  const rbac = "/apis/rbac.authorization.k8s.io/v1";
  const jane = { user: { username: "jane", groups: [] } };

  test("DenyServiceExternalIPs denies external IPs", async () => {
    const object = service("s", { externalIPs: ["192.0.2.1"] });
    await using plain = await startServer();
    await create(plain, defaultServicesPath, object);
    await using api = await startServer({ admission: { enable: ["DenyServiceExternalIPs"], disable: [] } });
    expect(await refusal(api, defaultServicesPath, object)).toBe(
      '403 services "s" is forbidden: Use of external IPs is denied by admission control.',
    );
    await create(api, defaultServicesPath, service("s"));
    const patched = await api.call(
      "PATCH",
      `${defaultServicesPath}/s`,
      { spec: { externalIPs: ["192.0.2.1"] } },
      mergePatch,
    );
    expect(patched.code).toBe(403);
  });

  test("ServiceExternalIPRanges restricts external IPs to the configured ranges", async () => {
    await using api = await startServer({
      externalIpRanges: [parseCidr("192.0.2.0/24")!, parseCidr("2001:db8::/32")!],
    });
    await create(api, defaultServicesPath, service("in", { externalIPs: ["192.0.2.1", "2001:db8::1"] }));
    expect(await refusal(api, defaultServicesPath, service("out", { externalIPs: ["192.0.2.1", "10.0.0.1"] }))).toBe(
      '403 services "out" is forbidden: external IP 10.0.0.1 is not allowed; an administrator can allow ranges with the ' +
        "flag --external-ips of all servers",
    );
  });

  test("IngressHosts restricts the hosts that an Ingress can use", async () => {
    await using api = await startServer();
    const networking = "/apis/networking.k8s.io/v1";
    await create(api, `${networking}/ingressclasses`, {
      metadata: { name: "own" },
      spec: { controller: "kubun.dev/ingress" },
    });
    const defaultBackend = { service: { name: "web", port: { number: 80 } } };
    const specOf = (host: string, ingressClassName = "own") => ({
      ingressClassName,
      defaultBackend,
      rules: [{ host }],
    });
    const older = `${networking}/namespaces/default/ingresses`;
    await create(api, older, { metadata: { name: "a" }, spec: specOf("own.test") });
    await create(api, `${networking}/namespaces/kube-public/ingresses`, {
      metadata: { name: "b" },
      spec: specOf("shop.test"),
    });
    const update = async (spec: object) =>
      (await api.call("PUT", `${older}/a`, { metadata: { name: "a" }, spec })).body.message;
    const taken =
      'ingresses.networking.k8s.io "a" is forbidden: the host shop.test belongs to the namespace kube-public';
    expect(await update(specOf("free.test"))).toBeUndefined();
    expect(await update(specOf("shop.test"))).toBe(taken);
    expect(await update(specOf("shop.test", "other"))).toBeUndefined();
    expect(await update(specOf("shop.test"))).toBe(taken);
  });

  test("OwnerReferencesPermissionEnforcement requires permission to change owner references", async () => {
    await using api = await startServer({
      admission: { enable: ["OwnerReferencesPermissionEnforcement"], disable: [] },
    });
    const rules = [
      { apiGroups: ["", "apps"], resources: ["configmaps", "deployments"], verbs: ["create", "get", "patch"] },
    ];
    await create(api, `${rbac}/clusterroles`, { metadata: { name: "r" }, rules });
    const roleRef = { kind: "ClusterRole", name: "r" };
    await create(api, `${rbac}/clusterrolebindings`, {
      metadata: { name: "b" },
      roleRef,
      subjects: [{ kind: "User", name: "jane" }],
    });
    const owner = await create(api, defaultDeploymentsPath, deployment("owner"));
    const reference = { apiVersion: "apps/v1", kind: "Deployment", name: "owner", uid: owner.metadata.uid };
    const made = (name: string, more: object = {}) =>
      api.call("POST", defaultConfigMapsPath, configMap(name, { ownerReferences: [{ ...reference, ...more }] }), jane);
    expect((await made("owned")).code).toBe(201);
    expect((await made("blocking", { blockOwnerDeletion: true })).body.message).toContain(
      "cannot set blockOwnerDeletion if an ownerReference refers to a resource you can't set finalizers on",
    );
    const patch = { metadata: { ownerReferences: [] } };
    const { code, body } = await api.call("PATCH", `${defaultConfigMapsPath}/owned`, patch, { ...jane, ...mergePatch });
    expect([code, body.message]).toEqual([
      403,
      expect.stringContaining("cannot set an ownerRef on a resource you can't delete"),
    ]);
    expect((await api.call("PATCH", `${defaultConfigMapsPath}/owned`, patch, mergePatch)).code).toBe(200);
  });

  test("other plugins can be disabled, and unknown names are an error", async () => {
    await using api = await startServer({ admission: { enable: [], disable: ["Priority"] }, admitsPods: true });
    expect((await create(api, defaultPodsPath, pod("p"))).spec.priority).toBeUndefined();
    for (const [enable, disable, message] of [
      [[], ["Nonsense"], "there is no admission plugin Nonsense; known are NamespaceLifecycle"],
      [[], ["RBACEscalation"], "the admission plugin RBACEscalation cannot be disabled"],
      [["ResourceQuota"], ["ResourceQuota"], "the admission plugin ResourceQuota cannot be disabled"],
      [["Priority"], ["Priority"], "the admission plugin Priority is both enabled and disabled"],
    ] as const) {
      await expect(startServer({ admission: { enable, disable } })).rejects.toThrow(message);
    }
  });
});

describe("default classes", () => {
  const isDefault = { annotations: { "storageclass.kubernetes.io/is-default-class": "true" } };
  const claim = (name: string, spec: object = {}) => ({
    metadata: { name },
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } }, ...spec },
  });

  test("a PVC without a class gets the default StorageClass", async () => {
    await using api = await startServer({ admitsPods: true });
    const className = async (name: string, spec: object = {}) =>
      (await create(api, claims, claim(name, spec))).spec.storageClassName;
    expect(await className("as-it-comes")).toBe("local");
    const merge = { headers: { "content-type": "application/merge-patch+json" } };
    await api.call("PATCH", `${storageClasses}/local`, { metadata: { annotations: null } }, merge);
    expect(await className("before")).toBeUndefined();
    await create(api, storageClasses, { metadata: { name: "usual", ...isDefault }, provisioner: "p" });
    expect(await className("after")).toBe("usual");
    expect(await className("none", { storageClassName: "" })).toBe("");
    expect(await className("own", { storageClassName: "mine" })).toBe("mine");
  });

  test("an Ingress without a class gets the default IngressClass", async () => {
    await using api = await startServer({ admitsPods: true });
    const networking = "/apis/networking.k8s.io/v1";
    const ingress = {
      metadata: { name: "i" },
      spec: { defaultBackend: { service: { name: "s", port: { number: 80 } } } },
    };
    const annotations = { "ingressclass.kubernetes.io/is-default-class": "true" };
    await create(api, `${networking}/ingressclasses`, {
      metadata: { name: "usual", annotations },
      spec: { controller: "x.y/z" },
    });
    const made = await create(api, `${networking}/namespaces/default/ingresses`, ingress);
    expect(made.spec.ingressClassName).toBe("usual");
  });

  test("a PVC can be expanded only if its StorageClass sets allowVolumeExpansion", async () => {
    await using api = await startServer({ admitsPods: true });
    await create(api, storageClasses, { metadata: { name: "rigid" }, provisioner: "p" });
    await create(api, storageClasses, { metadata: { name: "elastic" }, provisioner: "p", allowVolumeExpansion: true });
    const grow = async (name: string) => {
      const spec = { storageClassName: name, volumeName: "v" };
      await create(api, claims, claim(name, spec));
      await api.call("PATCH", `${claims}/${name}/status`, { status: { phase: "Bound" } }, mergePatch);
      const more = { spec: { resources: { requests: { storage: "2Gi" } } } };
      return (await api.call("PATCH", `${claims}/${name}`, more, mergePatch)).code;
    };
    expect([await grow("rigid"), await grow("elastic")]).toEqual([403, 200]);
  });
});

describe("nodes", () => {
  const nodes = "/api/v1/nodes";
  const notReady = { key: "node.kubernetes.io/not-ready", effect: "NoSchedule" };

  test("a new Node gets exactly one not-ready taint", async () => {
    await using api = await startServer({ admitsPods: true });
    const other = { key: "dedicated", effect: "NoSchedule" };
    expect((await create(api, nodes, { metadata: { name: "a" } })).spec.taints).toEqual([notReady]);
    const tainted = { metadata: { name: "b" }, spec: { taints: [notReady, other] } };
    expect((await create(api, nodes, tainted)).spec.taints).toEqual([notReady, other]);
  });

  test("a pod gets the zone and region of its node when it is bound or created there", async () => {
    await using api = await startServer({ admitsPods: true });
    const topology = { "topology.kubernetes.io/zone": "z", "topology.kubernetes.io/region": "r" };
    await create(api, nodes, { metadata: { name: "a", labels: { ...topology, other: "x" } } });
    const labels = { app: "web", "topology.kubernetes.io/zone": "elsewhere" };
    const placed = await create(api, defaultPodsPath, pod("placed", { nodeName: "a" }, { labels }));
    expect(placed.metadata.labels).toEqual({ app: "web", ...topology });
    await create(api, defaultPodsPath, pod("bound", {}, { labels }));
    await create(api, `${defaultPodsPath}/bound/binding`, {
      metadata: { name: "bound" },
      target: { kind: "Node", name: "a" },
    });
    expect((await api.call("GET", `${defaultPodsPath}/bound`)).body.metadata.labels).toEqual({
      app: "web",
      ...topology,
    });
    const unknown = await create(api, defaultPodsPath, pod("unknown", { nodeName: "gone" }, { labels }));
    expect(unknown.metadata.labels).toEqual(labels);
    expect((await create(api, defaultPodsPath, pod("unplaced"))).metadata.labels).toBeUndefined();
  });
});
