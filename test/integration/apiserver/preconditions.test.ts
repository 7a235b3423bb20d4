/** Tests preconditions. A write with a UID or resourceVersion must apply to exactly that object, or fail. */
import { describe, expect, test } from "bun:test";
import { controlSamples } from "../../conformance/kinds/samples/control.ts";
import { withTypeMetaDefaults } from "../../conformance/kinds/samples/sample.ts";
import { createFaultyStorage } from "./faulty-storage.ts";
import {
  configMap,
  defaultConfigMapsPath,
  deployment,
  defaultDeploymentsPath,
  mergePatch,
  pod,
  defaultPodsPath,
  serviceAccount,
} from "./fixtures.ts";
import { startServer, type TestResponse, type TestServer } from "./harness.ts";

const pdbs = "/apis/policy/v1/namespaces/default/poddisruptionbudgets";
const accounts = "/api/v1/namespaces/default/serviceaccounts";

interface Setup {
  readonly phase?: string;
  readonly ready?: boolean;
  /** The budget's `status`. By default it allows one eviction. */
  readonly budget?: object;
  readonly policy?: string;
}

interface Evicted {
  readonly answer: TestResponse;
  /** Evictions that the budget still allows, and the pods that it counts as evicted. */
  readonly budget: readonly [number, readonly string[]];
  readonly pod: "untouched" | "evicted" | "gone";
}

async function startWithPod(setup: Setup, overrides: Parameters<typeof startServer>[0] = {}): Promise<TestServer> {
  const api = await startServer(overrides);
  await api.call("POST", accounts, serviceAccount);
  await api.call(
    "POST",
    defaultPodsPath,
    pod("a", { nodeName: "n1" }, { labels: { app: "x" }, finalizers: ["example.com/kept"] }),
  );
  await setStatus(api, setup);
  const unhealthyPodEvictionPolicy = setup.policy;
  const spec = { minAvailable: 1, selector: { matchLabels: { app: "x" } }, unhealthyPodEvictionPolicy };
  await api.call("POST", pdbs, { metadata: { name: "b" }, spec });
  const counts = {
    observedGeneration: 1,
    disruptionsAllowed: 1,
    currentHealthy: 1,
    desiredHealthy: 2,
    expectedPods: 1,
  };
  await api.call("PATCH", `${pdbs}/b/status`, { status: { ...counts, ...setup.budget } }, mergePatch);
  return api;
}

function setStatus(api: TestServer, { phase = "Running", ready = true }: Setup): Promise<TestResponse> {
  const conditions = [{ type: "Ready", status: ready ? "True" : "False" }];
  return api.call("PATCH", `${defaultPodsPath}/a/status`, { status: { phase, conditions } }, mergePatch);
}

async function evict(api: TestServer, deleteOptions?: object, query = ""): Promise<Evicted> {
  const eviction = { metadata: { name: "a" }, ...(deleteOptions ? { deleteOptions } : {}) };
  const answer = await api.call("POST", `${defaultPodsPath}/a/eviction${query}`, eviction);
  const { status } = (await api.call("GET", `${pdbs}/b`)).body;
  const { code, body } = await api.call("GET", `${defaultPodsPath}/a`);
  const isMarked = body.status?.conditions?.some((each: { type: string }) => each.type === "DisruptionTarget");
  expect(code === 404 || isMarked === (body.metadata.deletionTimestamp !== undefined)).toBe(true);
  return {
    answer,
    budget: [status.disruptionsAllowed, Object.keys(status.disruptedPods ?? {})],
    pod: code === 404 ? "gone" : isMarked ? "evicted" : "untouched",
  };
}

const certificate = controlSamples[0]!;

const metadataOf = async (api: TestServer, path = `${defaultPodsPath}/a`) =>
  (await api.call("GET", path)).body.metadata;

