/** The store's clock is paused in these tests, so a write that waits does not finish until a test advances it. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { FaultyDisk } from "#store/member/log/faulty-disk.ts";
import type { Member } from "#store/member/member.ts";
import { openMember } from "#store/member/open-member.ts";
import { createTestWorld, seededRandom } from "../../conformance/storage/harness.ts";
import { eventually } from "../../support/eventually.ts";
import { type CallOptions, startServer, type TestServer } from "./harness.ts";

let world: ReturnType<typeof createTestWorld>;
let disk: FaultyDisk;
let member: Member;
let api: TestServer;

beforeEach(async () => {
  world = createTestWorld();
  disk = new FaultyDisk({ random: seededRandom(1) });
  member = await openMember({ world, disk, directory: "data", onFatal: () => expect.unreachable() });
  api = await startServer({ storage: member.storage });
});
afterEach(async () => {
  await api.server.close();
  await member.close();
});

const renewTime = "2027-01-01T00:00:02.000000Z";
const untilWaiting = (count: number) =>
  eventually(`${count} writes wait`, async () => member.status().pendingProposals === count);

/** Returns a function that renews the new Lease, with any further changes. */
async function createLease(name: string, { namespace = "default", annotations = {} } = {}) {
  const path = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
  const spec = { holderIdentity: "a", renewTime: "2027-01-01T00:00:00.000000Z" };
  const { body } = await api.call("POST", path, { metadata: { name, annotations }, spec });
  return async (changes: { spec?: object; metadata?: object } = {}, options?: CallOptions) => {
    const next = { metadata: { ...body.metadata, ...changes.metadata }, spec: { ...spec, renewTime, ...changes.spec } };
    return (await api.call("PUT", `${path}/${name}`, next, options)).code;
  };
}

test("renewals share one sync, 250 ms after the first, and are not applied before it", async () => {
  const renewA = await createLease("a");
  const renewB = await createLease("b");
  const { operations } = disk;
  const { revision } = member.storage;
  const first = renewA();
  await untilWaiting(1);
  world.clock.advance(249);
  const second = renewB();
  await untilWaiting(2);
  expect([disk.operations, member.storage.revision]).toEqual([operations, revision]);
  world.clock.advance(1);
  expect([await first, await second]).toEqual([200, 200]);
  // One write and one sync.
  expect(disk.operations - operations).toBe(2);
});

test.each([
  ["an acquisition", {}, { spec: { holderIdentity: "b" } }],
  ["a release", {}, { spec: { holderIdentity: undefined } }],
  ["a new label", {}, { metadata: { labels: { a: "b" } } }],
  ["a node's renewal", { namespace: "kube-node-lease" }, {}],
  ["the renewal of a large Lease", { annotations: { a: "x".repeat(5000) } }, {}],
])("%s does not wait, and shares its sync with a waiting renewal", async (_, lease, changes) => {
  const renew = await createLease("a");
  const update = await createLease("b", lease);
  const { operations } = disk;
  const renewal = renew();
  await untilWaiting(1);
  expect([await update(changes), await renewal, disk.operations - operations]).toEqual([200, 200, 2]);
});

test("an acquisition cannot overtake a waiting renewal of the same Lease", async () => {
  const renew = await createLease("a");
  const renewal = renew();
  await untilWaiting(1);
  expect([await renew({ spec: { holderIdentity: "b" } }), await renewal]).toEqual([409, 200]);
});

test("waiting renewals hold no flow control seats, and at most 64 of them wait", async () => {
  const rbac = "rbac.authorization.k8s.io";
  await api.call("POST", `/apis/${rbac}/v1/clusterrolebindings`, {
    metadata: { name: "operator" },
    roleRef: { apiGroup: rbac, kind: "ClusterRole", name: "cluster-admin" },
    subjects: [{ apiGroup: rbac, kind: "User", name: "operator" }],
  });
  const user = { username: "operator", groups: ["system:authenticated"] };
  const [last, ...others] = await Promise.all(Array.from({ length: 65 }, (_, index) => createLease(`l${index}`)));
  const renewals = others.map((renew) => renew({}, { user }));
  await untilWaiting(64);
  const { text } = await api.call("GET", "/metrics");
  expect(text).toMatch(/^apiserver_flowcontrol_current_executing_\w+\{priority_level="global-default"\} 0$/m);
  expect(new Set(await Promise.all([...renewals, last!({}, { user })]))).toEqual(new Set([200]));
});

test("a shutdown writes the waiting renewals", async () => {
  const renewal = (await createLease("a"))();
  await untilWaiting(1);
  await member.close();
  expect(await renewal).toBe(200);
});
