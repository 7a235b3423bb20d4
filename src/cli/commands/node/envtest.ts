/** `agent envtest`: creates a directory for KUBEBUILDER_ASSETS. */
import { lstatSync, mkdirSync, renameSync, symlinkSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { UsageError } from "../../errors.ts";
import { defineCommand } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

export const envtestCommand = defineCommand(
  "envtest [directory]",
  "set up binaries for controller-runtime's envtest",
  "Create etcd, kube-apiserver and kubectl for controller-runtime's envtest as symlinks to this binary, and print " +
    "their directory (default: ~/.cache/kubun/envtest).",
)
  .examples("KUBEBUILDER_ASSETS=$(agent envtest) go test ./...")
  .needsLinux()
  .runs("non-destructive", writeAssets);

const binaries = ["etcd", "kube-apiserver", "kubectl"];

/** Creates the symlinks and prints their directory. */
function writeAssets(io: Io, given: string | undefined): void {
  const directory = resolve(
    given ?? join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "kubun", "envtest"),
  );
  const links = binaries.map((name) => join(directory, name));
  const taken = links.find((link) => lstatSync(link, { throwIfNoEntry: false })?.isSymbolicLink() === false);
  if (taken !== undefined) throw new UsageError(`${taken} exists and is not a symlink; choose another directory`);
  mkdirSync(directory, { recursive: true });
  for (const link of links) {
    // Replace atomically, so that tests running right now always find the link.
    const fresh = `${link}.${process.pid}`;
    symlinkSync(process.execPath, fresh);
    renameSync(fresh, link);
  }
  io.out(`${directory}\n`);
}
