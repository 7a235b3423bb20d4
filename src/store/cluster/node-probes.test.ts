import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { NodeProber, type TcpProbeResult, ProbeResponder } from "./node-probes.ts";
import { type NodeRecord, putNodeRecord } from "./records.ts";

const server = (name: string): NodeRecord => ({
  name,
  role: "server",
  requestedRole: "auto",
  memberId: 1,
  peerAddress: "",
  address: "",
  endpoint: "",
  apiPort: 1,
  etcdAddress: "",
  zone: "",
  isEligible: true,
});

/** `views` is each server's probe result for each node. The first server is the leader. */
async function probe(views: Readonly<Record<string, Readonly<Record<string, TcpProbeResult>>>>) {
  const world = createFakeWorld();
  const storage = createMemoryStorage(world);
  const { revision } = await storage.txn({
    compare: [],
    success: [{ type: "put", key: "leader", value: new Uint8Array() }],
    failure: [],
  });
  const optionsOf = (name: string) => ({
    world,
    storage,
    name,
    connect: async ({ name: node }: { readonly name: string }) => {
      const answer = views[name]![node]!;
      if (answer === "none") await new Promise<void>((resolve) => world.clock.after(1_500, resolve));
      return answer;
    },
  });
  const [leader = "", ...others] = Object.keys(views);
  for (const name of [leader, ...others, "deaf"]) await putNodeRecord(storage, server(name));
  for (const name of others) new ProbeResponder(optionsOf(name)).start();
  const prober = new NodeProber({ ...optionsOf(leader), leaderKey: { key: "leader", modRevision: revision } });
  const nodes = Object.keys(views[leader]!);
  const startMs = world.clock.monotonicMs();
  const answers: Record<string, TcpProbeResult> = {};
  const answeredMs: Record<string, number> = {};
  const targets = nodes.map((name) => ({ name, address: "", port: 1 }));
  const done = prober.probe(targets, (node, answer) => {
    answers[node] = answer;
    answeredMs[node] = world.clock.monotonicMs() - startMs;
  });
  await world.advance(5_000);
  await done;
  return { answers, answeredMs, revisions: storage.revision };
}

test("a node is reachable if any server can reach it", async () => {
  const { answers } = await probe({
    s1: { a: "none", b: "none", c: "refused", d: "none" },
    s2: { a: "accepted", b: "none", c: "accepted", d: "refused" },
    s3: { a: "none", b: "none", c: "none", d: "none" },
  });
  expect(answers).toEqual({ a: "accepted", b: "none", c: "refused", d: "refused" });
});

test("a node probe does not wait for a server that is itself unresponsive", async () => {
  const { answers, answeredMs } = await probe({ s1: { a: "none", deaf: "none" }, s2: { a: "none", deaf: "none" } });
  expect(answers).toEqual({ a: "none", deaf: "none" });
  expect(answeredMs["a"]).toBeLessThan(2_000);
});

test("one node's probe result is not delayed by dead nodes", async () => {
  const { answeredMs } = await probe({ s1: { a: "accepted", b: "none" }, s2: { a: "none", b: "none" } });
  expect(answeredMs).toMatchObject({ a: 0 });
});

test("the other servers are not queried if the leader reaches the node", async () => {
  const asked = await probe({ s1: { a: "none" }, s2: { a: "none" } });
  const alone = await probe({ s1: { a: "accepted" }, s2: { a: "none" } });
  expect([alone.answers, asked.revisions - alone.revisions]).toEqual([{ a: "accepted" }, 2]);
});
