/** `agent uninstall`: reverts the installation and everything that the node has created since. */
import { existsSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { removeDurablySync } from "#lib/base/io.ts";
import { callAdminSocket } from "../admin-socket/client.ts";
import { ConfigError } from "../config/config-error.ts";
import { defaultDataDirectory } from "../config/data-directory/data-disk.ts";
import { readNodeFile } from "../config/data-directory/node-file.ts";
import { removeIfEmpty } from "../config/data-directory/ownership.ts";
import { dataPaths } from "../config/data-directory/paths.ts";
import { hasSystemd, systemctl, unitName } from "../config/systemd.ts";
import { resetNode, type ResetOptions, type ResetOutcome } from "../maintenance/reset.ts";
import { removeAlias } from "./command-alias.ts";
import { installedFiles, unitBinaryPath } from "./unit.ts";

export interface InstalledNode {
  readonly binary: string;
  readonly dataDirectory: string;
  /** Present if the node is still a cluster member and knows other nodes. */
  readonly membership: { readonly nodeName: string; readonly others: readonly string[] } | undefined;
}

export async function findInstalledNode(): Promise<InstalledNode> {
  if (process.getuid?.() !== 0) throw new ConfigError("this needs root; run it with sudo");
  const binary = existsSync(installedFiles.unit) && unitBinaryPath(readFileSync(installedFiles.unit, "utf8"));
  if (!binary)
    throw new ConfigError(
      'kubun is not installed as a service; to remove a node started with "agent up", run "agent reset"',
    );
  const dataDirectory = defaultDataDirectory();
  const node = readNodeFile(dataPaths(dataDirectory).node);
  if (node === undefined || node.cluster.hasLeft) return { binary, dataDirectory, membership: undefined };
  const { nodeName, cluster } = node;
  // Only a running server knows its workers.
  const status = await callAdminSocket({ dataDirectory, signal: AbortSignal.timeout(10_000) }, "status").catch(
    () => undefined,
  );
  const others = (status?.replica?.members ?? cluster.servers)
    .map(({ name }) => name)
    .filter((name) => name !== nodeName);
  return { binary, dataDirectory, membership: others.length > 0 ? { nodeName, others } : undefined };
}

/** The unit and the binary are removed last, so that a failed run can be repeated. */
export async function uninstall(
  { binary, dataDirectory }: InstalledNode,
  options: Required<Omit<ResetOptions, "dataDirectory">>,
): Promise<ResetOutcome> {
  const { keepData, onStep } = options;
  onStep("service");
  if (hasSystemd()) await systemctl("disable", "--now", unitName);
  const outcome = await resetNode({ ...options, dataDirectory });
  removeAlias(binary);
  const { unit, config } = installedFiles;
  for (const path of [...(keepData ? [] : [config]), unit, binary]) removeDurablySync(path);
  removeIfEmpty(dirname(config));
  if (hasSystemd()) await systemctl("daemon-reload");
  return outcome;
}
