import { describe, expect, test } from "bun:test";
import * as fs from "node:fs";
import { join, relative } from "node:path";
import { repairCaFiles } from "#cluster/certificates/index.ts";
import {
  isKubeletClientQuarantined,
  updateKubeletQuarantine,
} from "#cluster/credential-rotation/kubelet-quarantine.ts";
import { createSystemWorld, readJsonFile, removeDurablySync, replaceFile, replaceFileSync } from "#lib/base/io.ts";
import { createKey, loadOrCreateClusterPki, openPkiDirectory, readPkiFiles } from "#lib/pki/index.ts";
import { Quarantine } from "#lib/scrub/io.ts";
import { damages } from "#test/support/damage.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { fileKindOf } from "../config/data-directory/file-kinds.ts";
import { keyFile } from "../config/data-directory/key-file.ts";
import { scanDataDirectory } from "../config/data-directory/ownership.ts";
import { dataPaths } from "../config/data-directory/paths.ts";
import { findUnrepairableFiles, scrubBeforeStart, scrubSmallFiles } from "./small-files.ts";

const world = createSystemWorld({ level: "error" });
const namespaceTags = "registry/namespaces/shop.1/tags.json";

async function createServer() {
  const paths = dataPaths(testDirectory());
  const directory = openPkiDirectory(paths.pki);
  const pki = await loadOrCreateClusterPki({
    directory,
    nodeName: "m1",
    apiServerNames: { dnsNames: ["m1"], ipAddresses: [] },
    kubeletAddresses: [],
    etcdAddresses: [],
    peer: undefined,
    nowMs: Date.now(),
  });
  const keys = keyFile(paths.encryptionKeys, paths.retiredEncryptionKeys);
  for (const _ of [1, 2]) keys.write([world.random.bytes(32), world.random.bytes(32)]);
  replaceFileSync(paths.alerts, '{"receiver":"aaaaaaaaaaaaaaaa1"}');
  replaceFileSync(join(paths.root, namespaceTags), '{"web:1":{}}');
  const scrub = () => scrubSmallFiles(world, paths);
  expect(scrub()).toEqual([]);
  const quarantine = new Quarantine(world, paths.quarantine);
  const repaired = () => quarantine.reports().map(({ path }) => relative(paths.root, path));
  return { paths, directory, pki, keys, scrub, quarantine, repaired };
}

const read = (path: string) => fs.readFileSync(path, "utf8");

test("every path of a data directory has a declared kind", () => {
  // The files in these directories have kinds of their own, which test/e2e/scrub checks on real nodes.
  const mixed = ["", "pki", "member", "kubelet", "runtime", "registry", "network", "backups", "upgrade"];
  const undeclared = Object.values(dataPaths("/"))
    .map((path) => relative("/", path))
    .filter((path) => ![path, `${path}/a.db`, `${path}/a.crt`].some(fileKindOf) && !mixed.includes(path));
  expect(undeclared).toEqual([]);
  expect(fileKindOf("kubelet/new.json")).toBeUndefined();
});

describe.each(Object.entries(damages))("a %s file", (name, damage) => {
  test.each(["pki/ca.key", "pki/ca.crt", "pki/apiserver.crt", "encryption.keys", "alerts.json", namespaceTags])(
    "%s is repaired from its mirror, kept and reported once",
    async (entry) => {
      const { paths, scrub, repaired } = await createServer();
      const path = join(paths.root, entry);
      const intact = read(path);
      damage(path);
      const damaged = name === "deleted" ? [] : [read(path)];
      expect([scrub(), scrub(), read(path), repaired()]).toEqual([[], [], intact, [entry]]);
      expect(fs.globSync(`${paths.quarantine}/*.damaged`).map(read)).toEqual(damaged);
    },
  );

  test("keeps its encryption keys when more are added before its repair", async () => {
    const { paths, keys } = await createServer();
    const wanted = [...keys.read(), world.random.bytes(32)];
    damage(paths.encryptionKeys);
    keys.write([...keys.read(), wanted.at(-1)!]);
    expect(keys.read().map((key) => key.toBase64())).toEqual(wanted.map((key) => key.toBase64()));
  });

  test("is never read, even before its repair", async () => {
    const { paths } = await createServer();
    const readAll = () => [readPkiFiles(paths.pki), readJsonFile(paths.alerts)];
    const before = readAll();
    for (const path of [join(paths.pki, "ca.key"), paths.alerts]) damage(path);
    expect(readAll()).toEqual(before);
  });

  test("never replaces the file that it mirrors", async () => {
    const { paths, scrub, repaired } = await createServer();
    const files = [paths.encryptionKeys, `${paths.encryptionKeys}.mirror`] as const;
    const before = files.map(read);
    damage(files[1]);
    expect([scrub(), files.map(read)]).toEqual([[], before]);
    // A power failure may truncate or lose a mirror, which says nothing about the disk.
    expect(repaired()).toEqual(name === "flipped" ? ["encryption.keys.mirror"] : []);
  });

  test("without a mirror is rewritten from a server's memory", async () => {
    const { paths, directory, pki, quarantine, repaired } = await createServer();
    const before = readPkiFiles(paths.pki);
    const entries = ["pki/ca.key", "pki/node.key", "pki/peer-ca.crt"];
    for (const entry of entries) for (const suffix of ["", ".mirror"]) damage(join(paths.root, entry + suffix));
    repairCaFiles(directory, pki, quarantine);
    expect([readPkiFiles(paths.pki), repaired().toSorted()]).toEqual([before, entries]);
  });
});

