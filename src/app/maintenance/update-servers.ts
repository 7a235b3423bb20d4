/** `agent member update`: gives a node the servers' new addresses, whether its agent is running, waiting or stopped. */
import { callAdminSocket } from "../admin-socket/client.ts";
import { ConfigError } from "../config/config-error.ts";
import { readNodeFile, writeNodeFile } from "../config/data-directory/node-file.ts";
import { dataPaths } from "../config/data-directory/paths.ts";
import { type ServerAddressUpdates, withNewAddresses } from "../config/network/server-addresses.ts";
import { assertAgentNotRunning } from "../preflight/preflight.ts";

/** Returns whether an agent is running. Throws ConfigError if there is no node, or a name or address is invalid. */
export async function updateServers(dataDirectory: string, addresses: ServerAddressUpdates): Promise<boolean> {
  const paths = dataPaths(dataDirectory);
  const file = readNodeFile(paths.node);
  if (file === undefined)
    throw new ConfigError(`${dataDirectory} holds no node; specify its data directory with --data-dir`);
  const servers = withNewAddresses(file.cluster.servers, { ownName: file.nodeName, addresses });
  const target = { dataDirectory, signal: AbortSignal.timeout(15_000) };
  const isRunning = await callAdminSocket(target, "status").then(
    () => true,
    () => false,
  );
  if (isRunning) await callAdminSocket(target, "useServers", { servers });
  else {
    await assertAgentNotRunning(paths);
    writeNodeFile(paths.node, { ...file, cluster: { ...file.cluster, servers } });
  }
  return isRunning;
}
