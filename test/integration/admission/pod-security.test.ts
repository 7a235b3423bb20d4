import { describe, expect, test } from "bun:test";
import { kinds, onLoopbackAnnotation } from "#api/index.ts";
import {
  admitted,
  type PartialObject,
  runAdmissionPlugin,
  type AdmissionTestSetup,
  type SeededObject,
  type AdmissionTestRequest,
} from "./harness.ts";

const prefix = "pod-security.kubernetes.io/";
const labeled = (levels: Record<string, string>) => ({
  metadata: { labels: Object.fromEntries(Object.entries(levels).map(([key, value]) => [prefix + key, value])) },
});
const inNamespace = (levels: Record<string, string>): SeededObject[] => [[kinds.namespaces, "shop", labeled(levels)]];
const configured = (content: object, version = "v1") => ({
  configuration: {
    document: {
      apiVersion: `pod-security.admission.config.k8s.io/${version}`,
      kind: "PodSecurityConfiguration",
      ...content,
    },
  },
});
const hostPod = { spec: { hostIPC: true, runtimeClassName: "vm" } };
const violation = 'PodSecurity "baseline:latest": host namespaces (hostIPC=true)';
const denied = `403 pods "x" is forbidden: violates ${violation}`;
const silent = { verdict: admitted, warnings: [], audit: {} };
const check = (write: AdmissionTestRequest & AdmissionTestSetup) =>
  runAdmissionPlugin("PodSecurity", { object: hostPod, stored: inNamespace({ enforce: "baseline" }), ...write });
async function outcomeOf(write: AdmissionTestRequest & AdmissionTestSetup) {
  const { verdict, warnings, audit } = await check(write);
  return { verdict, warnings, audit };
}

test.each<[string, object]>([
  ["enforce", { verdict: denied }],
  ["warn", { warnings: [`would violate ${violation}`] }],
  ["audit", { audit: { [`${prefix}audit-violations`]: `would violate ${violation}` } }],
])("the %s level comes from the label, or else from the configuration", async (mode, effect) => {
  const defaults = configured({ defaults: { [mode]: "baseline" } });
  expect(await outcomeOf({ stored: inNamespace({ [mode]: "baseline" }) })).toStrictEqual({ ...silent, ...effect });
  expect(await outcomeOf({ stored: [], ...defaults })).toEqual({ ...silent, ...effect });
  expect(await outcomeOf({ stored: inNamespace({ [mode]: "privileged" }), ...defaults })).toStrictEqual(silent);
});

test.each<[Record<string, string>, string]>([
  [{}, "baseline:v1.30"],
  [{ enforce: "baseline" }, "baseline:v1.30"],
  [{ "enforce-version": "v1.100" }, "baseline:v1.100"],
  [{ "enforce-version": "xv1.1" }, "restricted:latest"],
  [{ enforce: "privileged", "enforce-version": "v1.01" }, "restricted:latest"],
])("with the default baseline:v1.30, the labels %j enforce %s", async (levels, level) => {
  expect(
    (
      await check({
        stored: inNamespace(levels),
        ...configured({ defaults: { enforce: "baseline", "enforce-version": "v1.30" } }, "v1beta1"),
      })
    ).verdict,
  ).toContain(`"${level}"`);
});

test.each(["privileged", "baseline", "restricted"])("kubun's profile never weakens the default %s", async (enforce) => {
  const labels = { [`${prefix}enforce`]: "baseline", "kubun.dev/administrators-only": "true" };
  const write = { definition: kinds.namespaces, object: { metadata: { labels } } };
  const { object } = await check({ ...write, ...configured({ defaults: { enforce } }) });
  expect(object!.metadata.labels).toEqual(enforce === "privileged" ? labels : { [`${prefix}enforce`]: enforce });
});

test("invalid defaults are rejected", async () => {
  await expect(check(configured({ defaults: { warn: "a", "warn-version": "b" } }, "v1alpha1"))).rejects.toThrow(
    'defaults.warn: Invalid value: "a": must be one of privileged, baseline, restricted\ndefaults.warn-version: Invalid value: "b": must be "latest" or "v1.x"',
  );
});

