/** Namespace setup, seed parsing and result formatting shared by `agent chaos run` and `agent chaos components`. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { agentCommand, callAdminSocket } from "#app/index.ts";
import { parseIntegerFlag } from "#cli/arguments/whole-number.ts";
import { UsageError } from "#cli/errors.ts";

export const buildSelfImage = (dataDirectory: string) => callAdminSocket({ dataDirectory }, "buildSelfImage");

export function requireRoot(): void {
  if (process.getuid?.() === 0) return;
  throw new UsageError("a chaos run creates network namespaces and needs root; run it with sudo");
}

export function parseSeed(text = String(Math.floor(Math.random() * 1_000_000))): number {
  return parseIntegerFlag("--seed", text);
}

/**
 * Reruns this command in new network, mount and PID namespaces, which the kernel tears down when it exits. The shell is
 * PID 1 and reaps orphans.
 */
export async function reexecInNamespaces(seed: number): Promise<number> {
  const words = [...process.argv.slice(2), "--inside", "--seed", String(seed)];
  const unshare = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "--"];
  const init = ["sh", "-c", 'trap : INT; "$@"; exit $?', "sh"];
  const directory = mkdtempSync(join(tmpdir(), "kubun-"));
  const child = Bun.spawn([...unshare, ...init, ...agentCommand(), ...words], {
    env: { ...process.env, TMPDIR: directory },
    stdin: "inherit",
    stdout: "inherit",
    stderr: "inherit",
  });
  // This process outlives the run, so that it can remove its files.
  process.on("SIGINT", () => undefined);
  for (const signal of ["SIGTERM", "SIGHUP"] as const) process.on(signal, () => child.kill("SIGKILL"));
  const code = await child.exited;
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  return code;
}

export function formatViolations(violations: readonly string[]): string {
  if (violations.length === 0) return "all checks passed";
  return `CHECKS FAILED:\n${violations.map((each) => `  ${each}`).join("\n")}`;
}