describe("an eviction", () => {
  const named = {
    "without preconditions": () => ({}),
    "with the uid": ({ uid }: { uid: string }) => ({ preconditions: { uid } }),
    "with the resourceVersion": ({ resourceVersion }: { resourceVersion: string }) => ({
      preconditions: { resourceVersion },
    }),
    "with both": ({ uid, resourceVersion }: { uid: string; resourceVersion: string }) => ({
      preconditions: { uid, resourceVersion },
    }),
  };

  test.each(Object.entries(named))("%s succeeds and decrements the disruption budget once", async (_, options) => {
    await using api = await startWithPod({});
    const { answer, ...after } = await evict(api, options(await metadataOf(api)));
    expect(answer.code).toBe(201);
    expect(after).toEqual({ budget: [0, ["a"]], pod: "evicted" });
    const { conditions } = (await api.call("GET", `${pdbs}/b`)).body.status;
    expect(conditions).toEqual([expect.objectContaining({ type: "DisruptionAllowed", status: "False" })]);
    // The pod is being deleted: a second eviction needs no budget.
    expect(await evict(api, options(await metadataOf(api)))).toMatchObject({ answer: { code: 201 }, ...after });
  });

  test.each(Object.entries(named))("%s that is a dry run changes nothing", async (_, options) => {
    await using api = await startWithPod({});
    const metadata = await metadataOf(api);
    const untouched = { answer: { code: 201 }, budget: [1, []], pod: "untouched" };
    expect(await evict(api, { ...options(metadata), dryRun: ["All"] })).toMatchObject(untouched);
    expect(await evict(api, options(metadata), "?dryRun=All")).toMatchObject(untouched);
    expect(await metadataOf(api)).toEqual(metadata);
  });

  test.each([
    ["a stale resourceVersion", 409, { preconditions: { resourceVersion: "1" } }],
    ["the uid of another pod", 409, { preconditions: { uid: "other" } }],
    ["an unknown propagation policy", 422, { propagationPolicy: "Sideways" }],
  ])("with %s fails and leaves the disruption budget unchanged", async (_, code, options) => {
    await using api = await startWithPod({});
    for (const each of [options, { ...options, dryRun: ["All"] }]) {
      expect(await evict(api, each)).toMatchObject({ answer: { code }, budget: [1, []], pod: "untouched" });
    }
  });

  test.each([
    ["pending", { phase: "Pending", ready: false }, "evicted"],
    ["succeeded", { phase: "Succeeded", ready: false }, "evicted"],
    ["failed", { phase: "Failed", ready: false }, "evicted"],
    ["unready, with AlwaysAllow", { ready: false, policy: "AlwaysAllow" }, "evicted"],
    ["unready, and enough others are healthy", { ready: false, budget: { currentHealthy: 2 } }, "evicted"],
    ["unready, and too few others are healthy", { ready: false }, "untouched"],
    ["ready, with AlwaysAllow", { policy: "AlwaysAllow" }, "untouched"],
  ] as const)("follows the unhealthy pod eviction policy for a pod that is %s", async (_, setup: Setup, after) => {
    await using api = await startWithPod({ ...setup, budget: { disruptionsAllowed: 0, ...setup.budget } });
    const { resourceVersion } = await metadataOf(api);
    for (const options of [{ dryRun: ["All"] }, { preconditions: { resourceVersion } }]) {
      const code = after === "evicted" ? 201 : 429;
      const expected = options.dryRun ? "untouched" : after;
      expect(await evict(api, options)).toMatchObject({ answer: { code }, budget: [0, []], pod: expected });
    }
  });

  /** Changes the pod between the eviction's read and its transaction. */
  async function startWithRace(setup: Setup, meanwhile: (api: TestServer) => Promise<unknown>): Promise<TestServer> {
    const { storage, faults } = createFaultyStorage();
    const api = await startWithPod(setup, { storage });
    const txn = storage.txn.bind(storage);
    faults.txn = async (request) => {
      if (request.compare[0]?.key === "/registry/pods/default/a") {
        delete faults.txn;
        await meanwhile(api);
      }
      return txn(request);
    };
    return api;
  }

  test("of an unready pod that concurrently becomes ready is checked against the PDB", async () => {
    const setup = { ready: false, policy: "AlwaysAllow" };
    await using api = await startWithRace(setup, (server) => setStatus(server, { ready: true }));
    expect(await evict(api)).toMatchObject({ answer: { code: 201 }, budget: [0, ["a"]], pod: "evicted" });
    await using full = await startWithRace({ ...setup, budget: { disruptionsAllowed: 0 } }, (server) =>
      setStatus(server, { ready: true }),
    );
    expect(await evict(full)).toMatchObject({ answer: { code: 429 }, budget: [0, []], pod: "untouched" });
  });

  test("is retried after a concurrent pod update, unless it has a resourceVersion precondition", async () => {
    const label = (api: TestServer) =>
      api.call("PATCH", `${defaultPodsPath}/a`, { metadata: { labels: { y: "1" } } }, mergePatch);
    await using api = await startWithRace({}, label);
    expect(await evict(api)).toMatchObject({ answer: { code: 201 }, budget: [0, ["a"]], pod: "evicted" });
    await using strict = await startWithRace({}, label);
    const { resourceVersion } = await metadataOf(strict);
    const after = await evict(strict, { preconditions: { resourceVersion } });
    expect(after).toMatchObject({ answer: { code: 409 }, budget: [1, []], pod: "untouched" });
  });
});

