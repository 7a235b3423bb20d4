/** Tests flow control, timeouts and server shutdown from a client's perspective. */
import { describe, expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { createMemoryStorage, type MemoryStorage } from "#store/mvcc/index.ts";
import type { UserInfo } from "#apiserver/index.ts";
import type { World } from "#lib/base/index.ts";
import { configMap, defaultConfigMapsPath, mergePatch } from "./fixtures.ts";
import { startServer, type TestResponse, type TestServer } from "./harness.ts";

const editor = (username: string): UserInfo => ({ username, groups: ["editors", "system:authenticated"] });

/** Returns a store whose writes block while the gate is shut. */
function gated(world: World): { readonly storage: MemoryStorage; shut(): void; open(): void } {
  const inner = createMemoryStorage(world);
  let gate: PromiseWithResolvers<void> | undefined;
  const storage = new Proxy(inner, {
    get(target, property: keyof MemoryStorage) {
      if (property === "txn" && gate !== undefined) {
        const { promise } = gate;
        return (...request: Parameters<MemoryStorage["txn"]>) => promise.then(() => target.txn(...request));
      }
      const value = target[property] as unknown;
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
  return {
    storage,
    shut: () => {
      gate = Promise.withResolvers<void>();
    },
    open() {
      gate?.resolve();
      gate = undefined;
    },
  };
}

/** Allows the editors group to write ConfigMaps. */
async function letEdit(api: TestServer): Promise<void> {
  const rbac = "/apis/rbac.authorization.k8s.io/v1";
  const subjects = [{ kind: "Group", name: "editors" }];
  await api.call("POST", `${rbac}/clusterrolebindings`, {
    metadata: { name: "editors" },
    roleRef: { kind: "ClusterRole", name: "system:aggregate-to-edit" },
    subjects,
  });
}

const tally = (answers: readonly TestResponse[]) => {
  const codes: Record<string, number> = {};
  for (const { code } of answers) codes[code] = (codes[code] ?? 0) + 1;
  return codes;
};

const gauge = (text: string, name: string, level: string): number =>
  Number(new RegExp(`apiserver_flowcontrol_${name}\\{priority_level="${level}"\\} (\\d+)`).exec(text)?.[1]);

describe("a client that floods the API server", () => {
  test("is rejected, while other clients, nodes and administrators are served", async () => {
    const world = createSystemWorld({ level: "error" });
    const gate = gated(world);
    await using api = await startServer({ world, storage: gate.storage, limits: { inFlightMax: 40 } });
    await letEdit(api);
    gate.shut();
    const create = (name: string, user: UserInfo) => api.call("POST", defaultConfigMapsPath, configMap(name), { user });
    const flood = Array.from({ length: 600 }, (_, index) => create(`flood-${index}`, editor("flood")));
    const modest = Array.from({ length: 20 }, (_, index) => create(`modest-${index}`, editor("modest")));

    const node: UserInfo = { username: "system:node:n1", groups: ["system:nodes", "system:authenticated"] };
    expect((await api.call("GET", "/api/v1/services", undefined, { user: node })).code).toBe(200);
    const { text } = await api.call("GET", "/metrics");
    expect(gauge(text, "current_inqueue_requests", "global-default")).toBeGreaterThan(200);
    expect(gauge(text, "current_executing_requests", "global-default")).toBeLessThan(40);
    expect(gauge(text, "rejected_requests_total", "global-default")).toBeGreaterThan(100);

    gate.open();
    const [floods, modests] = await Promise.all([Promise.all(flood), Promise.all(modest)]);
    expect(tally(modests)).toEqual({ 201: 20 });
    const codes = tally(floods);
    expect(Object.keys(codes).sort()).toEqual(["201", "429"]);
    expect(codes["201"]! + codes["429"]!).toBe(600);
    const refused = floods.find(({ code }) => code === 429)!;
    expect([refused.headers.get("retry-after"), refused.body.reason]).toEqual(["1", "TooManyRequests"]);
    const after = (await api.call("GET", "/metrics")).text;
    expect(gauge(after, "current_executing_requests", "global-default")).toBe(0);
  });
});

describe("a request that takes too long", () => {
  test("times out, unless it is a watch", async () => {
    const world = createFakeWorld();
    const gate = gated(world);
    await using api = await startServer({ world, storage: gate.storage });
    const watch = await api.watch(defaultConfigMapsPath);
    gate.shut();
    const slow = api.call("POST", defaultConfigMapsPath, configMap("a"));
    await world.advance(60_001);
    const { code, body } = await slow;
    expect([code, body.reason, body.message]).toEqual([
      504,
      "Timeout",
      "Timeout: request did not complete within the allotted timeout",
    ]);
    // The write succeeds after the timeout, so the client has to read the object again.
    gate.open();
    expect(await watch.names(1)).toEqual(["ADDED a"]);
    watch.close();
  });
});

test("a rejected request leaks no timer", async () => {
  const world = createFakeWorld();
  await using api = await startServer({ world, storage: createMemoryStorage(world) });
  const before = world.pendingTimers;
  const wrong = { user: null, headers: { authorization: "Bearer wrong" } };
  expect((await api.call("GET", defaultConfigMapsPath, undefined, wrong)).code).toBe(401);
  const headers = { "impersonate-group": "nobody" };
  expect((await api.call("GET", defaultConfigMapsPath, undefined, { headers })).code).toBe(400);
  expect(world.pendingTimers).toBe(before);
});

describe("graceful shutdown", () => {
  test("finishes requests in flight and rejects new ones", async () => {
    const world = createSystemWorld({ level: "error" });
    const gate = gated(world);
    await using api = await startServer({ world, storage: gate.storage });
    gate.shut();
    const writing = api.call("POST", defaultConfigMapsPath, configMap("a"));
    await api.call("GET", defaultConfigMapsPath);
    const closing = api.server.close();
    expect(await api.call("GET", defaultConfigMapsPath)).toMatchObject({
      code: 429,
      body: { message: "the server is shutting down" },
    });
    const ready = await api.call("GET", "/readyz");
    expect([ready.code, ready.text]).toEqual([500, expect.stringContaining("[-]shutdown failed")]);
    gate.open();
    expect((await writing).code).toBe(201);
    await closing;
  });

  test("stops waiting after a timeout", async () => {
    const world = createFakeWorld();
    const gate = gated(world);
    await using api = await startServer({ world, storage: gate.storage });
    gate.shut();
    const writing = api.call("POST", defaultConfigMapsPath, configMap("a"));
    await world.settle();
    const closing = api.server.close();
    await world.advance(1_001);
    await closing;
    gate.open();
    await writing;
  });
});

test("a built-in priority level is restored at the next start, unless automatic updates are off", async () => {
  await using first = await startServer();
  const levels = "/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations";
  const spec = { limited: { nominalConcurrencyShares: 7 } };
  const annotations = { "apf.kubernetes.io/autoupdate-spec": "false" };
  await first.call("PATCH", `${levels}/workload-low`, { spec }, mergePatch);
  await first.call("PATCH", `${levels}/workload-high`, { metadata: { annotations }, spec }, mergePatch);
  await using second = await startServer({ storage: first.storage });
  const shares = async (name: string) =>
    (await second.call("GET", `${levels}/${name}`)).body.spec.limited.nominalConcurrencyShares;
  expect([await shares("workload-low"), await shares("workload-high")]).toEqual([100, 7]);
});
