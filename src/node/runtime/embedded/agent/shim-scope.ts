/**
 * Runs the shim in a transient systemd scope. Pause processes and monitors inherit that scope, so they survive the loss
 * of the agent's cgroup, as when systemd-oomd kills the service.
 *
 * @see https://systemd.io/CGROUP_DELEGATION/
 */
import { existsSync, readFileSync } from "node:fs";
import { runProgram } from "#lib/base/io.ts";
import { hostSearchPath } from "#lib/linux/io.ts";

/**
 * Returns false without systemd, and in a PID namespace that shares the host's /run, where systemd would take the shim's
 * PID for another process. Also returns false during a shutdown, when a new scope would wait for `agent stop`.
 */
export async function needsShimScope(): Promise<boolean> {
  if (!existsSync("/run/systemd/system") || readFileSync("/proc/1/comm", "utf8") !== "systemd\n") return false;
  const options = { exitCodes: "any", timeoutMs: 5_000, env: { PATH: hostSearchPath() } } as const;
  const result = await runProgram(["systemctl", "is-system-running"], options).catch(() => undefined);
  return result?.stdout.trim() !== "stopping";
}

const properties = [
  // Also keeps systemd from stopping the scope when the kernel kills one of its processes for lack of memory.
  "Delegate=yes",
  // Otherwise a shutdown would stop the scope while the agent is still stopping pods gracefully.
  "DefaultDependencies=no",
  "TasksMax=infinity",
];

/**
 * Returns a command that creates a scope and then executes `command` in the same process. A scope ends with its last
 * process, which may be long after its shim, so each shim needs a new `id`.
 */
export const inShimScope = (
  id: string,
  command: readonly string[],
  systemdVersion = readSystemdVersion(),
): readonly string[] => [
  "systemd-run",
  "--scope",
  "--quiet",
  "--collect",
  "--slice=system.slice",
  `--unit=kubun-shim-${id}`,
  "--description=kubun container shim and monitors",
  ...properties.map((property) => `--property=${property}`),
  ...(systemdVersion < 248 ? [] : ["--property=ManagedOOMPreference=omit"]),
  // systemd 258 expands variables by default, and versions before 254 lack this option.
  ...(command.some((word) => word.includes("$")) ? ["--expand-environment=no"] : []),
  "--",
  ...command,
];

/** Returns NaN if the output has no version. */
function readSystemdVersion(): number {
  const { stdout } = Bun.spawnSync(["systemd-run", "--version"], { env: { PATH: hostSearchPath() }, timeout: 5_000 });
  return Number(/^systemd (\d+)/.exec(stdout.toString())?.[1]);
}