describe("a binding", () => {
  async function bind(metadata: object): Promise<readonly [number, TestResponse["body"]]> {
    await using api = await startServer({ admitsPods: true });
    const { body: old } = await api.call("POST", defaultPodsPath, pod("a", {}, { labels: { app: "x", zone: "old" } }));
    await api.call("PATCH", `${defaultPodsPath}/a`, { metadata: { annotations: { kept: "1" } } }, mergePatch);
    const now = await metadataOf(api);
    const own = Object.fromEntries(
      Object.entries(metadata).map(([key, of]) => [key, of?.({ old: old.metadata, now })]),
    );
    const binding = { metadata: { name: "a", ...own }, target: { kind: "Node", name: "n1" } };
    const { code } = await api.call("POST", `${defaultPodsPath}/a/binding`, binding);
    const bound = (await api.call("GET", `${defaultPodsPath}/a`)).body;
    expect(bound.spec.nodeName).toBe(code === 201 ? "n1" : undefined);
    return [code, bound];
  }
  type Known = { readonly old: { resourceVersion: string }; readonly now: { resourceVersion: string; uid: string } };

  test("takes uid and resourceVersion as preconditions", async () => {
    const uid = ({ now }: Known) => now.uid;
    const resourceVersion = ({ now }: Known) => now.resourceVersion;
    const stale = ({ old }: Known) => old.resourceVersion;
    expect((await bind({ uid, resourceVersion }))[0]).toBe(201);
    expect((await bind({ uid, resourceVersion: stale }))[0]).toBe(409);
    expect((await bind({ resourceVersion: stale }))[0]).toBe(409);
    expect((await bind({ uid: () => "other" }))[0]).toBe(409);
  });

  test("copies its labels and annotations to the pod", async () => {
    const [code, { metadata }] = await bind({ labels: () => ({ zone: "z1" }), annotations: () => ({ node: "n1" }) });
    expect(code).toBe(201);
    expect(metadata).toMatchObject({ labels: { app: "x", zone: "z1" }, annotations: { kept: "1", node: "n1" } });
  });
});

