/**
 * Builds Go programs into .cache/tools. Programs in test/clients are rebuilt when their sources change; third-party
 * ones are built once.
 */
import { existsSync, mkdirSync, readFileSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { exitCodeKilled, lastLine, mustRun, run } from "./run.ts";
import { ensureTool } from "./tools.ts";

export type GoBinary = "client-go" | "device-driver" | "etcd-robustness" | "slow-server" | "yaml-reader";

const sourcesOf = (binary: GoBinary) => resolve(import.meta.dir, "..", "test", "clients", binary);
const builds = resolve(import.meta.dir, "..", ".cache", "tools");
const goMinorMin = 27;
/** Only guards against a hung build. While other tests run, the first build can take many minutes. */
/** A first build shares the CPUs with a whole tier of tests. */
const buildMsMax = 60 * 60_000;

/** Returns the binary's path, or undefined until `ensureGoBinary` has built it. */
export function builtGoBinary(binary: GoBinary): string | undefined {
  const path = binaryPath(binary);
  return existsSync(path) ? path : undefined;
}

/** Rejects with the reason if Go or the modules cannot be downloaded in time. */
export async function ensureGoBinary(binary: GoBinary): Promise<void> {
  if (builtGoBinary(binary)) return;
  mkdirSync(builds, { recursive: true });
  // With concurrent runs, the first one builds, and the rest hit Go's build cache.
  const lock = ["flock", join(builds, "go-programs.lock")];
  const { code, stderr } = await run([...lock, await findGo(), "build", "-o", binaryPath(binary), "."], {
    cwd: sourcesOf(binary),
    env: { GOFLAGS: "-buildvcs=false", GOTOOLCHAIN: "local" },
    timeoutMs: buildMsMax,
  });
  if (code === exitCodeKilled) throw new Error(`go build took longer than ${buildMsMax / 1000} s`);
  if (code !== 0) throw new Error(`go build: ${lastLine(stderr)}`);
}

const goModules = {
  pebble: { packages: "github.com/letsencrypt/pebble/v2/cmd/...", version: "v2.10.3" },
  nfpm: { packages: "github.com/goreleaser/nfpm/v2/cmd/nfpm", version: "v2.48.0" },
  h2spec: { packages: "github.com/summerwind/h2spec/cmd/h2spec", version: "v2.2.1+incompatible" },
} as const;

type GoModule = keyof typeof goModules;

const directoryOf = (name: GoModule): string => join(builds, `${name}-${goModules[name].version}`);

/** Returns the directory with the module's binaries, or undefined until `ensureGoModule` has built them. */
export const builtGoModule = (name: GoModule): string | undefined =>
  existsSync(join(directoryOf(name), name)) ? directoryOf(name) : undefined;

/** Installs the module's binaries unless they are cached. Rejects with the `go` output on failure. */
export async function ensureGoModule(name: GoModule): Promise<void> {
  if (builtGoModule(name)) return;
  const { packages, version } = goModules[name];
  const env = { GOBIN: directoryOf(name), CGO_ENABLED: "0", GOTOOLCHAIN: "local" };
  await mustRun([await findGo(), "install", `${packages}@${version}`], { env, timeoutMs: buildMsMax });
}

function binaryPath(binary: GoBinary): string {
  const sources = sourcesOf(binary);
  const hash = new Bun.CryptoHasher("sha256");
  for (const file of readdirSync(sources).toSorted()) hash.update(readFileSync(join(sources, file)));
  return join(builds, binary, hash.digest("hex").slice(0, 16));
}

/** Returns the host's Go compiler if it is new enough, and Debian's otherwise. */
export async function findGo(): Promise<string> {
  return (await goOnPath()) ?? (await ensureTool("go"));
}

async function goOnPath(): Promise<string | undefined> {
  const go = Bun.which("go");
  if (!go) return undefined;
  const minor = Number(/^go1\.(\d+)/.exec((await run([go, "env", "GOVERSION"])).stdout)?.[1]);
  return minor >= goMinorMin ? go : undefined;
}
