/**
 * Builds upstream's binaries from their Go modules, and downloads containerd, runc and the CNI plugins from Debian,
 * into .cache/tools.
 */
import { join } from "node:path";
import { clusterBinaries, ensureUpstreamBinaries, suiteCache, suiteVersion } from "#scripts/conformance/binaries.ts";
import { unpackDebianPackages } from "#scripts/debian.ts";
import { findGo } from "#scripts/go-binaries.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureTool } from "#scripts/tools.ts";

const debianRoot = join(suiteCache, "debian", "cluster");
/** Comes from the host's Debian release, because it links against the host's libraries. */
const runcRoot = join(suiteCache, "debian", "runc");

export const cniPluginDirectory = join(debianRoot, "usr/lib/cni");

export const baselineBinary = join(suiteCache, "bin", "baseline");

/** Directories to add to `$PATH`. */
export const binDirectories = [join(suiteCache, "bin"), join(debianRoot, "usr/bin"), join(runcRoot, "usr/sbin")];

/** Builds or downloads any missing binaries, and returns their names and versions. */
export async function ensureUpstream(): Promise<string> {
  const packages = ["containerd", "containernetworking-plugins"];
  await unpackDebianPackages({ packages, suite: "sid", into: debianRoot });
  await unpackDebianPackages({ packages: ["runc"], into: runcRoot });
  await ensureTool("busybox");
  await ensureUpstreamBinaries(clusterBinaries);
  await mustRun([await findGo(), "build", "-o", baselineBinary, join(import.meta.dir, "baseline.go")]);
  const versions = ["etcd", "containerd", "runc"].map(async (name) => {
    const output = await mustRun([Bun.which(name, { PATH: binDirectories.join(":") }) ?? name, "--version"]);
    return `${name} ${/\d+\.\d+\.\d+/.exec(output)?.[0]}`;
  });
  return [`Kubernetes ${suiteVersion}`, ...(await Promise.all(versions))].join(", ");
}
