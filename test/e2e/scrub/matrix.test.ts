/**
 * Damages every file of each declared kind, in each way, running and stopped, on one node and on three. kubun must heal,
 * or name the file and print a remedy, which the test runs. `test:long` runs the whole matrix, and other tiers a sample.
 */
import { expect, test } from "bun:test";
import * as fs from "node:fs";
import type { Problem } from "#api/problems/index.ts";
import { type FileKindName, fileKindOf, fileKinds } from "#app/config/data-directory/file-kinds.ts";
import { withoutMirrorSuffix } from "#lib/base/io.ts";
import { mustRun } from "#scripts/run.ts";
import { damages } from "../../support/damage.ts";
import { eventually } from "../../support/eventually.ts";
import { isLongRun } from "../../support/long-run.ts";
import { cannotRun } from "../../support/skip.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { skipReason } from "../harness.ts";
import { busyboxImage, importBusybox } from "../images.ts";
import { Site } from "./site.ts";

/** Every other kind must have a file on the test's node. */
const exemptKinds: Partial<Record<FileKindName, string>> = {
  volume: "kubun cannot check its contents; no-source.test.ts replaces a whole volume",
  repository: "the tests in ../backup damage repositories",
  registryBlob: "the registry's own tests damage its blobs",
  binary: "an upgrade checks each binary's digest before it runs it",
};

const allKinds = (Object.keys(fileKinds) as FileKindName[]).filter((name) => !exemptKinds[name]);
const hasChecksum = (name: FileKindName): boolean => fileKinds[name].detection === "checksum";

/**
 * Several kinds are damaged at once, to save time. Kinds with checksums that share a directory may be repaired from each
 * other, so they are in different groups.
 */
const byDirectory = Map.groupBy(allKinds.filter(hasChecksum), (name) => fileKinds[name].paths[0].split("/")[0]);
const rankOf = (name: FileKindName) => Math.max(...byDirectory.values().map((names) => names.indexOf(name)));
const groups = Array.from(
  Map.groupBy(allKinds, rankOf),
  ([rank, kinds]) => [rank < 0 ? "small files" : kinds.join(", "), kinds] as const,
);

interface Cell {
  readonly size: number;
  readonly kinds: readonly FileKindName[];
  readonly damage: keyof typeof damages;
  readonly state: "running" | "stopped";
}

const sample = ["1 node: small files flipped while running", "1 node: small files deleted while stopped"];

for (const size of [1, 3]) {
  for (const [group, kinds] of groups) {
    for (const damage of ["flipped", "truncated", "deleted"] as const) {
      for (const state of ["running", "stopped"] as const) {
        const title = `${size} ${size === 1 ? "node" : "nodes"}: ${group} ${damage} while ${state}`;
        if (isLongRun || sample.includes(title))
          test.skipIf(cannotRun(skipReason))(title, () => runCell({ size, kinds, damage, state }));
      }
    }
  }
}

async function runCell({ size, kinds, damage, state }: Cell): Promise<void> {
  await using site = new Site(size);
  await site.start();
  await createFiles(site, kinds);

  if (state === "stopped") await site.must("stop");
  const files = await site.files();
  const pathsOf = (names: readonly FileKindName[]) => files.filter((entry) => isOfKind(entry, names)).map(site.pathOf);
  const keys = fs.globSync(site.pathOf("{pki/*ca.key,pki/node.key,encryption.keys}"));
  const readKeys = () => keys.flatMap((path) => fs.readFileSync(path, "utf8").split("\n"));
  const keysBefore = readKeys();
  for (const path of pathsOf(kinds)) applyDamage(damage, path);
  const provider = site.pathOf("providers/cloud");
  const readProvider = () => fs.existsSync(provider) && fs.readFileSync(provider, "utf8");
  const edited = readProvider();

  if (state === "stopped") await startVictim(site);
  else {
    await eventually("the kubeconfig works", async () => (await site.agent("get", "nodes")).code === 0, 90_000);
    const error = await site.backUp();
    // Only a single node can lose the last copy of an image.
    if (size === 1 && kinds.includes("imageBlob")) expect(error).toContain(busyboxImage);
    else {
      expect(error).toBeUndefined();
      await site.expectRestorable();
    }
  }
  await site.agent("check");
  const reported = await followRemedies(site);

  // A log that still begins with its first entry replaces the snapshot.
  const isRedundant = (name: FileKindName) =>
    "mayBeDeleted" in fileKinds[name] || (name === "raftSnapshot" && files.includes("member/0000000000000001.log"));
  const mustBeNamed = kinds
    .filter((name) => hasChecksum(name) || fileKinds[name].detection === "mirror")
    .filter((name) => !(damage === "deleted" && isRedundant(name)));
  expect(mustBeNamed.filter((name) => !namesAny(reported + site.victim.output, pathsOf([name])))).toEqual([]);
  expect(reported).toMatch(/FilesRepaired|Damaged|ImageUnavailable|Store/);

  // The repairs must be on disk, and the pod must not have been forgotten.
  await site.victim.stop();
  await site.victim.start();
  await site.recreatePod();
  await site.expectData();
  // A recovery adds the retired keys.
  expect([site.countWriters(), readKeys(), readProvider()]).toEqual([1, expect.arrayContaining(keysBefore), edited]);
  await followRemedies(site);

  if (state === "stopped") {
    await site.writeRow();
    expect(await site.backUp()).toBeUndefined();
    await site.expectRestorable();
  }
}

