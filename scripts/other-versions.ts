/** Builds other kubun versions into .cache/tools, for the upgrade test and the failover benchmarks. */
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
import { kubernetesRelease } from "#api/index.ts";
import { assert, clusterFormats, formatVersions, isWithin } from "#lib/base/index.ts";
import { mustRun } from "./run.ts";

export const builds = resolve(import.meta.dir, "..", ".cache", "tools", "agents");
const buildMsMax = 20 * 60_000;

/**
 * A simulated future release, built by patching the latest commit. It is two Kubernetes minor versions ahead, and adds a
 * cluster format in which pod IP allocations on disk and join tokens in the store are wrapped in a field `envelope`.
 */
export const futureRelease = {
  version: "99.0.0",
  kubernetesMinor: kubernetesRelease.minor + 2,
  clusterFormat: clusterFormats.max + 1,
  /** Differs only in its number, which the consensus thread writes. */
  raftLog: formatVersions.raftLog.readsMax + 1,
} as const;

/** Returns why no commit can be built, or undefined. */
export function gitSkipReason(): string | undefined {
  return Bun.which("git") && git("rev-parse", "HEAD") ? undefined : "this copy of the sources is no Git repository";
}

/** Returns the path of the binary, which exists after `ensureFutureRelease`. */
export const futureReleaseBinaryPath = (): string =>
  join(builds, `${git("log", "-1", "--format=%H", "--", "src", "cmd", "scripts/other-versions.ts")}-future`);

/** Builds the future release unless it is cached. Rejects with the failed step's output. */
export async function ensureFutureRelease(): Promise<void> {
  const path = futureReleaseBinaryPath();
  if (!existsSync(path)) await build("HEAD", { path, edit: editIntoFutureRelease });
}

function editIntoFutureRelease(sources: string): void {
  const { version, kubernetesMinor, clusterFormat } = futureRelease;
  const replace = (file: string, pattern: RegExp, replacement: string): void => {
    const text = readFileSync(join(sources, file), "utf8");
    assert(pattern.test(text), `${file} does not match ${pattern}`);
    writeFileSync(join(sources, file), text.replace(pattern, replacement));
  };
  replace("package.json", /"version": ".*"/, `"version": "${version}"`);
  replace("src/api/release.ts", /minor: \d+/, `minor: ${kubernetesMinor}`);

  const formats = "src/lib/base/formats.ts";
  replace(formats, /, max: \d+ \}/, `, max: ${clusterFormat} }`);
  for (const name of ["addressRecord", "clusterRecord", "raftLog"] as const) {
    const step = `${clusterFormat}: ${formatVersions[name].readsMax + 1}`;
    replace(formats, new RegExp(`(${name}: versioned\\(.*) \\}\\)`), `$1, ${step} })`);
  }

  const write = (file: string, pattern: RegExp, replacement: string): void => {
    replace(file, pattern, replacement);
    replace(file, /^/, 'import * as base from "#lib/base/index.ts";\n');
  };
  const isNew = `base.hasClusterFormat(${clusterFormat})`;
  write(
    "src/node/network/pool.ts",
    /\.\.\.reservation \}\)/,
    `...(${isNew} ? { envelope: reservation } : reservation) })`,
  );
  write(
    "src/cluster/api/token-handlers.ts",
    /encodeRecord\(record\)/,
    `encodeRecord(${isNew} ? { format: base.formatVersions.clusterRecord.writes, envelope: record } : record)`,
  );
  replace(
    "src/lib/base/schema/index.ts",
    /return validate\(schema, value, /,
    "return validate(schema, value?.envelope ?? value, ",
  );
}

/** Builds a commit unless it is cached, and returns the binary's path. `commit` is a full hash. */
export async function ensureBinaryOfCommit(commit: string): Promise<string> {
  const path = join(builds, commit);
  if (!existsSync(path)) await build(commit, { path });
  return path;
}

function git(...words: readonly string[]): string | undefined {
  const { success, stdout } = Bun.spawnSync(["git", ...words]);
  return success ? stdout.toString().trim() : undefined;
}

/** A binary with edited sources is never benchmarked, so it uses the faster bytecode build. */
export async function build(
  commit: string,
  { path, edit, isBytecode = !!edit }: { path: string; edit?: (sources: string) => void; isBytecode?: boolean },
): Promise<void> {
  mkdirSync(builds, { recursive: true });
  const cwd = mkdtempSync(join(builds, "build-"));
  try {
    await mustRun(["git", "archive", "--output", join(cwd, "sources.tar"), commit]);
    await mustRun(["tar", "-xf", "sources.tar"], { cwd });
    const hasSameDependencies = readFileSync(join(cwd, "package-lock.json")).equals(readFileSync("package-lock.json"));
    // Bun names embedded files by relative path. If the cache is outside the repository, that path passes through a
    // directory such as /root or /tmp, which the binary would then treat as existing in every layer that it unpacks.
    const isCacheInside = isWithin(realpathSync(cwd), realpathSync("."));
    if (hasSameDependencies && isCacheInside) symlinkSync(resolve("node_modules"), join(cwd, "node_modules"));
    edit?.(cwd);
    await mustRun(["npm", "run", "build", ...(isBytecode ? ["--", "--bytecode"] : [])], { cwd, timeoutMs: buildMsMax });
    renameSync(join(cwd, "dist/agent"), path);
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}
