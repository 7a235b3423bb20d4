/** Opens the data directories, the snapshot and the backups of an old commit's cluster with the current binary. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { cpSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import type { RootCauseProblem } from "#api/problems/index.ts";
import type { Backup } from "#features/backup/api/index.ts";
import type { OldCommit } from "#scripts/released-commits.ts";
import { skipReason } from "../e2e/harness.ts";
import { agentPath } from "../support/cluster.ts";
import { withConsequences } from "../support/problems.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { composeProjects } from "./features/applications.ts";
import { joinTokens } from "./features/credentials.ts";
import type { Feature, Source } from "./features/feature.ts";
import { findUnknownKeys } from "./features/objects.ts";
import { expectNotes, postgres } from "./features/volumes.ts";
import { featuresOf, fill, type FillOptions, type Recording } from "./fill.ts";
import { hashFiles, restoreBackup, restoreSnapshot } from "./restore.ts";
import { isSince, paths, Site, until } from "./site.ts";

interface Subject {
  readonly site: Site;
  readonly recording: Recording;
}

export function describeUpgradeFrom(old: OldCommit, size: FillOptions): void {
  const title = `data of ${old.commit.slice(0, 8)} (format ${old.format})`;
  describe.skipIf(cannotRun(skipReason, noTool("applications")))(title, () => {
    const untouchedBackups = join(testDirectory(), "backups");
    let site: Site;
    let recording: Recording;
    const subject = (): Subject => ({ site, recording });

    beforeAll(async () => {
      site = await Site.create(old);
      recording = await fill(site, size);
      await Promise.all(site.nodes.map((node) => node.stop()));
      cpSync(paths.backups, untouchedBackups, { recursive: true });
    });

    afterAll(() => site?.[Symbol.asyncDispose]());

    describe("after the conversion", () => describeConversion(old, subject));

    describe("after a snapshot restore", () => {
      beforeAll(async () => {
        await site.destroyNodes();
        await restoreSnapshot(site);
      });
      testFeatures(old, "snapshot", subject);
    });

    describe("after a backup restore on a new machine", () => {
      beforeAll(async () => {
        await site.destroyNodes();
        const hostPaths = isSince(old, "bfdd4525") ? [paths.media, join(paths.project, "uploads")] : [];
        for (const path of [paths.backups, ...hostPaths]) rmSync(path, { recursive: true });
        cpSync(untouchedBackups, paths.backups, { recursive: true });
        await restoreBackup(site);
      });
      testFeatures(old, "backup", subject);

      test("the repository is unchanged", () => expect(hashFiles(paths.backups)).toEqual(hashFiles(untouchedBackups)));
    });
  });
}

function testFeatures(old: OldCommit, source: Source, subject: () => Subject): void {
  for (const [index, feature] of featuresOf(old, source).entries()) {
    (index === 0 ? test : test.concurrent)(feature.name, () => {
      const { site, recording } = subject();
      return feature.check(site, recording.features[feature.name], source);
    });
  }
}

function describeConversion(old: OldCommit, subject: () => Subject): void {
  let inodes: readonly string[];
  let repository: Readonly<Record<string, string>>;

  beforeAll(async () => {
    const { site } = subject();
    inodes = findVolumeFiles(site);
    repository = hashFiles(paths.backups);
    for (const node of site.nodes) node.binary = agentPath;
    await Promise.all(site.nodes.toReversed().map((node) => (node === site.first ? node.start() : node.join())));
  });

  testFeatures(old, "data directory", subject);

  test("no volume has been copied", () => {
    expect(inodes.length).toBeGreaterThan(4);
    expect(findVolumeFiles(subject().site)).toEqual(expect.arrayContaining([...inodes]));
  });

  test("agent status reports no false problem", () => untilNoFalseProblem(subject().site));

  const testUse = (feature: Feature) => {
    test.concurrent(`work continues with ${feature.name}`, () => {
      const { site, recording } = subject();
      return feature.use!(site, recording.features[feature.name]);
    });
  };
  for (const feature of featuresOf(old)) if (feature.use && feature !== joinTokens) testUse(feature);

  test("the old backups restore namespaces and a volume, and stay unchanged", async () => {
    await restoreParts(subject());
    expect(hashFiles(paths.backups)).toEqual(repository);
  });

  test("the old snapshot and backups are listed and intact, and a new backup joins them", () =>
    continueBackups(subject()));

  // This is last, because it adds a node that only simulates its containers.
  testUse(joinTokens);
}

/** Identifies some files of each volume and snapshot. The birth time tells a reused inode from the original. */
const findVolumeFiles = ({ nodes }: Site): readonly string[] =>
  nodes.flatMap(({ dataDirectory }) =>
    [
      ...new Bun.Glob("{volumes,snapshots}/**/{note,PG_VERSION}").scanSync({
        cwd: join(dataDirectory, "kubelet"),
        absolute: true,
      }),
    ].map((path) => {
      const { ino, birthtimeMs } = statSync(path);
      return `${readFileSync(path, "utf8").trim()} in inode ${ino}, born ${birthtimeMs}`;
    }),
  );

