/**
 * Fetches Debian packages without installing them: apt downloads them from the host's mirror, and dpkg unpacks them
 * into a directory. The host's apt state is not modified.
 */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { mustRun, run } from "./run.ts";

export interface DebianRequest {
  readonly packages: readonly string[];
  /** Debian suite, such as `sid`. Defaults to the host's release. */
  readonly suite?: string;
  /** Also unpacks the packages that these depend on. */
  readonly withDependencies?: boolean;
  /** Debian architecture name, such as `arm64`. Defaults to the host's. */
  readonly architecture?: string;
  /** Also writes each package's metadata to var/lib/dpkg/status.d, the convention for images without dpkg. */
  readonly withStatus?: boolean;
  /** Target directory. If it exists, nothing is downloaded. */
  readonly into: string;
}

const noMirror = "the apt configuration of this machine names no Debian mirror";

/** Returns why this machine cannot download Debian packages, or undefined if it can. */
export const debianSkipReason = (): string | undefined => (debianSources(undefined) ? undefined : noMirror);

/** Returns the target directory. Rejects with apt's output on failure. */
export async function unpackDebianPackages(request: DebianRequest): Promise<string> {
  if (existsSync(request.into)) return request.into;
  const apt = await aptFor(request);
  mkdirSync(dirname(request.into), { recursive: true });
  // Use a unique directory, because another process may be unpacking the same packages.
  const work = mkdtempSync(`${request.into}.part-`);
  try {
    const debs = join(work, "debs");
    const root = join(work, "root");
    for (const directory of [debs, root]) mkdirSync(directory);
    const download = request.withDependencies
      ? ["-o", `Dir::Cache::archives=${debs}`, "install", "-y", "--download-only", "--no-install-recommends"]
      : ["download"];
    await must([...apt, ...download, ...request.packages], debs);
    for (const deb of readdirSync(debs).filter((name) => name.endsWith(".deb"))) {
      await must(["dpkg", "-x", join(debs, deb), root], work);
      if (request.withStatus) {
        const description = await mustRun(["dpkg", "--field", join(debs, deb)]);
        await Bun.write(join(root, "var/lib/dpkg/status.d", deb.split("_")[0]), description);
      }
    }
    renameSync(root, request.into);
  } catch (error) {
    if (!existsSync(request.into)) throw error;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
  return request.into;
}

const aptCommands = new Map<string, Promise<readonly string[]>>();

/** Returns an `apt-get` command with private package lists, which are downloaded once per suite and process. */
function aptFor(request: DebianRequest): Promise<readonly string[]> {
  const key = `${request.suite} ${request.architecture}`;
  if (!aptCommands.has(key)) aptCommands.set(key, updateLists(request));
  return aptCommands.get(key)!;
}

async function updateLists({ suite, architecture }: DebianRequest): Promise<readonly string[]> {
  const sources = debianSources(suite);
  if (sources === undefined) throw new Error(noMirror);
  const directory = mkdtempSync(join(tmpdir(), "kubun-apt-"));
  process.once("exit", () => rmSync(directory, { recursive: true, force: true }));
  for (const path of ["lists/partial", "cache/archives/partial"]) mkdirSync(join(directory, path), { recursive: true });
  writeFileSync(join(directory, "list.sources"), sources);
  // With the host's dpkg status, apt would prefer a newer package installed from another source.
  writeFileSync(join(directory, "status"), "");
  // The host's hooks act on the host's apt. In container images, they delete the packages that it is downloading.
  const hooks = ["Pre-Invoke", "Post-Invoke", "Post-Invoke-Success"].map((name) => `#clear APT::Update::${name};\n`);
  writeFileSync(join(directory, "apt.conf"), hooks.join(""));
  const settings = [
    `Dir::State::extended_states=${directory}/extended_states`,
    `Dir::State::status=${directory}/status`,
    `Dir::State::lists=${directory}/lists`,
    `Dir::Etc::sourcelist=${directory}/list.sources`,
    "Dir::Etc::sourceparts=-",
    `Dir::Cache=${directory}/cache`,
    // Container images disable this cache, and every command would then parse the lists again.
    "Dir::Cache::pkgcache=pkgcache.bin",
    "Debug::NoLocking=true",
    "APT::Get::List-Cleanup=0",
    "APT::Sandbox::User=root",
    "Acquire::Languages=none",
    "Acquire::IndexTargets::deb::DEP-11::DefaultEnabled=false",
    "Acquire::Retries=3",
    ...(architecture ? [`APT::Architecture=${architecture}`, `APT::Architectures=${architecture}`] : []),
  ];
  const apt = ["apt-get", "-q", "-c", join(directory, "apt.conf"), ...settings.flatMap((setting) => ["-o", setting])];
  await must([...apt, "update"], directory);
  return apt;
}

/** Returns the host's Debian source in deb822 format. `suite` overrides its suites. */
function debianSources(suite: string | undefined): string | undefined {
  for (const text of sourceTexts()) {
    for (const stanza of text.split(/\n\s*\n/)) {
      const uri = stanza.match(/^URIs:\s*(\S+\/debian)\/?\s*$/m)?.[1];
      const suites = stanza.match(/^Suites:\s*(.+)$/m)?.[1];
      if (uri && suites) return deb822(uri, suite ?? suites, stanza.match(/^Signed-By:.*$/m)?.[0]);
      const line = stanza.match(/^deb\s+(?:\[[^\]]*\]\s+)?(\S+\/debian)\/?\s+(\S+)\s/m);
      if (line?.[1] && line[2]) return deb822(line[1], suite ?? line[2], undefined);
    }
  }
  return undefined;
}

function deb822(uri: string, suites: string, signedBy: string | undefined): string {
  return [
    "Types: deb",
    `URIs: ${uri}`,
    `Suites: ${suites}`,
    "Components: main",
    ...(signedBy ? [signedBy] : []),
    "",
  ].join("\n");
}

function* sourceTexts(): Generator<string> {
  const parts = "/etc/apt/sources.list.d";
  const files = existsSync(parts) ? readdirSync(parts).map((file) => join(parts, file)) : [];
  for (const file of [...files.filter((each) => /\.(sources|list)$/.test(each)), "/etc/apt/sources.list"]) {
    if (existsSync(file)) yield readFileSync(file, "utf8");
  }
}

async function must(command: readonly string[], cwd: string): Promise<void> {
  const { code, stdout, stderr } = await run(command, { cwd, env: { LC_ALL: "C" } });
  if (code !== 0) throw new Error(`${command[0]} ${command.at(-1)}: exit code ${code}\n${stdout}${stderr}`.trim());
}
