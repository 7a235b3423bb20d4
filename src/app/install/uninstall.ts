/** `agent uninstall`: the reverse of install.ts, and of all that the node has done since. */
import { existsSync, readdirSync, readFileSync, rmdirSync, rmSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { readYamlMap } from "../config/config-file.ts";
import { ConfigError } from "../config/config-error.ts";
import { readNodeFile } from "../config/node-file.ts";
import { dataPaths, systemDataDirectory } from "../config/paths.ts";
import { resetNode, type ResetOptions } from "../offline/reset.ts";
import { hasSystemd, systemctl } from "./systemd.ts";
import { installedFiles, programOfUnit, unitName } from "./unit.ts";

export interface Installed {
  readonly program: string;
  readonly dataDirectory: string;
  /** The node has not left its cluster, and knows of other servers. */
  readonly membership: { readonly nodeName: string; readonly servers: readonly string[] } | undefined;
}

export function findInstalled(): Installed {
  if (process.getuid?.() !== 0) throw new ConfigError("this needs root; run it with sudo");
  const program = existsSync(installedFiles.unit) && programOfUnit(readFileSync(installedFiles.unit, "utf8"));
  if (!program)
    throw new ConfigError('kubun is not installed as a service; "agent reset" removes a node of "agent up"');
  // Not as a configuration: a wrong setting may be the reason for uninstalling.
  const { dataDir = systemDataDirectory } = existsSync(installedFiles.config) ? readYamlMap(installedFiles.config) : {};
  const dataDirectory = resolve("/", String(dataDir));
  const node = readNodeFile(dataPaths(dataDirectory).node);
  const servers = node === undefined || node.cluster.hasLeft ? [] : node.cluster.servers.map(({ name }) => name);
  return { program, dataDirectory, membership: servers.length > 0 ? { nodeName: node!.nodeName, servers } : undefined };
}

/** Unit and program go last, so that a run that has failed can be repeated. */
export async function uninstall(
  { program, dataDirectory }: Installed,
  options: Required<Omit<ResetOptions, "dataDirectory">>,
): Promise<void> {
  const { keepData, onStep } = options;
  onStep("service");
  if (hasSystemd()) await systemctl("disable", "--now", unitName);
  await resetNode({ ...options, dataDirectory });
  const { unit, config } = installedFiles;
  for (const path of [...(keepData ? [] : [config]), unit, program]) rmSync(path, { force: true });
  const folder = dirname(config);
  if (existsSync(folder) && readdirSync(folder).length === 0) rmdirSync(folder);
  if (hasSystemd()) await systemctl("daemon-reload");
}
