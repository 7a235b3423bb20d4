/** What a server with a failed replica advises. */
import { componentProblemDefinitions } from "#api/problems/index.ts";
import { rejoinAdvice } from "#cluster/membership/index.ts";
import { shellQuoteIfNeeded } from "#lib/base/index.ts";
import type { ReplacementAnswer } from "#store/cluster/index.ts";
import { adviseRecovery, describeReplicas, type ReplicaComparison } from "../../recovery/replica-comparison.ts";

export interface RemedyInput {
  readonly nodeName: string;
  readonly dataDirectory: string;
  readonly hasPeers: boolean;
  readonly isDiskWritable: boolean;
  /** Undefined if no server with a quorum has answered. */
  readonly answer: ReplacementAnswer | undefined;
  readonly comparison?: ReplicaComparison | undefined;
}

export function remedyOf(input: RemedyInput): string {
  const { nodeName, dataDirectory, hasPeers, isDiskWritable, answer, comparison } = input;
  const recover = `"agent recover --data-dir ${shellQuoteIfNeeded(dataDirectory)}"`;
  if (!isDiskWritable) return componentProblemDefinitions.DiskNotWritable.remedy;
  if (!hasPeers)
    return `If the files are on another disk, mount it. Otherwise run ${recover}, which first shows the newest intact state and what would be lost.`;

  if (answer?.type === "deferred")
    return `No action is needed. The server fetches a new replica shortly: ${answer.reason}.`;
  if (answer?.type === "refused") {
    return (
      `The replica is not replaced automatically, because ${answer.reason}. Check the disk, and replace it if it is ` +
      `failing. Then run "agent member remove ${nodeName}" on another server; ${rejoinAdvice}.`
    );
  }
  const automatic = "This server fetches a new replica by itself once the others have a quorum.";
  return comparison
    ? `${automatic} Now, ${describeReplicas(comparison)}. ${adviseRecovery(comparison, nodeName)}`
    : `${automatic} Start any that are down. If they cannot reach a quorum without it, ${recover} first shows which server loses least.`;
}
