import { describe, expect, test } from "bun:test";
import { mergePatch, pod, defaultPodsPath, service, serviceAccount, defaultServicesPath } from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";

const quotas = "/api/v1/namespaces/default/resourcequotas";
const limitRanges = "/api/v1/namespaces/default/limitranges";

/** Creates a quota with the status that the controller would set: nothing is used yet. */
async function limit(api: TestServer, hard: Record<string, string>, spec: object = {}): Promise<void> {
  const used = Object.fromEntries(Object.keys(hard).map((name) => [name, "0"]));
  const quota = { metadata: { name: "q" }, spec: { hard, ...spec } };
  expect((await api.call("POST", quotas, quota)).code).toBe(201);
  expect((await api.call("PATCH", `${quotas}/q/status`, { status: { hard, used } }, mergePatch)).code).toBe(200);
}

const used = async (api: TestServer) => (await api.call("GET", `${quotas}/q`)).body.status.used;
const asking = (requests: object, limits: object = {}) => ({
  containers: [{ name: "main", image: "example/app:1", resources: { requests, limits } }],
});

describe("a ResourceQuota", () => {
  test("counts new objects, and rejects those that exceed it", async () => {
    await using api = await startServer({ admitsPods: true });
    await limit(api, { pods: "2", "requests.cpu": "1" });
    expect((await api.call("POST", defaultPodsPath, pod("a", asking({ cpu: "600m" })))).code).toBe(201);
    expect(await used(api)).toEqual({ pods: "1", "requests.cpu": "600m" });
    const { code, body } = await api.call("POST", defaultPodsPath, pod("b", asking({ cpu: "500m" })));
    expect([code, body.reason, body.message]).toEqual([
      403,
      "Forbidden",
      'pods "b" is forbidden: exceeded quota: q, requested: requests.cpu=500m, used: requests.cpu=600m, limited: requests.cpu=1',
    ]);
    expect((await api.call("POST", defaultPodsPath, pod("b"))).body.message).toBe(
      'pods "b" is forbidden: failed quota: q: must specify requests.cpu for: main',
    );
    expect(await used(api)).toEqual({ pods: "1", "requests.cpu": "600m" });
  });

  test("charges a pod that an update moves into its scope", async () => {
    await using api = await startServer({ admitsPods: true });
    await limit(api, { pods: "1" }, { scopes: ["Terminating"] });
    const deadline = { spec: { activeDeadlineSeconds: 60 } };
    for (const name of ["a", "b"]) await api.call("POST", defaultPodsPath, pod(name));
    expect((await api.call("PATCH", `${defaultPodsPath}/a`, deadline, mergePatch)).code).toBe(200);
    expect((await api.call("PATCH", `${defaultPodsPath}/b`, deadline, mergePatch)).code).toBe(403);
    expect(await used(api)).toEqual({ pods: "1" });
  });

  test("does not count objects that were rejected", async () => {
    await using api = await startServer({ admitsPods: true });
    await limit(api, { pods: "5" });
    await api.call("POST", defaultPodsPath, pod("a"));
    expect((await api.call("POST", defaultPodsPath, pod("a"))).code).toBe(409);
    expect((await api.call("POST", `${defaultPodsPath}?dryRun=All`, pod("b"))).code).toBe(201);
    expect((await api.call("POST", defaultPodsPath, pod("B"))).code).toBe(422);
    expect(await used(api)).toEqual({ pods: "1" });
    await api.call("PATCH", `${quotas}/q/status`, { status: { used: { pods: "5" } } }, mergePatch);
    expect((await api.call("POST", `${defaultPodsPath}?dryRun=All`, pod("b"))).code).toBe(403);
  });

  test("is never exceeded by concurrent requests", async () => {
    await using api = await startServer({ admitsPods: true });
    await limit(api, { pods: "7" });
    const answers = await Promise.all(
      Array.from({ length: 30 }, (_, index) => api.call("POST", defaultPodsPath, pod(`p${index}`))),
    );
    expect(answers.filter(({ code }) => code === 201)).toHaveLength(7);
    expect(answers.filter(({ code }) => code === 403)).toHaveLength(23);
    expect(await used(api)).toEqual({ pods: "7" });
    expect((await api.call("GET", defaultPodsPath)).body.items).toHaveLength(7);
  });

  test("is never exceeded through two servers", async () => {
    await using api = await startServer({ admitsPods: true });
    await limit(api, { pods: "7" });
    await using other = await startServer({ storage: api.storage });
    const answers = await Promise.all(
      Array.from({ length: 30 }, (_, index) =>
        (index % 2 ? api : other).call("POST", defaultPodsPath, pod(`p${index}`)),
      ),
    );
    expect(answers.filter(({ code }) => code === 201)).toHaveLength(7);
    expect(await used(api)).toEqual({ pods: "7" });
  });

  test("counts node ports added by an update", async () => {
    await using api = await startServer({ admitsPods: true });
    await limit(api, { "services.nodeports": "1", "count/services": "3" });
    expect((await api.call("POST", defaultServicesPath, service("a"))).code).toBe(201);
    const toNodePort = { spec: { type: "NodePort" } };
    expect((await api.call("PATCH", `${defaultServicesPath}/a`, toNodePort, mergePatch)).code).toBe(200);
    expect(await used(api)).toEqual({ "count/services": "1", "services.nodeports": "1" });
    const { code, body } = await api.call("POST", defaultServicesPath, service("b", { type: "NodePort" }));
    expect([code, body.message]).toEqual([
      403,
      expect.stringContaining("exceeded quota: q, requested: services.nodeports=1"),
    ]);
  });

  test("with a scope counts only matching pods", async () => {
    await using api = await startServer({ admitsPods: true });
    await limit(api, { pods: "0" }, { scopes: ["BestEffort"] });
    expect((await api.call("POST", defaultPodsPath, pod("a"))).code).toBe(403);
    expect((await api.call("POST", defaultPodsPath, pod("a", asking({ cpu: "1" })))).code).toBe(201);
    expect(await used(api)).toEqual({ pods: "0" });
  });
});

