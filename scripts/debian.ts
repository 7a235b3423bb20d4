/**
 * Programs and data from Debian packages, without installation: apt downloads them from the mirror of this machine,
 * dpkg unpacks them into a folder. The apt state of the machine is only read.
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
import { dirname, join } from "node:path";
import { run } from "./run.ts";

export interface DebianRequest {
  readonly packages: readonly string[];
  /** `sid`, or absent for the machine's own release. */
  readonly suite?: string;
  /** Also unpacks the packages that these depend on. */
  readonly withDependencies?: boolean;
  /** The folder for the unpacked files. If it exists, nothing is downloaded. */
  readonly into: string;
}

/** Resolves with the folder; rejects with the output of apt. */
export async function unpackDebianPackages(request: DebianRequest): Promise<string> {
  if (existsSync(request.into)) return request.into;
  mkdirSync(dirname(request.into), { recursive: true });
  // Another process may do the same.
  const work = mkdtempSync(`${request.into}.part-`);
  for (const folder of ["lists/partial", "cache/archives/partial", "debs", "root"]) {
    mkdirSync(join(work, folder), { recursive: true });
  }
  writeFileSync(join(work, "list.sources"), debianSources(request.suite));
  writeFileSync(join(work, "status"), ""); // otherwise a newer package installed from elsewhere would win
  const apt = [
    "-o",
    `Dir::State::status=${work}/status`,
    "-o",
    `Dir::Etc::sourcelist=${work}/list.sources`,
    "-o",
    "Dir::Etc::sourceparts=-",
    "-o",
    `Dir::State::lists=${work}/lists`,
    "-o",
    `Dir::Cache=${work}/cache`,
    "-o",
    "APT::Get::List-Cleanup=0",
    "-o",
    "APT::Sandbox::User=root",
    "-o",
    "Acquire::Languages=none",
    "-o",
    "Acquire::Retries=3",
    "-q",
  ];
  await must(["apt-get", ...apt, "update"], work);
  const download = request.withDependencies
    ? ["-o", `Dir::Cache::archives=${work}/debs`, "install", "-y", "--download-only", "--no-install-recommends"]
    : ["download"];
  await must(["apt-get", ...apt, ...download, ...request.packages], join(work, "debs"));
  for (const deb of readdirSync(join(work, "debs")).filter((name) => name.endsWith(".deb")))
    await must(["dpkg", "-x", join(work, "debs", deb), join(work, "root")], work);
  try {
    renameSync(join(work, "root"), request.into);
  } catch (error) {
    if (!existsSync(request.into)) throw error;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
  return request.into;
}

/** The Debian source of this machine in deb822 format, with `suite` if it is given. */
function debianSources(suite: string | undefined): string {
  for (const text of sourceTexts()) {
    for (const stanza of text.split(/\n\s*\n/)) {
      const uri = stanza.match(/^URIs:\s*(\S+\/debian)\/?\s*$/m)?.[1];
      const suites = stanza.match(/^Suites:\s*(.+)$/m)?.[1];
      if (uri && suites) return deb822(uri, suite ?? suites, stanza.match(/^Signed-By:.*$/m)?.[0]);
      const line = stanza.match(/^deb\s+(?:\[[^\]]*\]\s+)?(\S+\/debian)\/?\s+(\S+)\s/m);
      if (line?.[1] && line[2]) return deb822(line[1], suite ?? line[2], undefined);
    }
  }
  throw new Error("no Debian mirror found in the apt configuration of this machine");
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