test("kubun's own changes are not damage, and are protected at once", async () => {
  const { paths, directory, pki, scrub, quarantine, repaired } = await createServer();
  for (const [index, replace] of [replaceFileSync, replaceFile].entries()) {
    const text = `{"receiver":"aaaaaaaaaaaaaaaa${index + 2}"}`;
    await replace(paths.alerts, text);
    expect(read(`${paths.alerts}.mirror`)).toEndWith(text);
  }
  removeDurablySync(paths.alerts);
  directory.write("node.key", createKey().key);
  repairCaFiles(directory, pki, quarantine);
  expect([scrub(), fs.existsSync(paths.alerts), repaired()]).toEqual([[], false, []]);
});

test("an administrator's edit is kept, and becomes the protected version", async () => {
  const { paths, keys, scrub, repaired } = await createServer();
  fs.appendFileSync(paths.encryptionKeys, `${world.random.bytes(32).toBase64()}\n`);
  expect([scrub(), repaired()]).toEqual([[], []]);
  expect(fs.globSync(`${paths.quarantine}/*encryption.keys.mirror.damaged`)).toHaveLength(1);
  damages.deleted(paths.encryptionKeys);
  scrub();
  expect(keys.read()).toHaveLength(3);
});

test("deleting the retired keys deletes their mirror", async () => {
  const { paths, scrub } = await createServer();
  fs.rmSync(paths.retiredEncryptionKeys);
  expect([scrub(), fs.globSync(`${paths.retiredEncryptionKeys}*`)]).toEqual([[], []]);
});

test("a start names a CA key that has no good copy, and reissues other keys only on a server", async () => {
  const { paths, directory, repaired } = await createServer();
  const ruin = (name: string) => ["", ".mirror"].forEach((suffix) => damages.flipped(join(paths.pki, name + suffix)));
  ruin("kubelet-server.key");
  expect(() => scrubBeforeStart(world, paths, "worker")).toThrow(/kubelet-server\.key is damaged.*agent join/);
  scrubBeforeStart(world, paths, "server");
  expect([directory.has("kubelet-server.key"), repaired()]).toEqual([false, ["pki/kubelet-server.key"]]);

  ruin("ca.key");
  expect(() => scrubBeforeStart(world, paths, "server")).toThrow(`${paths.pki}/ca.key is damaged`);
  expect(findUnrepairableFiles(paths)).toMatchObject([{ code: "DataFileDamaged" }]);
});

test("kubun owns its mirrors, but not a user's file with that suffix", async () => {
  const { paths } = await createServer();
  const own = join(paths.root, "debian.mirror");
  fs.writeFileSync(own, "mine");
  replaceFileSync(join(paths.root, "debian"), "");
  removeDurablySync(join(paths.root, "debian"));
  expect(scanDataDirectory(paths.root).foreign).toEqual([own]);
});

test.each(["server", "worker"] as const)(
  "a %s that restarts early in a rotation keeps its kubelet closed",
  async (role) => {
    const { paths, directory, scrub } = await createServer();
    const kubelet = { closeQuarantinedStreams: async () => {} };
    await updateKubeletQuarantine({ kubelet, directory } as never, {
      rotation: { id: "1", phase: "nodeKeys", newCas: "" },
    });
    scrubBeforeStart(world, paths, role);
    expect([scrub(), isKubeletClientQuarantined(directory, directory.read("admin.crt"))]).toEqual([[], true]);
  },
);
