/** Tests CA rotation with all nodes online, and with some offline. */
import { expect, test } from "bun:test";
import { DynamicCertificates, renewAllCertificates } from "#cluster/certificates/index.ts";
import { clusterCaNames, caRecordKey, nodeRecordKey, readCaRecords } from "#store/cluster/index.ts";
import { isLongRun } from "../../support/long-run.ts";
import { deleteRecord, putRecord } from "../../support/node-records.ts";
import { CertificateCluster } from "./cluster.ts";

async function startCluster(seed: number): Promise<CertificateCluster> {
  const cluster = new CertificateCluster(seed);
  for (let n = 0; n < 3; n++) await cluster.addServer();
  for (let n = 0; n < 2; n++) await cluster.addWorker();
  expect(cluster.failures()).toEqual([]);
  return cluster;
}

/** Nodes act in random order. After each action, all connections must work. */
async function untilReplaced(cluster: CertificateCluster, actionsMax = 1_000): Promise<void> {
  const { random } = cluster.world;
  for (let action = 0; action < actionsMax; action++) {
    const running = cluster.nodes.filter(({ isOff }) => !isOff);
    const at = Math.floor(random.float() * (running.length + 1));
    await (running[at]?.check() ?? cluster.lead());
    expect({ action, failures: cluster.failures() }).toEqual({ action, failures: [] });
    await cluster.world.advance(2_000);
    const records = await readCaRecords(cluster.storage);
    if (records.every(({ replacement }) => replacement === undefined)) return;
  }
  throw new Error("the replacement has not ended");
}

test.each(isLongRun ? [1, 2, 3, 4] : [1])("no connection fails while all CAs are rotated (seed %d)", async (seed) => {
  const cluster = await startCluster(seed);
  const before = cluster.servers[0]!.pki;
  await cluster.replace(...clusterCaNames);
  await untilReplaced(cluster);
  for (const { pki } of cluster.servers) {
    expect([pki.ca.trusted, pki.ca.keys].join()).not.toContain(before.ca.certificate);
    expect([pki.ca.keys, pki.peerCa.keys, ...pki.tokenKeys].join()).not.toContain(before.ca.key);
    expect([pki.peerCa.trusted, pki.tokenKeys]).toEqual([
      cluster.servers[0]!.pki.peerCa.trusted,
      cluster.servers[0]!.pki.tokenKeys,
    ]);
    expect(pki.tokenKeys).toHaveLength(1);
    expect(pki.tokenKeys).not.toEqual(before.tokenKeys);
  }
});

test("a CA rotation waits for a node that is down", async () => {
  const cluster = await startCluster(4);
  cluster.workers[0]!.isOff = true;
  await cluster.replace("ca");
  await expect(untilReplaced(cluster, 100)).rejects.toThrow("has not ended");
  cluster.workers[0]!.isOff = false;
  await untilReplaced(cluster);
});

test("a worker that was offline during two rotations renews its certificates with its keys", async () => {
  const cluster = await startCluster(5);
  const [worker] = cluster.workers;
  worker!.isOff = true;
  for (let round = 0; round < 2; round++) {
    await cluster.replace(...clusterCaNames);
    await cluster.exclude(worker!.name);
    await untilReplaced(cluster);
  }
  worker!.isOff = false;
  expect(cluster.failures()).not.toEqual([]);
  await worker!.check();
  expect(cluster.failures()).toEqual([]);
});

test("a server cannot be skipped, and one that has missed a rotation gets no key", async () => {
  const cluster = await startCluster(6);
  const server = cluster.servers[2]!;
  server.isOff = true;
  await cluster.replace("etcd-ca");
  await expect(cluster.exclude(server.name)).rejects.toThrow('there is no worker "s3"');
  await deleteRecord(cluster.storage, nodeRecordKey(server.name));
  await untilReplaced(cluster);
  await expect(server.check()).rejects.toThrow("this server missed the rotation of etcd-ca");
});

test("a server keeps its CA when its store is recovered from before the last rotation", async () => {
  const cluster = new CertificateCluster(7);
  const server = await cluster.addServer();
  const rotate = () => cluster.replace("ca").then(() => untilReplaced(cluster));
  await rotate();
  const [older] = await readCaRecords(cluster.storage);
  await rotate();
  const before = server.pki;
  await putRecord(cluster.storage, caRecordKey("ca"), older!);
  await server.check();
  expect(server.pki).toEqual(before);
});

test("a failed on-demand renewal returns an error", async () => {
  const cluster = new CertificateCluster(1);
  const { world, name: nodeName, directory, pki } = await cluster.addServer();
  const fail = (): never => {
    throw new Error("the disk is full");
  };
  const server = { world, nodeName, directory, storage: cluster.storage, certificates: new DynamicCertificates(pki) };
  await expect(
    renewAllCertificates({ ...server, repairs: { quarantine() {}, report() {} }, load: fail }),
  ).rejects.toThrow("the disk is full");
});
