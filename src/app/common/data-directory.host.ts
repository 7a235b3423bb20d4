/**
 * Checks that the data directory is writable and still contains the files needed for the next start.
 *
 * There are two tests. The first opens a file for writing, which fails once the file system is read-only or shut down.
 * It costs no disk I/O, so it runs often. The second is a synced write, which also detects a failing or hung disk. It
 * runs rarely, so that an idle node causes little disk I/O.
 */
import { access, constants, open, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { dataDirectoryComponent } from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import { errorMessage, repeat } from "#lib/base/index.ts";
import { hasMirror } from "#lib/base/io.ts";
import { defineHostComponent, startedComponent } from "../components/component.ts";
import type { NodeFileCluster } from "../config/data-directory/node-file.ts";
import type { DataPaths } from "../config/data-directory/paths.ts";
import { nodeIdentity } from "./node.ts";

const roundMs = 10_000;
const writePeriodMs = 10 * 60_000;
/** If a check takes longer than this, the disk is considered hung. */
const checkMsMax = 2 * 60_000;

export const dataDirectory = defineHostComponent({
  name: dataDirectoryComponent,
  runsIn: "agent",
  needs: { identity: nodeIdentity },
  onError: "restart",
  start({ world: { clock }, paths, identity }) {
    let problems: readonly ComponentProblem[] = [];
    let writtenMs = clock.monotonicMs();
    let checkingSinceMs: number | undefined;
    const cancel = repeat(clock, roundMs, async () => {
      checkingSinceMs = clock.monotonicMs();
      // After a failure, only a real write can mark the disk healthy again.
      const mustWrite = checkingSinceMs - writtenMs >= writePeriodMs || problems.some(isWriteFailure);
      if (mustWrite) writtenMs = checkingSinceMs;
      problems = [...(await checkWritable(paths, mustWrite)), ...(await checkFiles(paths, identity.cluster))];
      checkingSinceMs = undefined;
    });
    const health = (): readonly ComponentProblem[] =>
      checkingSinceMs !== undefined && clock.monotonicMs() - checkingSinceMs > checkMsMax
        ? [{ code: "DiskNotWritable", detail: `the disk that holds ${paths.root} is not responding` }]
        : problems;
    return startedComponent(health, cancel);
  },
  health: (health) => health(),
});

const isWriteFailure = ({ code }: ComponentProblem): boolean => code === "DiskNotWritable";

/** A full disk is reported separately, and some directories exist only after the first pod or volume. */
const harmlessErrors = new Set(["ENOENT", "ENOSPC", "EDQUOT"]);

async function checkWritable(paths: DataPaths, mustWrite: boolean): Promise<readonly ComponentProblem[]> {
  // Users may mount separate disks on these directories.
  const directories = [paths.root, paths.member, paths.runtime, paths.kubelet, join(paths.kubelet, "volumes")];
  const steps = [
    ...directories.map((directory) => () => access(directory, constants.W_OK)),
    async () => (await open(paths.node, constants.O_WRONLY)).close(),
    ...(mustWrite ? [() => writeProbe(paths.probe)] : []),
  ];
  for (const step of steps) {
    try {
      await step();
    } catch (error) {
      if (harmlessErrors.has((error as NodeJS.ErrnoException).code ?? "")) continue;
      return [{ code: "DiskNotWritable", detail: errorMessage(error) }];
    }
  }
  return [];
}

/** Overwrites the file in place, because creating and deleting one would write about 100 kB of metadata. */
export async function writeProbe(path: string): Promise<void> {
  await using file = await open(path, constants.O_WRONLY | constants.O_CREAT, 0o600);
  await file.write(new Uint8Array(4096));
  await file.sync();
}

async function checkFiles(paths: DataPaths, { role, memberId }: NodeFileCluster): Promise<readonly ComponentProblem[]> {
  const isServer = role === "server";
  const files = [paths.node, join(paths.pki, "ca.crt"), ...(isServer ? [join(paths.pki, "ca.key")] : [])];
  const missing: string[] = [];
  for (const path of files)
    if (!hasMirror(path) && (await isLost(stat(path).then(({ size }) => size > 0)))) missing.push(path);
  const hasLog = async () => (await readdir(paths.member)).some((name) => name.endsWith(".log"));
  if (isServer && memberId !== 0 && (await isLost(hasLog()))) missing.push(join(paths.member, "*.log"));
  return missing.length === 0 ? [] : [{ code: "DataFilesMissing", detail: `missing or empty: ${missing.join(", ")}` }];
}

/** Only ENOENT counts as lost. Other errors indicate a disk failure, which `checkWritable` reports. */
const isLost = (isPresent: Promise<boolean>): Promise<boolean> =>
  isPresent.then(
    (present) => !present,
    ({ code }: NodeJS.ErrnoException) => code === "ENOENT",
  );
