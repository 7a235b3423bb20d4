/** The entries of local clusters in the user's kubeconfig file. */
import { existsSync, realpathSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { dumpYaml } from "#api/index.ts";
import { findKubeconfig, kubeconfigFromEnv } from "#cli/connection/index.ts";
import { defineFlags, type Io, type OptionsOf } from "#cli/index.ts";
import { shellQuoteIfNeeded } from "#lib/base/index.ts";
import { readUserText, replaceFileSync } from "#lib/base/io.ts";
import { parseKubeconfig, prefixedClusterName, withoutCluster } from "./plan.ts";

export const kubeconfigFlag = defineFlags().option(
  "--kubeconfig <file>",
  "kubeconfig to change (default: $KUBECONFIG, ~/.kube/config)",
);

export const defaultLocalClusterName = "local";

/** Resolves symlinks, so that replacing the file keeps the link. */
export function kubeconfigPathOf({ kubeconfig }: OptionsOf<typeof kubeconfigFlag>): string {
  const path = resolve(kubeconfig ?? kubeconfigFromEnv() ?? join(homedir(), ".kube", "config"));
  return existsSync(path) ? realpathSync(path) : path;
}

export const readKubeconfig = (path: string) => parseKubeconfig(path, existsSync(path) ? readUserText(path) : "");

/** Makes the cluster the current context. Returns false if the file has no context for it. */
export function selectContext(path: string, name: string): boolean {
  const config = readKubeconfig(path);
  const context = prefixedClusterName(name);
  if (!config.contexts?.some((each) => each["name"] === context)) return false;

  if (config["current-context"] !== context) replaceFileSync(path, dumpYaml({ ...config, "current-context": context }));
  return true;
}

/** `agent` prefers the kubeconfig of a node on this machine to ~/.kube/config, even if that node is stopped. */
export function warnIfShadowed(io: Io, options: OptionsOf<typeof kubeconfigFlag>): void {
  const path = kubeconfigPathOf(options);
  if (!existsSync(path)) return;
  const used = findKubeconfig(options.kubeconfig);
  if (realpathSync(used) !== path)
    io.error(
      `Warning: agent uses the cluster in ${used} until you run: export KUBECONFIG=${shellQuoteIfNeeded(path)}\n`,
    );
}

export function removeFromKubeconfig(path: string, name: string): void {
  const text = withoutCluster(readKubeconfig(path), name);
  if (text !== undefined) replaceFileSync(path, text);
}
