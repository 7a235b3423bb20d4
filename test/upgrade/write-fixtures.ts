/**
 * Writes the archives in test/testdata/releases with the released binaries. Run it as root, after a build:
 *
 *     npx bun test/upgrade/write-fixtures.ts [COMMIT...]
 */
import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { ensureOldBinaries, type OldCommit, oldBinaryPath, releasedCommits } from "#scripts/released-commits.ts";
import { mustRun } from "#scripts/run.ts";
import { downloads } from "#scripts/test/downloads.ts";
import { fastResticDirectory } from "#scripts/test/fast-restic.ts";
import { cachedTool } from "#scripts/tools.ts";
import { removeTestDirectories, testDirectory } from "../support/test-directory.ts";
import { fill } from "./fill.ts";
import { fixturePath, type FixtureRecording } from "./fixtures.ts";
import { paths, Site } from "./site.ts";

/** A node creates these again: copies of the binary, reserved disk space, and the identities of this machine's disks. */
const omitted = ["data/runtime/bin", "data/member/reserve", "data/kubelet/file-systems.json*"];

async function writeFixture(old: OldCommit): Promise<void> {
  await using site = await Site.create(old);
  // The data may record the path of the binary.
  const binary = join(dirname(paths.busybox), "agent");
  copyFileSync(oldBinaryPath(old), binary);
  const filled = await fill(site, { isSmall: true, binary });
  await site.first.stop();

  const cwd = testDirectory();
  const recording: FixtureRecording = { ...filled, stoppedAtMs: Date.now() };
  writeFileSync(join(cwd, "recording.json"), JSON.stringify(recording));
  await mustRun(["cp", "-ax", site.first.dataDirectory, "data"], { cwd });
  await mustRun(["cp", "-a", dirname(paths.snapshot), "saved"], { cwd });
  const flags = [
    "--numeric-owner",
    "--sparse",
    "--xattrs",
    "--sort=name",
    ...omitted.map((path) => `--exclude=${path}`),
  ];
  await mustRun(["tar", ...flags, "-cf", "archive.tar", "recording.json", "data", "saved"], { cwd });
  const archive = Bun.zstdCompressSync(await Bun.file(join(cwd, "archive.tar")).bytes(), { level: 22 });
  mkdirSync(dirname(fixturePath(old)), { recursive: true });
  writeFileSync(fixturePath(old), archive);
  console.log(`${fixturePath(old)}: ${Math.round(archive.length / 1000)} kB`);
}

const prefixes = process.argv.slice(2);
const commits = releasedCommits.filter(
  ({ commit }) => prefixes.length === 0 || prefixes.some((each) => commit.startsWith(each)),
);

if (process.env.KUBUN_E2E === "1") {
  try {
    for (const old of commits) await writeFixture(old);
  } finally {
    removeTestDirectories();
  }
} else {
  await ensureOldBinaries(commits);
  for (const name of ["kubectl", "busybox", "fast restic"] as const) await downloads[name].ensure();
  const unshare = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const command = [
    ...unshare,
    "bash",
    "scripts/test/in-namespaces.sh",
    process.execPath,
    import.meta.path,
    ...prefixes,
  ];
  const env = {
    ...process.env,
    KUBUN_E2E: "1",
    KUBUN_KUBECTL: cachedTool("kubectl"),
    PATH: `${fastResticDirectory}:${process.env.PATH}`,
  };
  process.exitCode = await Bun.spawn(command, { env, stdio: ["ignore", "inherit", "inherit"] }).exited;
}
