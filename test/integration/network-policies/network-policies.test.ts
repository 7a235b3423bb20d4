/** Tests NetworkPolicy enforcement on one node, with an in-memory API server and a fake rule table. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { createClient, type EventReport, resourceReferences } from "#api/client/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { createFakeWorld, type FakeWorld } from "#lib/base/fake-world.ts";
import { OfflineCache, withCache } from "#node/offline-mode/index.ts";
import { NetworkPolicies, type PolicyTable } from "#node/policy/index.ts";
import { MemoryInformer } from "../../netns/memory-informer.ts";
import { until } from "../../support/eventually.ts";
import { admin, startServer, type TestServer } from "../apiserver/harness.ts";

const { networkPolicies, pods } = resourceReferences;
const address = "10.42.0.2";
/** Left over from an earlier run. */
const leftover = "10.42.0.9";

describe("a node's NetworkPolicy controller", () => {
  let world: FakeWorld;
  let api: TestServer;
  let paths: string[];
  let isCutOff: boolean;
  let table: PolicyTable & {
    isBroken: boolean;
    isolated: Set<string> | undefined;
    describeBlocker: string | undefined;
  };
  let events: (EventReport & { readonly about: string | undefined })[];
  let policies: NetworkPolicies;

  const client = createClient({ transport: (request) => api.server.handle(request, admin), userAgent: "test" });

  beforeEach(async () => {
    world = createFakeWorld();
    api = await startServer({ world, admitsPods: true });
    paths = [];
    isCutOff = false;
    events = [];
    table = {
      family: "IPv4",
      isBroken: false,
      isolated: new Set([leftover]),
      describeBlocker: undefined,
      unsupportedReason: () => table.describeBlocker,
      replace(all) {
        if (table.isBroken) throw new Error("the kernel refuses");
        table.isolated = new Set(all.pods.map((pod) => pod.address));
      },
      update({ pods: changed }) {
        for (const pod of changed) {
          if (pod.after) table.isolated!.add(pod.address);
          else table.isolated!.delete(pod.address);
        }
      },
      isIntact: () => table.isolated !== undefined,
      exists: () => table.isolated !== undefined,
      destroy: () => {
        table.isolated = undefined;
      },
      close: () => undefined,
    };
    policies = new NetworkPolicies({
      world,
      tables: [table],
      nodeName: "node-1",
      nodes: new MemoryInformer<Node>(),
      client: createClient({
        async transport(request) {
          if (isCutOff) throw new Error("cut off");
          paths.push(new URL(request.url).pathname);
          return api.server.handle(request, admin);
        },
        userAgent: "network-policies",
      }),
      events: { event: (about, report) => void events.push({ about: (about as Pod).metadata.name, ...report }) },
    });
    policies.start();
  });

  afterEach(async () => {
    policies.stop();
    await api[Symbol.asyncDispose]();
  });

  /** Advances the clock until the condition holds. */
  const becomes = (condition: () => boolean, stepMs = 5) =>
    until(async () => {
      await world.advance(stepMs);
      return condition();
    });

  const deny = (namespace = "default") =>
    client.create(networkPolicies, {
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name: "deny", namespace },
      spec: { podSelector: {} },
    });

  async function createPod(name: string, podIp?: string): Promise<Pod> {
    const pod = await client.create(pods, {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, namespace: "default" },
      spec: { nodeName: "node-1", containers: [{ name: "main", image: "x" }], automountServiceAccountToken: false },
    });
    return podIp === undefined ? pod : setAddress(pod, podIp);
  }

  const setAddress = (pod: Pod, podIp: string) =>
    client.update(pods, { ...pod, status: { podIP: podIp, podIPs: [{ ip: podIp }] } }, { subresource: "status" });

  test("watches pods only once a policy exists, and cleans up after the last policy is deleted", async () => {
    const pod = await createPod("a", address);
    expect(await policies.admit(pod, [address])).toBeUndefined();
    await becomes(() => table.isolated === undefined);
    expect(paths).not.toContain("/api/v1/pods");
    await deny();
    await becomes(() => table.isolated?.has(address) === true);
    await client.delete(networkPolicies, { name: "deny", namespace: "default" });
    await becomes(() => table.isolated === undefined);
  });

  test("keeps existing rules while the offline cache may be stale, and delays pod startup without a cache", async () => {
    const texts = new Map<string, string | undefined>();
    const start = async (type: "connected" | "offline"): Promise<OfflineCache> => {
      policies.stop();
      const cache = new OfflineCache({
        clock: world.clock,
        nodeName: "node-1",
        files: { read: async (part) => texts.get(part), write: async (part, text) => void texts.set(part, text) },
        checkLink: () => undefined,
      });
      await cache.setState({ type, owner: "test" });
      const common = { world, tables: [table], nodeName: "node-1", nodes: new MemoryInformer<Node>() };
      policies = new NetworkPolicies({ ...common, client: withCache(client, cache), events: { event() {} } });
      policies.start();
      return cache;
    };
    const pod = await createPod("a", address);
    await start("offline");
    let refusal: string | undefined;
    void policies.admit(pod, [address]).then((answer) => (refusal = answer));
    await becomes(() => refusal !== undefined, 500);

    await start("connected");
    await becomes(() => texts.get("snapshot")?.includes("networkpolicies") === true, 100);
    table.isolated = new Set([leftover]);
    const cache = await start("offline");
    await world.advance(5_000);
    expect([await policies.admit(pod, [address]), table.isolated]).toEqual([undefined, new Set([leftover])]);
    await cache.setState({ type: "connected", owner: "test" });
    await becomes(() => table.isolated === undefined);
  });

  test("delays a new pod until its IP is known and its rules are applied", async () => {
    await deny();
    const pod = await createPod("a");
    let admitted: string | undefined = "waiting";
    void policies.admit(pod, [address]).then((answer) => (admitted = answer));
    await becomes(() => table.isolated?.has(leftover) === false);
    expect(admitted).toBe("waiting");
    await setAddress(pod, address);
    await becomes(() => admitted === undefined);
    expect(table.isolated).toEqual(new Set([address]));
  });

  test("rejects only policy-selected pods while rules cannot be applied", async () => {
    table.isBroken = true;
    await client.create(resourceReferences.namespaces, { metadata: { name: "other" } });
    await deny("other");
    const pod = await createPod("a", address);
    const admission = async () => {
      let answer: string | undefined = "waiting";
      void policies.admit(pod, [address]).then((each) => (answer = each));
      await becomes(() => answer !== "waiting", 500);
      return answer;
    };
    expect(await admission()).toBeUndefined();
    await deny();
    expect(await admission()).toContain("not in force yet");
    table.isBroken = false;
    expect(await admission()).toBeUndefined();
    expect(table.isolated).toEqual(new Set([address]));
  });

  test("keeps the last known state while the API is unavailable", async () => {
    await deny();
    const pod = await createPod("a", address);
    expect(await policies.admit(pod, [address])).toBeUndefined();
    isCutOff = true;
    expect(await policies.admit(pod, [address])).toBeUndefined();
  });

  test("restores rules that other software has removed", async () => {
    await deny();
    await createPod("a", address);
    await becomes(() => table.isolated?.has(address) === true);
    table.isolated = undefined;
    await world.advance(1_000);
    await becomes(() => table.isolated?.has(address) === true);
  });

  test("warns on each policy if the kernel lacks nf_tables, and delays no pod", async () => {
    table.describeBlocker = "no nf_tables";
    await deny();
    await becomes(() => events.length > 0);
    const message = "Node node-1 does not enforce this policy: no nf_tables";
    expect(events).toEqual([{ about: "deny", type: "Warning", reason: "NotEnforced", message }]);
    expect(await policies.admit(await createPod("a"), [address])).toBeUndefined();
    expect(paths).not.toContain("/api/v1/pods");
  });
});
