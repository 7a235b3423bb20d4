/** `agent config`: the contexts of the kubeconfig that other commands would use. */
import { chownSync, readFileSync, realpathSync, statSync } from "node:fs";
import { parseKubeconfigDocument } from "#api/client/index.ts";
import { replaceFileSync } from "#lib/base/io.ts";
import { dumpYaml } from "#api/index.ts";
import { UsageError } from "../../errors.ts";
import { formatData, isDataFormat } from "../../output/format.ts";
import { formatTable } from "../../output/table.ts";
import { defineCommand, defineFlags } from "../../program/syntax.ts";
import { findKubeconfig } from "../../system/kubeconfig.ts";

const fileFlag = defineFlags().option(
  "--kubeconfig <file>",
  "kubeconfig (default: $KUBECONFIG, this node's, ~/.kube/config)",
);

/** Resolves symlinks, so that replacing the file keeps the link. */
function readKubeconfig(explicit: string | undefined) {
  const path = realpathSync(findKubeconfig(explicit));
  return { path, config: parseKubeconfigDocument(readFileSync(path, "utf8")) };
}

const getContexts = defineCommand("get-contexts", "list the contexts")
  .with(fileFlag)
  .outputs("table", "json", "yaml")
  .examples("agent config get-contexts")
  .runs(async (io, { kubeconfig, output }) => {
    const { config } = readKubeconfig(kubeconfig);
    const contexts = (config.contexts ?? []).map((each) => ({
      ...each,
      current: each.name === config["current-context"],
    }));
    if (isDataFormat(output)) return io.out(formatData(contexts, output));
    const rows = contexts.map(({ current, name = "", context }) => [
      current ? "*" : "",
      name,
      ...["cluster", "user", "namespace"].map((key) => (context?.[key] as string | undefined) ?? ""),
    ]);
    io.out(formatTable(["CURRENT", "NAME", "CLUSTER", "AUTHINFO", "NAMESPACE"], rows));
  });

const useContext = defineCommand("use-context <name>", "set the current context")
  .with(fileFlag)
  .examples("agent config use-context staging")
  .runs(async (io, name, { kubeconfig }) => {
    const { path, config } = readKubeconfig(kubeconfig);
    if (!config.contexts?.some((each) => each.name === name))
      throw new UsageError(
        `${path} has no context ${JSON.stringify(name)}; list them with "agent config get-contexts"`,
      );
    const { mode, uid, gid } = statSync(path);
    replaceFileSync(path, dumpYaml({ ...config, "current-context": name }), { mode: mode & 0o777 });
    // With sudo, the user would otherwise lose access to the file.
    if (process.getuid?.() === 0) chownSync(path, uid, gid);
    io.out(`Switched to context ${JSON.stringify(name)}.\n`);
  });

export const configCommand = defineCommand("config", "list and switch kubeconfig contexts").subcommands([
  getContexts,
  useContext,
]);
