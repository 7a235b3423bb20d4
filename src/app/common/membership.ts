/** Asks a server whether the node in a data directory is still a cluster member. */
import { signIdentityProof } from "#cluster/certificates/index.ts";
import { queryMembership } from "#cluster/membership/index.ts";
import { openPkiDirectory } from "#lib/pki/index.ts";
import { failureProofPayload, type MembershipRequest, membershipProofPayload } from "#store/cluster/index.ts";
import type { NodeFile } from "../config/data-directory/node-file.ts";
import type { DataPaths } from "../config/data-directory/paths.ts";
import type { JoinConfig } from "../config/node-config.ts";

/** Rejects unless a trusted server with a quorum responds. */
export async function fetchNodeMembership(
  { nodeName: name, cluster: { role, memberId } }: Pick<NodeFile, "nodeName" | "cluster">,
  paths: DataPaths,
  { peer, token }: JoinConfig,
  starting: Pick<MembershipRequest, "instance" | "address" | "failure"> = {},
): ReturnType<typeof queryMembership> {
  const directory = openPkiDirectory(paths.pki);
  const trusted = directory.has("ca.crt") ? directory.read("ca.crt") : "";
  const { failure } = starting;
  const proofs = signIdentityProof(
    directory,
    failure ? failureProofPayload(name, memberId, failure) : membershipProofPayload(name),
  );
  return queryMembership({ peer, token, trusted, request: { name, role, memberId, proofs, ...starting } });
}
