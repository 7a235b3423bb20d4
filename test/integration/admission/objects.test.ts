/** The built-in plugins for namespaces, nodes, storage and networking. */
import { describe, expect, test } from "bun:test";
import { dnsConfigName, dnsConfigs, kinds } from "#api/index.ts";
import { parseCidr } from "#lib/base/index.ts";
import {
  admitted,
  type PartialObject,
  stubKubunResource,
  mutatedBy,
  withDefaultMetadata,
  runAdmissionPlugin,
  type SeededObject,
  admissionResultOf,
} from "./harness.ts";

const annotated = (key: string, value: string) => ({ metadata: { annotations: { [key]: value } } });
const betaClass = "volume.beta.kubernetes.io/storage-class";

describe("NamespaceLifecycle", () => {
  test.each(["default", "kube-system", "kube-public"])(
    "protects the namespace %s, and nothing else with that name",
    async (name) => {
      const write = { definition: kinds.namespaces, name, old: {} };
      expect(await admissionResultOf("NamespaceLifecycle", write)).toBe(
        `403 namespaces "${name}" is forbidden: this namespace may not be deleted`,
      );
      for (const other of [
        { name: "shop" },
        { definition: kinds.pods },
        { definition: { ...kinds.namespaces, group: "a.io" } },
      ])
        expect(await admissionResultOf("NamespaceLifecycle", { ...write, ...other })).toBe(admitted);
    },
  );
  test("requires the namespace to exist, in the cache or in the store", async () => {
    expect(await admissionResultOf("NamespaceLifecycle", { object: {} })).toBe('404 namespaces "shop" not found');
    for (const setup of [
      { stored: [[kinds.namespaces, "shop"] as const] },
      { context: { findStored: async () => withDefaultMetadata({}) } },
      { definition: kinds.nodes },
    ])
      expect(await admissionResultOf("NamespaceLifecycle", { object: {}, ...setup })).toBe(admitted);
  });
  test.each<PartialObject>([
    { status: { phase: "Terminating" } },
    { metadata: { deletionTimestamp: "2026-01-01T00:00:00Z" } },
  ])("denies new objects in a namespace with %j", async (namespace) => {
    expect(
      await runAdmissionPlugin("NamespaceLifecycle", { object: {}, stored: [[kinds.namespaces, "shop", namespace]] }),
    ).toMatchObject({
      verdict:
        '403 pods "x" is forbidden: unable to create new content in namespace shop because it is being terminated',
      status: {
        details: {
          name: "x",
          causes: [
            {
              reason: "NamespaceTerminating",
              message: "namespace shop is being terminated",
              field: "metadata.namespace",
            },
          ],
        },
      },
    });
  });
});

test("TaintNodesByCondition adds its taint once, and keeps other taints", async () => {
  const taint = { key: "node.kubernetes.io/not-ready", effect: "NoSchedule" };
  const others = [
    { ...taint, key: "a" },
    { ...taint, effect: "NoExecute" },
  ];
  const admit = (object: PartialObject) => mutatedBy("TaintNodesByCondition", { definition: kinds.nodes, object });
  expect(await admit({})).toEqual(withDefaultMetadata({ spec: { taints: [taint] } }));
  for (const taints of [others, [...others, taint]])
    expect(await admit({ spec: { taints } })).toEqual(withDefaultMetadata({ spec: { taints: [...others, taint] } }));
});

test.each([
  ["kubernetes.io/pvc-protection", kinds.persistentVolumeClaims],
  ["kubernetes.io/pv-protection", kinds.persistentVolumes],
  ["kubernetes.io/vac-protection", kinds.volumeAttributesClasses],
])("StorageObjectInUseProtection adds %s once", async (finalizer, definition) => {
  const admit = async (finalizers?: string[]) =>
    (await mutatedBy("StorageObjectInUseProtection", { definition, object: { metadata: { finalizers } } }))!.metadata
      .finalizers;
  expect(await admit()).toEqual([finalizer]);
  expect(await admit(["a"])).toEqual(["a", finalizer]);
  expect(await admit([finalizer])).toEqual([finalizer]);
});

test.each([
  ["DefaultStorageClass", kinds.persistentVolumeClaims, kinds.storageClasses, "storageClassName", betaClass],
  ["DefaultIngressClass", kinds.ingresses, kinds.ingressClasses, "ingressClassName", "kubernetes.io/ingress.class"],
])("%s sets the class only if the object names none", async (plugin, definition, classes, field, annotation) => {
  const stored: SeededObject[] = [
    [classes, "a"],
    [classes, "b", annotated(`${classes.kind.toLowerCase()}.kubernetes.io/is-default-class`, "true")],
  ];
  expect(await mutatedBy(plugin, { definition, stored, object: { spec: {} } })).toEqual(
    withDefaultMetadata({ spec: { [field]: "b" } }),
  );
  expect(await mutatedBy(plugin, { definition, object: { spec: {} } })).toEqual(withDefaultMetadata({ spec: {} }));
  for (const object of [{}, { spec: { [field]: "" } }, { spec: {}, ...annotated(annotation, "") }])
    expect(await mutatedBy(plugin, { definition, stored, object })).toEqual(withDefaultMetadata(object));
});

