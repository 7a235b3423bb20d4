/** Rotates all credentials in one process, with thieves who race the real nodes. */
import { expect, spyOn, test } from "bun:test";
import { cpSync } from "node:fs";
import type { Client } from "#api/client/index.ts";
import {
  acceptWorkerReport,
  advanceCredentialRotation,
  findCredentialProblems,
  rotateServerCredentials,
  rotateWorkerCredentials,
  isWorkerKeyExposed,
  KubeletCredentialRenewer,
  readReplacementKeys,
  readRotationNotice,
  RotationCoordinator,
} from "#cluster/credential-rotation/index.ts";
import { isKubeletClientQuarantined } from "#cluster/credential-rotation/io.ts";
import { createKey, unseal } from "#lib/pki/index.ts";
import { nodeRecordKey, readCaRecords, readNodeRecord, putRemovedServerOp } from "#store/cluster/index.ts";
import { deleteRecord } from "../../support/node-records.ts";
import { CertificateCluster, Server, Worker } from "./cluster.ts";

async function setUp() {
  const cluster = new CertificateCluster(1);
  const first = await cluster.addServer();
  const second = await cluster.addServer();
  const worker = await cluster.addWorker();
  const { world, storage } = cluster;
  const coordinator = new RotationCoordinator({ world, storage, pki: first.pki });
  const pods = { unrefreshed: [] as string[], old: [] as string[], new: [] as string[] };
  const progress = async () => (await coordinator.progress())!;

  async function follow(node: Server | Worker, closeQuarantinedStreams = async () => {}): Promise<unknown> {
    const kubelet = new KubeletCredentialRenewer({
      closeQuarantinedStreams,
      refreshTokens: async () => pods.unrefreshed,
      replaceNetworkKeys: async () => true,
    });
    const own = { log: world.log, nodeName: node.name, directory: node.directory, kubelet };
    if (node instanceof Server) return rotateServerCredentials({ ...own, storage, tokenUsers: () => pods });
    const raw: Client["raw"] = async (_path, request) => {
      const given = { report: JSON.parse(request!.body as string), nowMs: world.clock.now() };
      if (await acceptWorkerReport(storage, (await readNodeRecord(storage, node.name))!, given)) return new Response();
      throw new Error("the report was rejected");
    };
    return rotateWorkerCredentials({ ...own, client: { raw } }, await readRotationNotice(storage));
  }

  /** Lets every running node and the leader act, in rounds of ten seconds. Returns the phase that was reached. */
  async function runUntil(phase: string, roundsMax = 25): Promise<string> {
    const client = { list: async () => ({ items: [] }) } as unknown as Client;
    for (let round = 0; round < roundsMax && (await progress()).phase !== phase; round++) {
      for (const node of cluster.nodes.filter(({ isOff }) => !isOff)) {
        await node.check();
        await follow(node);
        expect(cluster.failures()).toEqual([]);
      }
      await world.advance(10_000);
      await advanceCredentialRotation({ world, storage, client, leaderKey: await cluster.lead() });
    }
    return (await progress()).phase;
  }

  async function start(nodes = cluster.nodes): Promise<string> {
    const id = await coordinator.start();
    for (const node of nodes) await follow(node);
    return id;
  }

  const approve = async (id: string) => coordinator.approve(id, (await progress()).fingerprints);
  const copyOf = <T extends Server | Worker>(node: T): T => {
    const copy = (node instanceof Server ? new Server(cluster, node.name) : new Worker(cluster, node.name)) as T;
    cpSync(node.root, copy.root, { recursive: true });
    return copy;
  };
  return {
    cluster,
    storage,
    coordinator,
    first,
    second,
    worker,
    pods,
    progress,
    follow,
    runUntil,
    start,
    approve,
    copyOf,
  };
}

test("each node logs the fingerprint that the administrator is asked to approve", async () => {
  const { cluster, start, progress } = await setUp();
  using warn = spyOn(cluster.world.log, "warn");
  await start();
  const { fingerprints } = await progress();
  expect(fingerprints).toHaveLength(3);
  for (const { fingerprint } of fingerprints)
    expect(warn).toHaveBeenCalledWith("generated new node keys", { fingerprint });
});

test("a copy of a member's disk gets no new key or certificate", async () => {
  const { storage, first, second, worker, runUntil, start, approve, copyOf } = await setUp();
  const serverCopy = copyOf(second);
  const workerCopy = copyOf(worker);
  const { admin, tokenKeys } = first.pki;
  await approve(await start());
  for (const { replacement } of await readCaRecords(storage)) {
    expect(() => unseal(serverCopy.directory.read("node.key"), replacement!.keys["s2"]!)).toThrow();
    expect(unseal(second.directory.read("node.key"), replacement!.keys["s2"]!)).toContain("PRIVATE KEY");
  }
  const isExposed = async () => isWorkerKeyExposed(storage, (await readNodeRecord(storage, "w1"))!);
  expect(await workerCopy.renew()).toEqual({
    problem: expect.stringContaining("another machine has replaced its keys"),
  });
  expect(await isExposed()).toBe(true);

  expect(await runUntil("tokens")).toBe("tokens");
  expect(first.pki.tokenKeys[0]).toBe(tokenKeys[0]);
  const { hasSigned } = (await readReplacementKeys(storage))!;
  expect([hasSigned(admin.certificate), hasSigned(first.pki.admin.certificate), await isExposed()]).toEqual([
    false,
    true,
    false,
  ]);

  expect(await runUntil("secrets")).toBe("secrets");
  expect(await readReplacementKeys(storage)).toBeUndefined();
  expect(first.pki.tokenKeys).not.toContain(tokenKeys[0]!);
  expect(await workerCopy.renew()).toEqual({ problem: expect.stringContaining("no node called w1") });
});

