/** Cleans up everything that an embedded runtime left on this host. */
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { resolve } from "node:path";
import { detectCgroups, removeTreeSync, unmountTree } from "#lib/linux/io.ts";
import { readJsonFile } from "#lib/base/io.ts";
import { releaseBinary } from "./agent-binary.ts";
import { defaultRunDirectory } from "./embedded-runtime.ts";
import { StateFiles } from "../files.ts";
import { Sandbox } from "./sandbox.ts";
import { stopShim } from "./shim-supervisor.ts";
import {
  type ContainerRecord,
  containerRecordPath,
  containersPath,
  createdState,
  keptLayersPath,
  type SandboxRecord,
  sandboxesPath,
  sandboxRecordPath,
  type ShimConfig,
  shimConfigPath,
} from "../records.ts";

/**
 * Stops all of the directory's containers, unmounts everything and removes the sandboxes. Keeps images. No agent may be
 * using the directory. The caller must destroy the pod network separately.
 */
export async function destroyEmbeddedRuntime(
  directory: string,
  options: { readonly runDirectory?: string } = {},
): Promise<void> {
  const paths = { directory: resolve(directory), runDirectory: options.runDirectory ?? defaultRunDirectory(directory) };
  const cgroups = detectCgroups();
  for (const id of existsSync(sandboxesPath(paths)) ? readdirSync(sandboxesPath(paths)) : []) {
    const record = readJsonFile<SandboxRecord>(sandboxRecordPath(paths, id));
    const shim = readJsonFile<ShimConfig>(shimConfigPath(paths, id));
    if (!record || !shim || !cgroups) continue;
    const sandbox = new Sandbox(
      {
        ...paths,
        ...shim,
        // In a copied data directory, the record still names the original.
        directory: paths.directory,
        cgroups,
        now: () => Date.now(),
        stateFiles: new StateFiles(console.warn),
        warn: console.warn,
        changed: () => undefined,
      },
      record,
    );
    for (const containerId of readdirSync(containersPath(paths))) {
      const container = readJsonFile<ContainerRecord>(containerRecordPath(paths, containerId));
      if (container?.sandboxId === id) sandbox.containers.set(containerId, { record: container, state: createdState });
    }
    await sandbox.end();
    await sandbox.dispose();
  }
  // A non-root user cannot see the run directory, and has not started a shim.
  const hasRun = existsSync(paths.runDirectory);
  if (hasRun) await stopShim(paths);
  removeTreeSync(sandboxesPath(paths));
  removeTreeSync(containersPath(paths));
  removeTreeSync(keptLayersPath(paths));
  if (hasRun) {
    releaseBinary(paths.runDirectory);
    removeTreeSync(paths.runDirectory);
  }
}

/** Ends the shim and removes the runtime's mounts, but keeps all records. Throws if a sandbox is still running. */
export async function releaseEmbeddedRuntime(directory: string): Promise<void> {
  const runDirectory = defaultRunDirectory(directory);
  const findResidents = () => readdirSync("/proc").filter((pid) => isResidentOf(resolve(directory), pid));
  for (let polls = 0; findResidents().length > 0; polls++) {
    if (polls === 100) throw new Error(`the pod processes ${findResidents().join(", ")} have not exited; kill them`);
    await Bun.sleep(20);
  }
  await stopShim({ directory: resolve(directory), runDirectory });
  await unmountTree(runDirectory);
  removeTreeSync(runDirectory);
}

/** Recognizes pause processes and monitors without their records, which an outdated copy of the directory lacks. */
function isResidentOf(directory: string, pid: string): boolean {
  try {
    const [name = "", path = ""] = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
    if (!["/pause", "kubun-monitor"].includes(name) || !path.startsWith(`${directory}/`)) return false;
    return readlinkSync(`/proc/${pid}/ns/mnt`) === readlinkSync("/proc/self/ns/mnt");
  } catch {
    // The entry is not a process, or the process has exited.
    return false;
  }
}