test.each<[string, string | undefined, PartialObject, string]>([
  ["2", "growing", {}, admitted],
  ["1", "fixed", {}, admitted],
  ["2", "fixed", annotated(betaClass, "growing"), admitted],
  ["2", "fixed", {}, "must support resize"],
  ["2", undefined, {}, "must support resize"],
  ["2", "growing", { status: undefined }, "Only bound persistent volume claims can be expanded"],
])("resizing a PVC from 1 to %s in the class %p, with %j: %s", async (size, storageClassName, changes, why) => {
  const claim = (storage: string) => ({
    spec: { storageClassName, resources: { requests: { storage } } },
    status: { phase: "Bound" },
    ...changes,
  });
  expect(
    await admissionResultOf("PersistentVolumeClaimResize", {
      definition: kinds.persistentVolumeClaims,
      object: claim(size),
      old: claim("1"),
      stored: [
        [kinds.storageClasses, "growing", { allowVolumeExpansion: true }],
        [kinds.storageClasses, "fixed"],
      ],
    }),
  ).toEndWith(why);
});

describe("external IPs", () => {
  const service = (...externalIPs: string[]) => ({ spec: { externalIPs } });
  const write = {
    definition: kinds.services,
    context: { externalIpRanges: [parseCidr("10.0.0.0/8")!, parseCidr("192.0.2.0/24")!] },
  };
  test.each([
    ["DenyServiceExternalIPs", "Use of external IPs is denied"],
    ["ServiceExternalIPRanges", "external IP 8.8.8.8 is not allowed; an administrator can allow"],
  ])("are denied by %s only if they are new", async (plugin, why) => {
    const old = service("1.1.1.1");
    expect(await admissionResultOf(plugin, { ...write, object: {}, old: {} })).toBe(admitted);
    expect(await admissionResultOf(plugin, { ...write, object: {}, old })).toBe(admitted);
    expect(await admissionResultOf(plugin, { ...write, object: old, old })).toBe(admitted);
    expect(await admissionResultOf(plugin, { ...write, object: service("1.1.1.1", "8.8.8.8"), old })).toContain(why);
    expect(await admissionResultOf(plugin, { ...write, object: service("8.8.8.8") })).toContain(why);
  });
  test("are allowed in any configured range, or everywhere without ranges", async () => {
    expect(
      await admissionResultOf("ServiceExternalIPRanges", {
        ...write,
        object: service("192.0.2.1", "left to validation"),
      }),
    ).toBe(admitted);
    expect(
      await admissionResultOf("ServiceExternalIPRanges", { ...write, context: {}, object: service("8.8.8.8") }),
    ).toBe(admitted);
  });
});

test.each([
  ["networking.k8s.io", true, 1],
  ["policy.networking.k8s.io", true, 1],
  ["cilium.io", true, 1],
  ["crd.projectcalico.org", true, 1],
  ["cilium.io", false, 0],
])(
  "a %s policy that selects CoreDNS, with isSubjectToPolicies=%p, causes %d warnings",
  async (group, isSubjectToPolicies, count) => {
    const warningsOf = async (app: string) =>
      (
        await runAdmissionPlugin("DNSPolicyPeers", {
          definition: { ...kinds.networkPolicies, group, kind: "GlobalNetworkPolicy" },
          object: { specs: [{ app }] },
          context: { clusterDns: { domain: "cluster.local", address: "10.43.0.10", isSubjectToPolicies } },
        })
      ).warnings;
    expect(await warningsOf("kube-dns")).toEqual(
      Array(count).fill(expect.stringContaining("at 10.43.0.10; unless another policy")),
    );
    expect(await warningsOf("web")).toEqual([]);
  },
);

test.each([undefined, {}])("a DNSConfig must have the well-known name (old object: %j)", async (old) => {
  const write = { definition: stubKubunResource(dnsConfigs), object: { spec: {} }, old };
  expect(await admissionResultOf("DNSConfigValidation", { ...write, name: dnsConfigName })).toBe(admitted);
  expect(await admissionResultOf("DNSConfigValidation", write)).toStartWith(
    '422 DNSConfig.kubun.dev "x" is invalid: metadata.name: Invalid value: "x": a cluster has one DNSConfig',
  );
});