test.each([
  ["namespaces", "shop", "namespace"],
  ["usernames", "jane", "user"],
  ["runtimeClasses", "vm", "runtimeClass"],
])("only the listed %s are exempt", async (field, name, reason) => {
  const exempting = (each: string) => configured({ exemptions: { [field]: [each] } });
  expect(await outcomeOf(exempting(name))).toEqual({ ...silent, audit: { [`${prefix}exempt`]: reason } });
  expect(await outcomeOf({ ...exempting(name), client: undefined })).toEqual(silent);
  expect((await check(exempting("other"))).verdict).toBe(denied);
});

test("a pod update is evaluated only if it changes security-relevant fields", async () => {
  const annotated = (...keys: string[]) => ({
    ...hostPod,
    metadata: { annotations: Object.fromEntries(keys.map((key) => [key, ""])) },
  });
  const keys = ["container.apparmor.security.beta.kubernetes.io/a", "seccomp.security.alpha.kubernetes.io/pod"];
  expect(await outcomeOf({ object: annotated(...keys, "other"), old: annotated(...keys.toReversed()) })).toEqual(
    silent,
  );
  for (const key of keys) expect((await check({ object: annotated(key), old: hostPod })).verdict).toBe(denied);
  expect((await check({ subresource: "ephemeralcontainers", old: hostPod })).verdict).toBe(denied);
});

const template = {
  metadata: { annotations: { "container.apparmor.security.beta.kubernetes.io/a": "unconfined" } },
  spec: {},
};
test.each([
  ["deployments", { spec: { template } }],
  ["cronJobs", { spec: { jobTemplate: { spec: { template } } } }],
  ["podTemplates", { template }],
] as const)("pod templates in %s cause only warnings", async (kind, object) => {
  const write = {
    definition: kinds[kind],
    stored: inNamespace({ enforce: "baseline", warn: "baseline", audit: "baseline" }),
    client: undefined,
  };
  expect(await outcomeOf({ ...write, object })).toEqual({ ...silent, warnings: [expect.stringContaining("AppArmor")] });
  for (const spec of [undefined, {}, { template: {}, jobTemplate: {} }])
    expect(await outcomeOf({ ...write, object: { spec } })).toEqual(silent);
});

describe("a namespace", () => {
  const baseline = { enforce: "baseline" };
  const pods = (count: number) =>
    Array.from({ length: count }, (_, index): SeededObject => [kinds.pods, `p${index}`, hostPod]);
  const relabel = (next: Record<string, string>, old?: Record<string, string>, setup: AdmissionTestSetup = {}) =>
    outcomeOf({
      definition: kinds.namespaces,
      name: "shop",
      object: labeled(next),
      old: old && labeled(old),
      stored: pods(1),
      ...setup,
    });

  test.each([
    [1, "p0"],
    [2, "p0 (and 1 other pod)"],
    [3, "p0 (and 2 other pods)"],
  ])("with a stricter level warns about %d violating pods", async (count, who) => {
    expect(
      (await relabel(baseline, {}, { stored: [...pods(count), [kinds.pods, "good", { spec: {} }]] })).warnings,
    ).toEqual([
      'existing pods in namespace "shop" violate the new PodSecurity enforce level "baseline:latest"',
      `${who}: host namespaces`,
    ]);
  });
  test("is rechecked when its policy version changes, but not if it is new, unchanged, relaxed or empty", async () => {
    expect((await relabel({ ...baseline, "enforce-version": "v1.1" }, baseline)).warnings).toHaveLength(2);
    for (const outcome of [
      relabel(baseline),
      relabel(baseline, baseline),
      relabel(baseline, { enforce: "restricted" }),
      relabel(baseline, {}, { stored: [] }),
    ])
      expect(await outcome).toEqual(silent);
  });
  test("can keep invalid labels, but not add any", async () => {
    const invalid = { warn: "a", audit: "b" };
    expect(await relabel(invalid, invalid)).toEqual(silent);
    for (const old of [undefined, invalid])
      expect((await relabel({ warn: "b" }, old)).verdict).toStartWith(
        `422 Namespace "shop" is invalid: metadata.labels[${prefix}warn]`,
      );
  });
});

