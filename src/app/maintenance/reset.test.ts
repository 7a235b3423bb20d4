import { expect, test } from "bun:test";
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { writeMirror } from "#lib/base/io.ts";
import { createFileDisk } from "#store/member/index.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { startingAdminSocketNode } from "../admin-socket/methods.ts";
import { serveAdminSocket } from "../admin-socket/socket.ts";
import { writeNodeFile } from "../config/data-directory/node-file.ts";
import { scanDataDirectory } from "../config/data-directory/ownership.ts";
import { dataPaths } from "../config/data-directory/paths.ts";
import { sampleNodeFile } from "../config/node-file.fixture.ts";
import { resetNode, undoFirstStart } from "./reset.ts";
import { findUserData, userDataSizeBytes } from "./user-data.ts";

const userFiles = [
  "backups/kubun-20261201T150000Z.db",
  "backups/kubun-20261202T150000Z-r4711-scheduled-1a2b3c4d.db",
  "kubelet/snapshots/snapshot-1/table",
  "kubelet/volumes/.pvc-1.label",
  "kubelet/volumes/pvc-1/table",
  "providers/local/pool-1/data/kubelet/volumes/pvc-2/table",
];
const nodeFiles = [
  "encryption.keys",
  "kubelet/pods/uid/file",
  "kubelet/volumes/.pvc-3.partial/table",
  "member/lock",
  "member.lost-1/1.log",
  "pki/ca.key",
  "providers/local/pool-1/log",
];

function dataDirectoryWith(files: readonly string[]): string {
  const root = join(testDirectory(), "data");
  for (const path of files.map((file) => join(root, file))) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, JSON.stringify({ claim: "shop/db", capacityBytes: 1 }));
  }
  return root;
}

const filesIn = (root: string) =>
  readdirSync(root, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name).slice(root.length + 1))
    .toSorted();

test("a reset is refused while a worker is running, although workers hold no store lock", async () => {
  const dataDirectory = dataDirectoryWith(["pki/kubelet.key"]);
  const socket = serveAdminSocket(
    dataDirectory,
    startingAdminSocketNode(async () => []),
  );
  const reset = resetNode({ dataDirectory, keepData: false }).finally(() => socket.close());
  await expect(reset).rejects.toThrow(`an agent (process ${process.pid}) is running`);
  expect(filesIn(dataDirectory)).toEqual(["pki/kubelet.key"]);
});

test("a reset of a copied data directory leaves the containers of the original alone", async () => {
  const original = dataDirectoryWith(["pki/ca.key"]);
  const copy = dataDirectoryWith(["pki/ca.key"]);
  const node = { ...sampleNodeFile, runtime: "simulated", dataplane: false, lastDataDir: original };
  for (const directory of [original, copy]) writeNodeFile(join(directory, "node.json"), node);
  const steps: string[] = [];
  for (const dataDirectory of [copy, original])
    await resetNode({ dataDirectory, keepData: false, onStep: (step) => steps.push(step) });
  expect(steps).toEqual(["data", "containers", "data"]);
});

test("a reset keeps the backups' keys if only their mirror is left", async () => {
  const dataDirectory = dataDirectoryWith([...userFiles, ...nodeFiles.filter((each) => each !== "encryption.keys")]);
  const keys = `${Buffer.alloc(32, 1).toBase64()}\n`;
  writeMirror(join(dataDirectory, "encryption.keys"), keys);
  await resetNode({ dataDirectory, keepData: false });
  expect(findUserData(dataDirectory).map(({ type }) => type)).toContain("keys");
});

test("the claims in a pool are named before it is deleted", () => {
  const labels = ["kubelet/pool/volumes/replicated.pvc-1/table", "kubelet/pool/volumes/.replicated.pvc-1.label"];
  const found = findUserData(dataDirectoryWith([...nodeFiles, ...labels, "kubelet/pool.img"]));
  expect(found).toMatchObject([{ type: "replicated volumes", claim: "shop/db" }]);
});

test("a reset keeps volumes, snapshots, backups and their keys, even when it is repeated", async () => {
  const dataDirectory = dataDirectoryWith([...userFiles, ...nodeFiles]);
  for (let round = 0; round < 2; round++) {
    await resetNode({ dataDirectory, keepData: false });
    const keys = expect.stringMatching(/^encryption\.keys\.kept-/);
    expect(filesIn(dataDirectory)).toEqual(userFiles.toSpliced(2, 0, keys));
  }
  expect(findUserData(dataDirectory).map(({ type, claim }) => [type, claim])).toEqual([
    ["backup", undefined],
    ["backup", undefined],
    ["keys", undefined],
    ["snapshot", undefined],
    ["volume", "shop/db"],
    ["volume", undefined],
  ]);
  await resetNode({ dataDirectory, keepData: false, deleteVolumes: true });
  expect(existsSync(dataDirectory)).toBe(false);
});

