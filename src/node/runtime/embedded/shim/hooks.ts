/**
 * Hooks are host commands that prepare a container's files before its process starts (OCI `createContainer`, used by
 * CDI). They see the host's file system, including the container's root with all its mounts.
 */
import { closeSync, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import { cloneMountTree, kill } from "#lib/linux/io.ts";
import { MS, signals } from "#lib/linux/index.ts";
import { type ContainerHook, RuntimeError } from "../../types.ts";
import { writeJson } from "../files.ts";
import { planHook } from "../plan.ts";
import type { PauseProcess } from "./pause.ts";
import { type ChildProcessTable, openPipes } from "./shim-process.ts";

const ociVersion = "1.2.0";
const timeoutMsMax = 60_000;

export interface HookOptions {
  readonly children: ChildProcessTable;
  readonly pause: PauseProcess;
  readonly containerId: string;
  /** The container's OCI bundle. Its `root` subdirectory is the root file system. */
  readonly directory: string;
  readonly hooks: readonly ContainerHook[];
}

/** Runs the hooks in order for the waiting process `pid`. Throws `StartFailed` on the first failure. */
export async function runHooks(pid: number, options: HookOptions): Promise<void> {
  if (options.hooks.length === 0) return;
  writeJson(join(options.directory, "config.json"), { ociVersion, root: { path: "root" } });
  for (const hook of options.hooks) await runHook(hook, pid, options);
}

async function runHook(hook: ContainerHook, pid: number, options: HookOptions): Promise<void> {
  const { children, pause, containerId, directory } = options;
  const mountNamespace = openSync(`/proc/${pid}/ns/mnt`, "r");
  const host = cloneMountTree("/", { set: 0, propagation: MS.PRIVATE });
  const { child, stdin, stdout, stderr } = openPipes({ stdin: true, uid: 0 });
  const own = new Set([mountNamespace, host, ...child, stdin!]);
  const close = () => {
    for (const fd of own) closeSync(fd);
    own.clear();
  };
  try {
    const state = { ociVersion, id: containerId, status: "creating", pid, bundle: directory };
    writeSync(stdin!, JSON.stringify(state));
    const plan = { mountNamespace, host, rootDirectory: join(directory, "root"), stdio: child, hook };
    const steps = (statusFd: number) => planHook({ ...plan, statusFd });
    const { pid: hookPid, exited } = await children.start(pause.inside({ files: [...own], steps }), hook.path);
    close();
    // Kills the hook's whole process group: a surviving child would keep the output pipe open.
    const end = () => kill(-hookPid, signals.SIGKILL);
    const timer = setTimeout(end, Math.min(hook.timeoutMs ?? timeoutMsMax, timeoutMsMax));
    const output = await Promise.all([stdout, stderr!].map((fd) => new Response(Bun.file(fd).stream()).text()));
    const { exitCode } = await exited;
    clearTimeout(timer);
    if (exitCode === 0) return;
    const why = `hook ${hook.path} failed with code ${exitCode}: ${output.join("").trim()}`;
    throw new RuntimeError("StartFailed", why);
  } finally {
    close();
    closeSync(stdout);
    closeSync(stderr!);
  }
}