const offLoopback = { [onLoopbackAnnotation]: "false" };
test.each<
  ["pods" | "services" | "deployments", PartialObject, Record<string, string> | undefined, object | undefined, string]
>([
  ["pods", { containers: [{ image: "a" }, { image: "localhost:5000/a" }] }, { a: "b" }, { a: "b", ...offLoopback }, ""],
  ["pods", { containers: [{ image: "a" }] }, undefined, undefined, ""],
  ["services", { type: "NodePort" }, undefined, offLoopback, ""],
  ["services", { type: "LoadBalancer" }, offLoopback, offLoopback, ""],
  ["services", { type: "LoadBalancer" }, undefined, offLoopback, ""],
  ["services", { type: "ClusterIP" }, undefined, undefined, ""],
  ["services", {}, { [onLoopbackAnnotation]: "true" }, offLoopback, "allows no port at 127.0.0.1"],
  ["deployments", { type: "NodePort" }, undefined, undefined, ""],
])("a tenant's %s with %j and the annotations %j result in %j", async (kind, spec, annotations, expected, warning) => {
  const write = { definition: kinds[kind], object: { metadata: { annotations }, spec } };
  const { object, warnings } = await check(write);
  expect<unknown>(object!.metadata.annotations).toEqual(expected);
  expect(warnings).toEqual(warning ? [expect.stringContaining(`PodSecurity "baseline:latest" ${warning}`)] : []);
  for (const trusted of [{ stored: [] }, configured({ exemptions: { usernames: ["jane"] } })])
    expect<unknown>((await check({ ...write, ...trusted })).object!.metadata.annotations).toEqual(annotations);
});

test("other subresources, and custom resources named pods, are not checked", async () => {
  expect(await outcomeOf({ subresource: "status" })).toEqual(silent);
  expect(await outcomeOf({ definition: { ...kinds.pods, group: "example.com" } })).toEqual(silent);
});

test.each(["containers", "initContainers"])(
  "a pod that violates the level cannot get a new image in %s",
  async (field) => {
    const running = (image: string) => ({ spec: { ...hostPod.spec, [field]: [{ image }] } });
    expect((await check({ old: running("a"), object: running("b") })).verdict).toBe(denied);
  },
);

test("a workload whose pods will be rejected causes a warning, unless the warn label says otherwise", async () => {
  const write = { definition: kinds.deployments, object: { spec: { template: hostPod } } };
  expect((await check(write)).warnings).toEqual([`would violate ${violation}`]);
  expect(await outcomeOf({ ...write, stored: inNamespace({ enforce: "baseline", warn: "privileged" }) })).toEqual(
    silent,
  );
});

test("a rejected pod is audited", async () => {
  const { audit } = await check({ stored: inNamespace({ enforce: "baseline", audit: "baseline" }) });
  expect(audit).toEqual({ [`${prefix}audit-violations`]: `would violate ${violation}` });
});

test("an exempt namespace needs valid labels, and is warned that they have no effect", async () => {
  const label = (enforce: string) =>
    check({
      definition: kinds.namespaces,
      object: labeled({ enforce }),
      ...configured({ exemptions: { namespaces: ["x"] } }),
    });
  expect((await label("strict")).verdict).toStartWith("422");
  expect((await label("baseline")).warnings).toEqual([expect.stringContaining("is exempt from Pod Security")]);
});

test("a stricter level does not warn about pods of an exempt RuntimeClass", async () => {
  const write = { definition: kinds.namespaces, name: "shop", old: {}, object: labeled({ enforce: "baseline" }) };
  expect(
    await outcomeOf({
      ...write,
      stored: [[kinds.pods, "a", hostPod]],
      ...configured({ exemptions: { runtimeClasses: ["vm"] } }),
    }),
  ).toEqual(silent);
});

test("a pod in a deleted namespace allows finalizer removal, but no new containers", async () => {
  const update = { stored: [], old: hostPod };
  expect((await check({ ...update, subresource: "ephemeralcontainers" })).verdict).toStartWith("404");
  expect((await check(update)).verdict).toBe(admitted);
});