test("a reset treats host path trust records as user data, and deletes them only with the volumes", async () => {
  const records = ["kubelet/trusted-symlinks.json", "kubelet/untrusted-directories.json"];
  const dataDirectory = dataDirectoryWith([...nodeFiles, ...records]);
  expect((await resetNode({ dataDirectory, keepData: false })).left).toEqual([]);
  expect(findUserData(dataDirectory).map(({ type }) => type)).toEqual(["path records", "path records"]);
  await resetNode({ dataDirectory, keepData: false, deleteVolumes: true });
  expect(existsSync(dataDirectory)).toBe(false);
});

test("a reset of a node without user data removes everything", async () => {
  const dataDirectory = dataDirectoryWith(nodeFiles);
  await resetNode({ dataDirectory, keepData: false });
  expect(existsSync(dataDirectory)).toBe(false);
});

const foreignFiles = [
  "audit/2025.pdf",
  "backups/taxes.tar",
  "films/holiday.mkv",
  "history/diary.txt",
  "kubelet/seccomp/profile.json",
  "kubelet/volumes/photos/1.jpg",
  "node.json.bak",
  "providers/key",
];

test("a reset deletes no file that kubun did not create, follows no link, and lists what it left", async () => {
  const dataDirectory = dataDirectoryWith([...userFiles, ...nodeFiles, ...foreignFiles]);
  const elsewhere = dataDirectoryWith(["images/precious"]);
  symlinkSync(elsewhere, join(dataDirectory, "runtime"));
  const outcome = await resetNode({ dataDirectory, keepData: false, deleteVolumes: true });
  expect([filesIn(dataDirectory), filesIn(elsewhere)]).toEqual([foreignFiles, ["images/precious"]]);
  expect(outcome.left).toHaveLength(foreignFiles.length + 1);
  expect(outcome.left).toContainEqual({ type: "foreign", path: join(dataDirectory, "films") });
  expect(outcome.left).toContainEqual({ type: "link target", path: elsewhere });
});

test("a reset does not treat directories as kubun's by name alone when no node exists", async () => {
  const files = ["pki/ca.key", "upgrade/plan.txt"];
  const dataDirectory = dataDirectoryWith(files);
  expect(await resetNode({ dataDirectory, keepData: false, deleteVolumes: true })).toEqual({
    hadNode: false,
    isChanged: false,
    left: ["pki", "upgrade"].map((name) => ({ type: "foreign", path: join(dataDirectory, name) })),
  });
  expect(filesIn(dataDirectory)).toEqual(files);
});

test("a reset without a node is a no-op unless it deletes volumes", async () => {
  const reset = (dataDirectory: string) => resetNode({ dataDirectory, keepData: false, deleteVolumes: true });
  const empty = testDirectory();
  expect([(await reset(empty)).isChanged, existsSync(empty)]).toEqual([false, true]);
  expect(await reset(dataDirectoryWith(userFiles))).toEqual({ hadNode: false, isChanged: true, left: [] });
});

/**
 * Adds a node without containers or network, whose pod `uid` has a log. Returns the log directory. The data directory
 * must not contain `providers/local`, or a reset would remove network devices from the host.
 */
function addNode(dataDirectory: string): string {
  const podLogsDir = dataDirectoryWith(["shop_db_uid/db/0.log", "shop_db_foreign/db/0.log"]);
  mkdirSync(join(dataDirectory, "kubelet/pods/uid"), { recursive: true });
  writeNodeFile(join(dataDirectory, "node.json"), { ...sampleNodeFile, podLogsDir });
  return podLogsDir;
}

