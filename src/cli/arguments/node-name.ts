import { type Client, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { isNodeReady } from "#api/index.ts";
import { UsageError } from "../errors.ts";

/**
 * Rejects if the node given in a flag does not exist. Otherwise the command would create an object that stays stuck and
 * is reported as a problem.
 */
export async function checkNodeName(client: Client, name: string | undefined): Promise<void> {
  if (name === undefined || (await undefinedIfNotFound(client.get(resourceReferences.nodes, { name })))) return;
  throw new UsageError(`there is no node ${name}; list the nodes with "agent get nodes"`);
}

/** Like `checkNodeName`, for a node that must take part in the command. */
export async function checkNodeIsReady(client: Client, name: string | undefined): Promise<void> {
  if (name === undefined || isNodeReady(await undefinedIfNotFound(client.get(resourceReferences.nodes, { name }))))
    return;
  await checkNodeName(client, name);
  throw new UsageError(`the node ${name} is not ready; start it, or choose another node. Nothing was changed`);
}
