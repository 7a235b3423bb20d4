import { existsSync } from "node:fs";
import {
  dataPaths,
  type NodeComposition,
  type NodeConfig,
  type NodeSettings,
  readNodeFile,
  resolveConfig,
} from "#app/index.ts";
import { UsageError } from "../../errors.ts";
import { nodeFlags, nodeSettingsOf } from "../../program/node-flags.ts";
import { type CommandDefinition, defineCommand } from "../../program/syntax.ts";
import { readJoinToken } from "./join-token.ts";
import { up } from "./up.ts";

const syntax = defineCommand(
  "join [peer[:port]]",
  "start a node that joins an existing cluster",
  "Start a node that joins a cluster through any of its nodes. The cluster decides whether it becomes a server " +
    "or a worker, unless you pass --role. A restart needs neither the peer nor a token. If you pass both, a node that " +
    "is no longer a member rejoins, and keeps its volumes, images and backups.",
)
  .with(nodeFlags(["joining", "node", "addresses", "resources", "pods", "store", "access", "audit"]))
  .examples(
    "sudo agent join 10.0.0.5 --token-file token",
    "sudo agent join 10.0.0.5 --token-file token --role worker --label disk=ssd",
  )
  .needsLinux();

export const joinCommand = (composition: NodeComposition): CommandDefinition =>
  syntax.runs("non-destructive", (io, peer, options) => {
    const settings = nodeSettingsOf(options);
    return up(io, composition, { settings, peer, configure: () => resolveJoin(peer, settings) });
  });

/** A first start needs the peer and a token. A restart uses them only if the node is no longer a member. */
async function resolveJoin(peer: string | undefined, settings: NodeSettings): Promise<NodeConfig> {
  const config = await resolveConfig(settings);
  const paths = dataPaths(config.dataDirectory);
  const hasNode = readNodeFile(paths.node) !== undefined;
  // The token file is often deleted after the first start.
  const isTokenGone =
    hasNode && config.token === undefined && (config.tokenFile ?? "-") !== "-" && !existsSync(config.tokenFile!);
  if (hasNode && peer === undefined) return config;
  const token = isTokenGone ? undefined : readJoinToken(config);
  if (hasNode) return resolveConfig(token ? { ...settings, token } : settings, peer);
  if (peer === undefined) {
    const loss = existsSync(paths.pki) ? `${paths.node} is missing. To join again, ` : "";
    throw new UsageError(`${loss}specify any node of the cluster: agent join 10.0.0.5 --token-file token`);
  }
  if (token === undefined) {
    throw new UsageError('a new node needs a token; create one with "agent token create" on a server');
  }
  return resolveConfig({ ...settings, token }, peer);
}
