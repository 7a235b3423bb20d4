import { clusterFormat, useClusterFormat } from "#lib/base/index.ts";
import type { NodeIdentity } from "../config/data-directory/node-identity.ts";
import type { Subprocesses } from "./subprocesses.host.ts";

/**
 * Makes all processes of this node write the cluster's format. `node.json` records it first, so that a binary which
 * cannot read the new data refuses the directory.
 */
export async function adoptClusterFormat(
  { identity, subprocesses }: { readonly identity: NodeIdentity; readonly subprocesses: Subprocesses },
  format: number,
): Promise<void> {
  if (format === clusterFormat()) return;
  identity.setClusterFormat(format);
  useClusterFormat(format);
  await subprocesses.followClusterFormat();
}