describe("a LimitRange", () => {
  const container = {
    type: "Container",
    max: { cpu: "1" },
    min: { cpu: "50m" },
    default: { cpu: "500m" },
    defaultRequest: { cpu: "100m" },
  };

  test("sets defaults and rejects pods out of range", async () => {
    await using api = await startServer({ admitsPods: true });
    const made = await api.call("POST", limitRanges, { metadata: { name: "l" }, spec: { limits: [container] } });
    expect(made.code).toBe(201);
    const { body } = await api.call("POST", defaultPodsPath, pod("a"));
    expect(body.spec.containers[0].resources).toEqual({ limits: { cpu: "500m" }, requests: { cpu: "100m" } });
    expect(body.metadata.annotations).toEqual({
      "kubernetes.io/limit-ranger":
        "LimitRanger plugin set: cpu request for container main; cpu limit for container main",
    });
    const refused = await api.call("POST", defaultPodsPath, pod("b", asking({ cpu: "10m" }, { cpu: "2" })));
    expect([refused.code, refused.body.message]).toEqual([
      403,
      'pods "b" is forbidden: [minimum cpu usage per Container is 50m, but request is 10m, maximum cpu usage per Container is 1, but limit is 2]',
    ]);
    const elsewhere = "/api/v1/namespaces/kube-system";
    await api.call("POST", `${elsewhere}/serviceaccounts`, serviceAccount);
    expect((await api.call("POST", `${elsewhere}/pods`, pod("c"))).body.spec.containers[0].resources).toEqual({});
  });

  test("sets the requests that a quota needs", async () => {
    await using api = await startServer({ admitsPods: true });
    await api.call("POST", limitRanges, { metadata: { name: "l" }, spec: { limits: [container] } });
    await limit(api, { "limits.cpu": "1" });
    for (const [name, code] of [
      ["a", 201],
      ["b", 201],
      ["c", 403],
    ] as const) {
      expect((await api.call("POST", defaultPodsPath, pod(name))).code).toBe(code);
    }
  });
});