async function untilNoFalseProblem(site: Site): Promise<void> {
  // The first release could not back up bind mounts.
  const isTrue = ({ code }: RootCauseProblem) => code === "VolumeNotInBackup" && !isSince(site.old, "bfdd4525");
  await until("agent status reports no false problem", async () => {
    const { stdout } = await site.run([agentPath, "status", "-o", "json"]);
    const problems = withConsequences<RootCauseProblem>(JSON.parse(stdout).problems);
    expect(problems.filter((problem) => !isTrue(problem))).toEqual([]);
    return true;
  });
}

/** The namespaces come from the last backup, and the volume from the first. */
async function restoreParts({ site, recording: { backups, features } }: Subject): Promise<void> {
  const restoreNamespace = async (namespace: string, feature: Feature) => {
    await site.agent("delete namespace", namespace);
    await site.agent(`backup restore ${backups.at(-1)} -n ${namespace} --yes`);
    await feature.check(site, features[feature.name], "backup");
  };
  const restoreVolume = async () => {
    await site.runPod("echo forget > /data/note", { claim: "notes" });
    await site.agent(`volume restore notes --backup ${backups[0]} --yes`);
    await expectNotes(site, "notes");
  };
  await Promise.all([restoreNamespace("bank", postgres), restoreNamespace("shop", composeProjects), restoreVolume()]);
  expect(await findUnknownKeys(site)).toEqual([]);
}

async function continueBackups({ site, recording }: Subject): Promise<void> {
  const completed = async () =>
    (await site.json<Backup[]>("backup list"))
      .filter(({ status }) => status?.phase === "Completed")
      .map(({ metadata }) => metadata.name);
  await site.agent("snapshot verify", paths.snapshot);
  expect((await completed()).toSorted()).toEqual(recording.backups.toSorted());
  expect(await site.json("get backupschedule default")).toMatchObject({
    spec: { schedule: "0 3 29 2 *", keep: { last: 9 } },
  });
  for (const name of recording.backups) expect(await site.agent("backup verify", name)).toContain("intact");

  // The first release has left its bind mounts undecided, with which no backup is complete.
  const { stdout } = await site.run([agentPath, "status", "-o", "json"]);
  for (const { code, parameters } of withConsequences<RootCauseProblem>(JSON.parse(stdout).problems))
    if (code === "VolumeNotInBackup") await site.agent("volume include", String(parameters["source"]));
  await site.agent("backup create --to", paths.backups);
  const added = (await completed()).find((name) => !recording.backups.includes(name))!;
  const listed = await site.agent(`backup list --from ${paths.backups} --password-file ${paths.password}`);
  for (const name of [recording.backups[0]!, added]) expect(listed).toContain(name);
  await site.agent(`backup restore ${added} --claim notes --as notes-again --yes`);
  await expectNotes(site, "notes-again");
}
