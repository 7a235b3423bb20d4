/** Runs mutated code, which may delete or kill anything, in a disposable copy of the repository under bubblewrap. */
import { cpSync, mkdirSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { lastLine, run, type RunResult } from "../run.ts";
import { delayedJitEnv } from "../test/execute.ts";
import { ensureTool } from "../tools.ts";

export interface SandboxOptions {
  readonly timeoutMs: number;
  readonly env?: Readonly<Record<string, string>>;
  /** A directory of this machine that the command may write to. Never pass it to mutated code. */
  readonly writable?: string;
}

export interface Sandbox extends Disposable {
  /** The copy's path outside of the sandbox. */
  readonly directory: string;
  /**
   * Runs a command in the copy, without capabilities and in new namespaces of every kind. It can write only to its own
   * temporary file systems, so one mutant cannot affect the next.
   */
  run(command: readonly string[], options: SandboxOptions): Promise<RunResult>;
}

/** The copy's path inside of the sandbox. */
export const sandboxRoot = "/kubun";

/** Other directories are hidden, because a read-only mount does not protect the sockets in it. */
const systemDirectories = ["/usr", "/bin", "/sbin", "/lib", "/lib64", "/etc", "/sys"];
const sharedDirectories = ["node_modules", ".cache/tools"];
const temporaryBytesMax = 2 * 1024 ** 3;
const tmpfs = (path: string) => ["--size", String(temporaryBytesMax), "--tmpfs", path];
const copySnapshots = ["sh", "-c", 'cp -r /snapshots/. . && exec "$@"', "sh"];

/** Copies `paths` from the current directory. Rejects if this machine cannot isolate a process. */
export async function createSandbox(paths: readonly string[]): Promise<Sandbox> {
  const bubblewrap = Bun.which("bwrap") ?? (await ensureTool("bubblewrap"));
  const directory = mkdtempSync(join(tmpdir(), "kubun-mutation-"));
  for (const path of paths) cpSync(path, join(directory, path), { recursive: true });
  for (const path of sharedDirectories) {
    for (const root of [".", directory]) mkdirSync(join(root, path), { recursive: true });
  }
  const isolation = [
    ["--unshare-all", "--unshare-user", "--die-with-parent", "--new-session", "--clearenv"],
    ["--uid", "1000", "--gid", "1000", "--cap-drop", "ALL"],
    ...systemDirectories.map((path) => ["--ro-bind-try", path, path]),
    ["--dev", "/dev", "--proc", "/proc", "--remount-ro", "/proc"],
    ...["/tmp", "/var/tmp"].map(tmpfs),
    ["--ro-bind", directory, sandboxRoot, "--chdir", sandboxRoot],
    ...sharedDirectories.map((path) => ["--ro-bind", realpathSync(path), join(sandboxRoot, path)]),
    // Bun opens a snapshot file for writing even if it only compares, so each command gets its own copies.
    ["--dir", "/snapshots"],
    ...paths
      .filter((path) => path.endsWith(".snap"))
      .flatMap((path) => [
        ["--ro-bind", join(directory, path), join("/snapshots", path)],
        tmpfs(join(sandboxRoot, dirname(path))),
      ]),
    ["--setenv", "HOME", "/tmp", "--setenv", "PATH", `${sandboxRoot}/node_modules/.bin:/usr/bin:/bin`],
  ].flat();
  const sandbox: Sandbox = {
    directory,
    run(command, { timeoutMs, env = {}, writable }) {
      const variables = Object.entries({ ...delayedJitEnv, ...env }).flatMap(([name, value]) => [
        "--setenv",
        name,
        value,
      ]);
      const mounts = [...(writable ? ["--bind", writable, writable] : []), "--remount-ro", "/"];
      const isolated = [bubblewrap, ...isolation, ...variables, ...mounts, ...copySnapshots, ...command];
      // If a mutant exhausts the memory, the kernel must kill that mutant rather than another process.
      return run(["choom", "-n", "1000", "--", ...isolated], { timeoutMs });
    },
    [Symbol.dispose]: () => rmSync(directory, { recursive: true, force: true }),
  };
  const { code, stderr } = await sandbox.run(["bun", "--version"], { timeoutMs: 60_000 });
  if (code === 0) return sandbox;
  sandbox[Symbol.dispose]();
  throw new Error(`cannot create a sandbox: ${lastLine(stderr)}. Allow user namespaces, or run the command as root.`);
}