test.each([
  [true, ["containers"], ["data/kubelet/volumes/pvc-1/table", "data/node.json", "data/pki/ca.key"]],
  [false, ["containers", "data"], []],
])(
  "a reset with keepData=%p takes the steps %j, and removes only its own pods' logs",
  async (keepData, expected, files) => {
    const dataDirectory = dataDirectoryWith(["pki/ca.key", "kubelet/volumes/pvc-1/table"]);
    const podLogsDir = addNode(dataDirectory);
    symlinkSync("missing", join(dataDirectory, "runtime"));
    const steps: string[] = [];
    const outcome = await resetNode({
      dataDirectory,
      keepData,
      deleteVolumes: true,
      onStep: (step) => void steps.push(step),
    });
    expect(outcome).toEqual({ hadNode: true, isChanged: true, left: [] });
    expect([steps, filesIn(dirname(dataDirectory)), readdirSync(podLogsDir)]).toEqual([
      expected,
      files,
      ["shop_db_foreign"],
    ]);
  },
);

test("a reset removes empty driver socket directories", async () => {
  const dataDirectory = testDirectory();
  const driverDir = dataDirectoryWith(["plugins/driver/state"]);
  mkdirSync(join(driverDir, "device-plugins"));
  writeNodeFile(join(dataDirectory, "node.json"), { ...sampleNodeFile, driverDir });
  await resetNode({ dataDirectory, keepData: false });
  expect(readdirSync(driverDir)).toEqual(["plugins"]);
});

test("a reset deletes nothing while an agent is running", async () => {
  const dataDirectory = dataDirectoryWith(nodeFiles);
  const lock = await createFileDisk().lock(join(dataDirectory, "member/lock"));
  await expect(resetNode({ dataDirectory, keepData: false }).finally(() => lock.release())).rejects.toThrow(
    "stop it first",
  );
  expect(filesIn(dataDirectory)).toEqual(nodeFiles.toSorted());
});

test.each<[string, string[], string[], string[]]>([
  [
    "retired and current keys",
    userFiles.slice(0, 1),
    ["encryption.keys", "encryption.keys.retired"],
    ["encryption.keys.retired\nencryption.keys\n"],
  ],
  ["no keys without backups", [], ["encryption.keys"], []],
  ["no keys of a node that has none", userFiles.slice(0, 1), [], []],
])("a reset keeps %s", async (_, files, keyFiles, expected) => {
  const dataDirectory = dataDirectoryWith(files);
  addNode(dataDirectory);
  mkdirSync(join(dataDirectory, "backups"), { recursive: true });
  for (const name of keyFiles) writeFileSync(join(dataDirectory, name), `${name}\n`);
  await resetNode({ dataDirectory, keepData: false });
  const kept = findUserData(dataDirectory).filter(({ type }) => type === "keys");
  expect(kept.map(({ path }) => readFileSync(path, "utf8"))).toEqual(expected);
  for (const { path } of kept) expect(path).toMatch(/kept-\d{8}T\d{6}Z$/);
});

test("a first start that fails before it has joined leaves nothing behind", async () => {
  const root = testDirectory();
  const found = scanDataDirectory(root);
  const podLogsDir = addNode(root);
  await undoFirstStart(root, { found, made: undefined });
  expect([readdirSync(root), readdirSync(podLogsDir)]).toEqual([[], ["shop_db_foreign"]]);
});

test("the size of user data is measured", async () => {
  expect(await userDataSizeBytes({ type: "volume", path: dataDirectoryWith(["table"]) })).toBeGreaterThan(0);
});

test.each([
  ["\0\0", []],
  ["the user's text", [".probe"]],
])("a lone .probe file with %j is removed only if a killed start has left it", async (content, remaining) => {
  const dataDirectory = dataDirectoryWith([".probe"]);
  writeFileSync(join(dataDirectory, ".probe"), content);
  await resetNode({ dataDirectory, keepData: false });
  expect(existsSync(dataDirectory) ? filesIn(dataDirectory) : []).toEqual(remaining);
});

/** Never extend this list. A node from 6773f193d was checked for collisions with these names only. */
const firstReleaseNames =
  `.probe admin.kubeconfig agent.previous agent.sock alerts.json api.sock audit backup-work backups
  encryption.keys encryption.keys.retired history http.sock kubelet kubelet-revocations.json kubelet.kubeconfig
  last-backup.db last-failure.json log-archive lost-writes member metrics network node.json offline offline.key
  pending-credentials pki providers quarantine registry rejoin restore.json revocations.json runtime sockets store.json
  tunnels upgrade`.split(/\s+/);

test("a name that is newer than the first release begins with kubun-, because the user's files may have any other", () => {
  const names = Object.values(dataPaths("/data")).map((path) => relative("/data", path).split("/")[0]!);
  expect(
    names.filter((name) => name !== "" && !name.startsWith("kubun-") && !firstReleaseNames.includes(name)),
  ).toEqual([]);
});