test.each(["second", "worker"] as const)(
  "an attacker who reports before the real %s node blocks the approval",
  async (name) => {
    const { cluster, progress, start, approve, copyOf, [name]: node } = await setUp();
    const id = await start([copyOf(node), ...cluster.nodes]);
    expect((await progress()).contested).toEqual([node.name]);
    await expect(approve(id)).rejects.toThrow("have changed since they were shown");
  },
);

test("the real worker can contest an attacker's approved keys, which stops the rotation until the node is removed", async () => {
  const { storage, first, second, worker, progress, follow, runUntil, start, approve, copyOf } = await setUp();
  const thief = copyOf(worker);
  await approve(await start([first, second, thief]));
  await thief.renew();
  await follow(thief);
  await follow(worker);
  expect((await progress()).contested).toEqual(["w1"]);
  expect(await thief.renew()).toEqual({ problem: expect.stringContaining("has not approved") });
  worker.isOff = true;
  expect(await runUntil("tokens", 6)).toBe("authorities");
  await deleteRecord(storage, nodeRecordKey("w1"));
  expect(await runUntil("tokens")).toBe("tokens");
});

test("a key report requires the worker's key, and approval covers only the displayed keys", async () => {
  const { coordinator, first, second, worker, progress, follow, start, approve, copyOf } = await setUp();
  const impersonator = copyOf(worker);
  impersonator.directory.write("kubelet.key", createKey().key);
  const id = await start([first, second]);
  await expect(follow(impersonator)).rejects.toThrow("rejected");
  const { fingerprints, waitingFor } = await progress();
  expect(waitingFor).toEqual(["w1"]);
  await follow(worker);
  await expect(coordinator.approve(id, fingerprints)).rejects.toThrow("have changed");
  await approve(id);
  await expect(coordinator.cancel(id)).rejects.toThrow("another command");
});

test("a canceled rotation's keys are not used again", async () => {
  const { coordinator, progress, start } = await setUp();
  const id = await start();
  const { fingerprints } = await progress();
  await expect(coordinator.start()).rejects.toThrow("another command");
  await coordinator.cancel(id);
  await start();
  expect(new Set([...fingerprints, ...(await progress()).fingerprints].map((each) => each.fingerprint)).size).toBe(6);
});

test("kubelets accept only new-CA clients throughout the key replacement", async () => {
  const { first, worker, follow, runUntil, start, approve } = await setUp();
  const old = first.pki;
  const quarantined = () =>
    [first, worker].map(({ directory }) =>
      [old.kubeletClient, old.admin, undefined, first.pki.kubeletClient]
        .map((pair) => Number(isKubeletClientQuarantined(directory, pair?.certificate)))
        .join(""),
    );
  const id = await start();
  expect(quarantined()).toEqual(["1111", "1111"]);
  await approve(id);
  await runUntil("tokenKey");
  expect(quarantined()).toEqual(["1110", "1110"]);
  await runUntil("secrets");
  for (const node of [first, worker]) await follow(node);
  expect(quarantined()).toEqual(["0000", "0000"]);
});

test("a node generates no key until its kubelet has closed the quarantined streams", async () => {
  const { first, worker, follow, start, progress } = await setUp();
  await start([]);
  const stalled = () => Promise.reject(new Error("the kubelet does not answer"));
  for (const node of [first, first, worker, worker]) await expect(follow(node, stalled)).rejects.toThrow("not answer");
  expect((await progress()).fingerprints).toEqual([]);
});

test("an unapproved rotation is canceled, and is still reported as a problem", async () => {
  const { cluster, storage, coordinator, start } = await setUp();
  await start();
  await cluster.world.advance(16 * 60_000);
  await advanceCredentialRotation({
    world: cluster.world,
    storage,
    client: {} as Client,
    leaderKey: await cluster.lead(),
  });
  expect([await coordinator.progress(), await findCredentialProblems(storage)]).toMatchObject([
    undefined,
    [{ code: "CredentialRotationIncomplete" }],
  ]);
});

test("pods get time to reload their tokens, and pods with stale tokens are reported", async () => {
  const { first, pods, progress, runUntil, start, approve } = await setUp();
  Object.assign(pods, { unrefreshed: ["a/stuck"], old: ["a/reads-once", "a/reloads"], new: ["a/reloads"] });
  await approve(await start());
  await runUntil("tokens");
  expect([await runUntil("tokenKey", 8), first.pki.tokenKeys.length]).toEqual(["tokens", 2]);
  await runUntil("secrets");
  expect((await progress()).stalePods).toEqual(["a/reads-once", "a/stuck"]);
});

test("a credential rotation supersedes a CA rotation, and clears only rotation warnings that predate its keys", async () => {
  const { cluster, storage, coordinator, first, runUntil, start, approve } = await setUp();
  const removeServer = (name: string) => storage.txn({ compare: [], success: [putRemovedServerOp(name)], failure: [] });
  await cluster.replace("ca");
  for (const node of cluster.nodes) await node.check();
  const stolen = first.pki.ca.keys;
  await removeServer("before");
  const id = await start();
  await approve(id);
  await removeServer("after");
  await expect(cluster.exclude("w1")).rejects.toThrow("all credentials are being replaced");
  await runUntil("secrets");
  expect(stolen).not.toContain(first.pki.ca.key);
  expect(await findCredentialProblems(storage)).toMatchObject([{ code: "CredentialRotationIncomplete" }]);
  await coordinator.finish(id);
  expect(await findCredentialProblems(storage)).toEqual([{ code: "RemovedServerHasKeys", detail: "removed: after" }]);
  expect([await coordinator.dismissAdvice(), await findCredentialProblems(storage)]).toEqual([true, []]);
});
