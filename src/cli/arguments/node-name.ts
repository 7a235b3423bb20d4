import { type Client, ifFound, resourceReferences } from "#api/client/index.ts";
import { UsageError } from "../errors.ts";

/** Rejects if a flag names a node that the cluster lacks. The object with that name would otherwise stay as a problem. */
export async function checkNodeName(client: Client, name: string | undefined): Promise<void> {
  if (name === undefined || (await ifFound(client.get(resourceReferences.nodes, { name })))) return;
  throw new UsageError(`there is no node ${name}; "agent get nodes" lists all`);
}
