/** Builds the binaries of other versions into .cache/tools, for the tests of upgrades and for bench/earlier.ts. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { isWithin } from "#lib/base/index.ts";
import { mustRun } from "./run.ts";

/**
 * The oldest version that must work beside the present one. The previous commit alone would not show a format that
 * changes in two steps. Each release moves this to the commit of that release.
 */
const oldestCompatible = "aa6c4204f910815a5d648c02f09684ef5ccf8adf";

const builds = resolve(import.meta.dir, "..", ".cache", "tools", "agents");
const buildMsMax = 20 * 60_000;

export const earlierVersions = ["previous commit", "oldest compatible commit"] as const;
export type EarlierVersion = (typeof earlierVersions)[number];

/** Why the earlier commits cannot be built, or undefined. */
export function historyObstacle(): string | undefined {
  const hasCommits = Bun.which("git") !== null && earlierVersions.every((version) => commitOf(version) !== undefined);
  return hasCommits ? undefined : "this copy of the repository lacks the history of Git";
}

/** The path of the binary. It is undefined before `ensureEarlierAgents` has built it. */
export function builtAgent(version: EarlierVersion): string | undefined {
  const path = historyObstacle() ? undefined : join(builds, commitOf(version)!);
  return path && existsSync(path) ? path : undefined;
}

/** Rejects with the output of the step that fails. */
export async function ensureEarlierAgents(): Promise<void> {
  for (const version of earlierVersions) await ensureEarlierAgent(version);
  if (!existsSync(nextMinorAgent())) await build("HEAD", { path: nextMinorAgent(), edit: raiseMinorVersion });
}

/**
 * No commit with `agent upgrade` has served another minor version of Kubernetes. So this binary is the last commit, and says that it
 * serves the next one. It exists after `ensureEarlierAgents`.
 */
export const nextMinorAgent = (): string =>
  join(builds, `${git("log", "-1", "--format=%H", "--", "src", "cmd")}-next-minor`);

function raiseMinorVersion(sources: string): void {
  const path = join(sources, "src/api/release.ts");
  writeFileSync(
    path,
    readFileSync(path, "utf8").replace(/minor: (\d+)/, (_, minor) => `minor: ${Number(minor) + 1}`),
  );
}

export async function ensureEarlierAgent(version: EarlierVersion): Promise<void> {
  if (!builtAgent(version)) await build(commitOf(version)!, { path: join(builds, commitOf(version)!) });
}

/** The previous commit is the last one whose sources differ from the present ones, unless KUBUN_PREVIOUS names another. */
function commitOf(version: EarlierVersion): string | undefined {
  const hashOf = (name: string) => git("rev-parse", "--verify", `${name}^{commit}`);
  if (version === "oldest compatible commit") return hashOf(oldestCompatible);
  if (process.env.KUBUN_PREVIOUS) return hashOf(process.env.KUBUN_PREVIOUS);
  const isClean = git("status", "--porcelain", "--", "src", "cmd") === "";
  return hashOf(isClean ? `${git("log", "-1", "--format=%H", "--", "src", "cmd")}~1` : "HEAD");
}

function git(...words: readonly string[]): string | undefined {
  const { success, stdout } = Bun.spawnSync(["git", ...words]);
  return success ? stdout.toString().trim() : undefined;
}

/** A binary with changed sources is never measured, so it gets the quick kind of code. */
async function build(
  commit: string,
  { path, edit }: { path: string; edit?: (sources: string) => void },
): Promise<void> {
  mkdirSync(builds, { recursive: true });
  const cwd = mkdtempSync(join(builds, "build-"));
  try {
    await mustRun(["git", "archive", "--output", join(cwd, "sources.tar"), commit]);
    await mustRun(["tar", "-xf", "sources.tar"], { cwd });
    const hasSameDependencies = readFileSync(join(cwd, "package-lock.json")).equals(readFileSync("package-lock.json"));
    // Bun names an embedded file by its relative path. From a cache outside of the repository, that path leads through a folder
    // such as /root or /tmp, and the program would then take that folder for existing in every layer that it unpacks.
    const isCacheInside = isWithin(realpathSync(cwd), realpathSync("."));
    if (hasSameDependencies && isCacheInside) symlinkSync(resolve("node_modules"), join(cwd, "node_modules"));
    edit?.(cwd);
    await mustRun(["npm", "run", "build", ...(edit ? ["--", "--bytecode"] : [])], { cwd, timeoutMs: buildMsMax });
    renameSync(join(cwd, "dist/agent"), path);
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}