describe("a stale resourceVersion or a wrong uid causes a conflict, and current values do not, for", () => {
  const certificates = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
  type Precondition = { readonly uid?: string; readonly resourceVersion?: string };
  type Write = (api: TestServer, precondition: Precondition) => Promise<TestResponse>;
  const put =
    (path: string, subresource = "", extra: object = {}): Write =>
    async (api, precondition) => {
      const { body } = await api.call("GET", path);
      const { uid: _, resourceVersion: _r, ...metadata } = body.metadata;
      const object = { ...body, ...extra, metadata: { ...metadata, ...precondition } };
      return api.call("PUT", `${path}${subresource}`, object);
    };
  const items =
    (item: (precondition: Precondition) => object): Write =>
    async (api, precondition) => {
      const answer = await api.call("POST", "/apis/kubun.dev/v1alpha1/batch", { items: [item(precondition)] });
      return { ...answer, code: answer.body.items[0].code };
    };
  const writes: readonly [string, string, Write][] = [
    ["PUT", `${defaultConfigMapsPath}/a`, put(`${defaultConfigMapsPath}/a`)],
    [
      "PUT of a status",
      `${defaultDeploymentsPath}/a`,
      put(`${defaultDeploymentsPath}/a`, "/status", { status: { replicas: 1 } }),
    ],
    [
      "PUT of a scale",
      `${defaultDeploymentsPath}/a`,
      (api, metadata) =>
        api.call("PUT", `${defaultDeploymentsPath}/a/scale`, {
          metadata: { name: "a", ...metadata },
          spec: { replicas: 3 },
        }),
    ],
    [
      "PATCH of a scale",
      `${defaultDeploymentsPath}/a`,
      (api, metadata) =>
        api.call("PATCH", `${defaultDeploymentsPath}/a/scale`, { metadata, spec: { replicas: 3 } }, mergePatch),
    ],
    ["finalize", "/api/v1/namespaces/other", put("/api/v1/namespaces/other", "/finalize")],
    ["approval", `${certificates}/sample`, put(`${certificates}/sample`, "/approval")],
    [
      "DELETE",
      `${defaultConfigMapsPath}/a`,
      (api, preconditions) => api.call("DELETE", `${defaultConfigMapsPath}/a`, { preconditions }),
    ],
    [
      "DELETE of a collection",
      `${defaultConfigMapsPath}/a`,
      (api, preconditions) =>
        api.call("DELETE", `${defaultConfigMapsPath}?fieldSelector=metadata.name=a`, { preconditions }),
    ],
    [
      "DELETE in a batch",
      `${defaultConfigMapsPath}/a`,
      items((preconditions) => ({
        method: "DELETE",
        path: `${defaultConfigMapsPath}/a`,
        body: { preconditions },
      })),
    ],
    [
      "PUT in a batch",
      `${defaultConfigMapsPath}/a`,
      items((metadata) => ({
        method: "PUT",
        path: `${defaultConfigMapsPath}/a`,
        body: { ...configMap("a"), metadata: { name: "a", ...metadata } },
      })),
    ],
  ];

  test.each(writes)("%s", async (_, path, write) => {
    await using api = await startServer();
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    await api.call("POST", defaultDeploymentsPath, deployment("a"));
    await api.call("POST", "/api/v1/namespaces", { metadata: { name: "other" } });
    await api.call("POST", certificates, withTypeMetaDefaults(certificate.resource, certificate.valid));
    const { uid, resourceVersion: stale } = await metadataOf(api, path);
    expect(uid).toBeString();
    await api.call("PATCH", path, { metadata: { labels: { y: "1" } } }, mergePatch);
    const before = await metadataOf(api, path);
    for (const precondition of [{ resourceVersion: stale }, { uid: "other" }, { uid, resourceVersion: stale }]) {
      expect((await write(api, precondition)).code).toBe(409);
    }
    expect(await metadataOf(api, path)).toEqual(before);
    const { resourceVersion } = before;
    for (const precondition of [{ uid, resourceVersion }]) expect((await write(api, precondition)).code).toBe(200);
  });

  test("TokenRequests, which check only the uid", async () => {
    await using api = await startServer();
    const { body } = await api.call("POST", accounts, serviceAccount);
    const ask = async (uid: string) =>
      (await api.call("POST", `${accounts}/default/token`, { metadata: { uid } })).code;
    expect([await ask(body.metadata.uid), await ask("other")]).toEqual([201, 409]);
  });
});

test("a Lease update requires a resourceVersion, but a patch does not", async () => {
  await using api = await startServer();
  const leases = "/apis/coordination.k8s.io/v1/namespaces/default/leases";
  const lease = { metadata: { name: "a" }, spec: { holderIdentity: "me" } };
  const { body } = await api.call("POST", leases, lease);
  const { code, body: refusal } = await api.call("PUT", `${leases}/a`, lease);
  expect([code, refusal.details.causes[0].field]).toEqual([422, "metadata.resourceVersion"]);
  expect((await api.call("PUT", `${leases}/a`, body)).code).toBe(200);
  expect((await api.call("PATCH", `${leases}/a`, { spec: { holderIdentity: "you" } }, mergePatch)).code).toBe(200);
});