const isOfKind = (entry: string, kinds: readonly FileKindName[]): boolean =>
  entry === withoutMirrorSuffix(entry) && kinds.some((name) => name === fileKindOf(entry)?.name);

/** A layer and the store are named by their directories. */
const namesAny = (text: string, paths: readonly string[]): boolean =>
  paths.some((path) => text.includes(/layers\/\d+|\/member/.exec(path)?.[0] ?? path));

/** Makes the node create files of these kinds, and checks that all of its files have a kind. */
async function createFiles(site: Site, kinds: readonly FileKindName[]): Promise<void> {
  if (kinds.includes("raftSnapshot")) await site.compactLog();
  await Bun.write(site.pathOf("providers/cloud"), "#!/bin/sh\n");
  for (const name of ["encryption.keys.retired", "encryption.keys.kept-1"])
    await Bun.write(site.pathOf(name), `${new Uint8Array(32).toBase64()}\n`);
  await site.must("snapshot", "save");
  expect(await site.backUp()).toBeUndefined();

  await eventually("a file of each kind", async () => {
    const files = await site.files();
    expect(kinds.filter((name) => !files.some((entry) => isOfKind(entry, [name])))).toEqual([]);
    return true;
  });
  const files = (await Promise.all(site.nodes.map((node) => site.files(node)))).flat();
  expect(files.filter((entry) => !fileKindOf(withoutMirrorSuffix(entry)))).toEqual([]);
}

function applyDamage(damage: keyof typeof damages, path: string): void {
  try {
    damages[damage](path);
  } catch (error) {
    // The kernel protects a running executable, and the node replaces some files all the time.
    if (!["ETXTBSY", "ENOENT"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
}

/** A single server with a failed store becomes ready only after its remedy. */
async function startVictim(site: Site): Promise<void> {
  const started = site.victim.start();
  await eventually("the node is ready", async () => {
    if (Bun.peek.status(started) !== "pending") return true;
    if (site.nodes.length > 1 || !site.victim.output.includes("store failed")) return false;
    const problem = (await site.problems()).find(({ code }) => code === "StoreFailed");
    const [, command] = /"agent (recover [^"]*)"/.exec(problem?.remedy ?? "") ?? [];
    return command !== undefined && site.must(...command.split(" "), "--yes");
  });
  await started;
}

/** Runs the remedies until the status has no problem, and returns all that it has reported. */
async function followRemedies(site: Site): Promise<string> {
  let reported = "";
  const isHealthy = async (): Promise<boolean> => {
    const problems = (await site.problems()).filter(({ code }) => !notices.includes(code));
    reported += JSON.stringify(problems);
    for (const problem of problems) await runRemedy(site, problem);
    expect(problems).toEqual([]);
    return true;
  };
  await eventually("no problem", isHealthy, 90_000);
  return reported;
}

/** Nothing can undo these losses, so their warnings expire instead. */
const notices = ["HistoryLost", "MetricsHistoryLost"];

async function runRemedy(site: Site, { code, remedy = "" }: Problem): Promise<void> {
  if (code === "ImageUnavailable" || code === "ImageDamaged") return importBusybox(site.victim);
  // A recovery returns to the time of the backup, which is before its verification.
  if (code === "BackupNotVerified") await site.agent("backup", "verify");
  if (code === "DamagedLayerInUse") return site.recreatePod();
  for (const [, command = ""] of remedy.matchAll(
    /"((?:rm|agent (?:snapshot save|encryption export|backup create|rotate-credentials --dismiss))\b[^"]*)"/g,
  )) {
    const [program, ...words] = command.replace(/ FILE$/, () => ` ${testDirectory()}/saved`).split(" ");
    await (program === "agent" ? site.must(...words) : mustRun(["sh", "-c", command]));
  }
}
