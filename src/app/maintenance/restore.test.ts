import { describe, expect, test } from "bun:test";
import { chmodSync, cpSync, existsSync, readdirSync, statSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { replaceFileSync } from "#lib/base/io.ts";
import type { ClusterSnapshot } from "#store/cluster-snapshot/index.ts";
import { createSnapshotFiles } from "#test/support/snapshot-files.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { readMachineId, readNodeFile } from "../config/data-directory/node-file.ts";
import { scanDataDirectory } from "../config/data-directory/ownership.ts";
import { sampleNodeFile } from "../config/node-file.fixture.ts";
import type { MissingNodePolicy } from "./new-cluster.ts";
import { undoFirstStart } from "./reset.ts";
import { planRestore, restoredNodeFile, restoreNode } from "./restore.ts";

const intactFiles = await createSnapshotFiles();
const bytes = (text: string) => new TextEncoder().encode(text);

function snapshotOf(nodes: readonly string[], nodeFile = JSON.stringify(sampleNodeFile)): ClusterSnapshot {
  const versions = { createRevision: 1, modRevision: 1, version: 1, lease: 0 };
  return {
    info: { revision: 1 } as ClusterSnapshot["info"],
    kvs: nodes.map((name) => ({ key: `/registry/nodes/${name}`, value: bytes("{}"), ...versions })),
    leases: [],
    files: new Map([...intactFiles, ["node.json", bytes(nodeFile)]]),
  };
}

const listing = (root: string) => readdirSync(root, { recursive: true, encoding: "utf8" }).sort();

function directoryWithKeptData(): string {
  const root = testDirectory();
  const kept = ["kubelet/volumes/v/data", "kubelet/snapshots/s/data", "backups/b.db", "encryption.keys.kept-1"];
  for (const path of kept) replaceFileSync(join(root, path), "data");
  return root;
}

describe("data left over from a previous node", () => {
  test("does not block a restore, but a node's files do", async () => {
    const dataDirectory = directoryWithKeptData();
    const before = listing(dataDirectory);
    await restoreNode(snapshotOf(["a"]), { dataDirectory });
    expect(listing(dataDirectory)).toEqual(expect.arrayContaining([...before, "node.json"]));
    const other = directoryWithKeptData();
    replaceFileSync(join(other, "kubelet/pods/p"), "");
    await expect(restoreNode(snapshotOf(["a"]), { dataDirectory: other })).rejects.toThrow("contains kubelet/pods");
  });

  test("survives a restore that fails", async () => {
    const dataDirectory = directoryWithKeptData();
    const before = listing(dataDirectory);
    const writeMore = () => {
      throw new Error("the disk is full");
    };
    await expect(restoreNode(snapshotOf(["a"], "rubbish"), { dataDirectory })).rejects.toThrow("is damaged");
    await expect(restoreNode(snapshotOf(["a"]), { dataDirectory, writeMore })).rejects.toThrow("is full");
    expect(listing(dataDirectory)).toEqual(before);
  });

  test("survives a restore that is killed, and then repeated", async () => {
    const dataDirectory = testDirectory();
    const killed = directoryWithKeptData();
    const before = listing(killed);
    await restoreNode(snapshotOf(["a"]), {
      dataDirectory,
      writeMore: () => cpSync(dataDirectory, killed, { recursive: true }),
    });
    await restoreNode(snapshotOf(["a"]), { dataDirectory: killed });
    expect(listing(killed)).toEqual([...before, ...listing(dataDirectory)].sort());
  });

  test("survives a failed first start, as do the node's join keys", async () => {
    const root = directoryWithKeptData();
    const before = listing(root);
    const found = scanDataDirectory(root);
    for (const path of ["kubelet/pods/p/file", "member/1.log", "pki/ca.key", "pki/kubelet.key"])
      replaceFileSync(join(root, path), "");
    // Another program writes to the directory during the start.
    replaceFileSync(join(root, "report.pdf"), "");
    await undoFirstStart(root, { found, made: undefined });
    expect(listing(root)).toEqual([...before, "pki", "pki/kubelet.key", "report.pdf"]);
  });
});

test("a forged snapshot cannot write outside the data directory", async () => {
  const directory = testDirectory();
  const genuine = snapshotOf(["a"]);
  const files = new Map([...genuine.files, ["pki/../../planted", new Uint8Array(1)]]);
  await expect(restoreNode({ ...genuine, files }, { dataDirectory: join(directory, "data") })).rejects.toThrow(
    "is forged",
  );
  expect(listing(directory)).toEqual([]);
});

describe("the other nodes in a snapshot", () => {
  const dataDirectory = join(testDirectory(), "new");

  test.each<[readonly string[], MissingNodePolicy, readonly string[]]>([
    [["a"], {}, []],
    [["old"], {}, ["old"]],
    [["old"], { missingNodes: "keep" }, []],
    [["a", "b", "c"], { missingNodes: "keep" }, []],
    [["a", "b", "c"], { missingNodes: "remove" }, ["b", "c"]],
    [["a", "b", "c"], { exclude: ["c"] }, ["c"]],
  ])("given the nodes %p, the selection %j excludes %p", (names, choice, excluded) => {
    const { nodes, isDecided } = planRestore(snapshotOf(names), { dataDirectory, nodeName: "a", ...choice });
    expect([isDecided, nodes.filter(({ isExcluded }) => isExcluded).map(({ name }) => name)]).toEqual([
      true,
      [...excluded],
    ]);
  });

  test("require an explicit selection of existing nodes", async () => {
    const restore = (choice: MissingNodePolicy) =>
      restoreNode(snapshotOf(["a", "b"]), { dataDirectory, nodeName: "a", ...choice });
    await expect(restore({})).rejects.toThrow("also has the nodes b; pass --missing-nodes");
    await expect(restore({ exclude: ["x"] })).rejects.toThrow("x cannot be excluded");
    expect(existsSync(dataDirectory)).toBe(false);
  });
});

describe("a restored data directory", () => {
  test("gets only the snapshot's keys, gets node.json last, and is never overwritten", async () => {
    const dataDirectory = testDirectory();
    const genuine = snapshotOf(["a"]);
    const snapshot = { ...genuine, files: new Map([...genuine.files, ["agent.previous", bytes("planted")]]) };
    const early: string[] = [];
    const outcome = await restoreNode(snapshot, {
      dataDirectory,
      writeMore: ({ root }) => void early.push(...listing(root)),
    });
    expect(early.filter((path) => !path.startsWith("member/"))).toEqual([
      "member",
      "node.json.part",
      "pki",
      ...[...intactFiles.keys()].filter((path) => path !== "node.json").sort(),
    ]);
    const { clusterId } = readNodeFile(join(dataDirectory, "node.json"))!.cluster;
    expect(outcome).toMatchObject({ dataDirectory, clusterId, nodeName: hostname().toLowerCase() });

    await expect(restoreNode(snapshot, { dataDirectory })).rejects.toThrow(
      /is not empty .* remove the node with "agent reset"/,
    );
    expect(readNodeFile(join(dataDirectory, "node.json"))!.cluster.clusterId).toBe(clusterId);
  });

  test.each([
    ["becomes private", [], 0o700],
    ["keeps its mode if it has the user's files", ["report.pdf"], 0o755],
  ])("%s", async (_, files, mode) => {
    const dataDirectory = testDirectory();
    chmodSync(dataDirectory, 0o755);
    for (const name of files) replaceFileSync(join(dataDirectory, name), "");
    await restoreNode(snapshotOf(["a"]), { dataDirectory });
    expect(statSync(dataDirectory).mode & 0o777).toBe(mode);
  });

  test("needs the node's settings", async () => {
    const restore = restoreNode({ ...snapshotOf(["a"]), files: new Map() }, { dataDirectory: testDirectory() });
    await expect(restore).rejects.toThrow("node.json is missing");
  });

  test.each([
    ["n1", "10.42.7.0/24"],
    ["renamed", undefined],
  ])("bootstraps a new cluster as %s, with the pod CIDR %p", (nodeName, nodePodCidr) => {
    const cluster = { ...sampleNodeFile.cluster, clusterInit: false, machineId: "old" };
    const identity = { clusterId: "new", memberId: 9 };
    expect(restoredNodeFile({ ...sampleNodeFile, cluster, nodePodCidr: "10.42.7.0/24" }, identity, nodeName)).toEqual({
      ...sampleNodeFile,
      nodeName,
      nodePodCidr,
      cluster: { ...cluster, ...identity, clusterInit: true, isRestored: true, machineId: readMachineId() },
    });
  });
});
