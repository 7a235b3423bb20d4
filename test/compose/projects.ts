/**
 * Runs the Compose projects in `projects`. Each project's `probes` file lists shell commands with their expected
 * output. A command after `$ ` runs once; a command after `~ ` is retried until its output matches. `compose` runs the
 * implementation under test.
 */
import { cpSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "#scripts/run.ts";
import { eventually } from "../support/eventually.ts";

const projects = join(import.meta.dir, "projects");
export const projectNames: readonly string[] = readdirSync(projects).toSorted();

export interface ComposeEngine {
  /** These words stand for `docker compose`. */
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

export interface ProjectRun {
  /** It is the time of `up --wait`. */
  readonly upMs: number;
  readonly probes: number;
  /** Each text describes a probe with a wrong answer. */
  readonly wrong: readonly string[];
}

/** The project is copied into `scratch`, which must be new for it. Rejects if it does not start or go. */
export async function runProject(name: string, { command, env }: ComposeEngine, scratch: string): Promise<ProjectRun> {
  const cwd = join(scratch, name);
  cpSync(join(projects, name), cwd, { recursive: true });
  const prelude = `compose() { ${command.join(" ")} "$@"; }; get() { curl -fs -m 3 --noproxy '*' "$@"; }`;
  const shell = (line: string) => run(["bash", "-c", `${prelude}; ${line}`], { cwd, env, timeoutMs: 120_000 });
  const must = async (line: string) => {
    const { code, stderr } = await shell(line);
    if (code !== 0) throw new Error(`${name}: ${line}: ${stderr}${(await shell("compose logs")).stdout}`);
  };
  const probes = [...readFileSync(join(cwd, "probes"), "utf8").matchAll(/^([$~]) (.*)\n((?:(?![$~] ).*\n)*)/gm)];
  const wrong: string[] = [];
  try {
    const beganMs = performance.now();
    await must("compose up --wait");
    const upMs = performance.now() - beganMs;
    for (const [, kind, line = "", expected] of probes) {
      let last = { stdout: "", stderr: "" };
      const isRight = async () => (last = await shell(line)).stdout === expected;
      const hasPassed = kind === "$" ? await isRight() : await eventually(line, isRight, 30_000).catch(() => false);
      if (!hasPassed) wrong.push(`${line}: ${JSON.stringify(last)} instead of ${JSON.stringify(expected)}`);
    }
    return { upMs, probes: probes.length, wrong };
  } finally {
    await must("compose down -v");
  }
}
