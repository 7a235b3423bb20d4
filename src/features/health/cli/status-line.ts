import type { ProblemCatalog } from "#api/problems/index.ts";
import type { Io } from "#cli/index.ts";
import { collectStatus } from "./status.ts";

const problemLengthMax = 400;

/**
 * Summarizes `agent status` for the node in `dataDir`: the first problem, the leader, and the voter and ready node
 * counts.
 */
export async function readStatusLine(io: Io, catalog: ProblemCatalog, dataDir: string) {
  const { healthy, node, cluster, problem, problems } = await collectStatus(io, catalog, { dataDir });
  const [first] = problems;
  const replica = node?.replica;
  const named = first && [`${first.object.kind} ${first.object.name}: ${first.what}`, first.detail ?? ""].join(" ");
  const words = named ?? node?.problem ?? problem ?? `the API server is not ready ${cluster?.failing.join(" ")}`;
  return {
    problem: healthy ? undefined : words.replaceAll(/\s+/g, " ").trim().slice(0, problemLengthMax),
    leader: replica?.members.find(({ id }) => id === replica.leader)?.name,
    voters: replica?.voters.length ?? 0,
    readyNodes: cluster?.nodes.filter(({ ready }) => ready).length ?? 0,
  };
}
