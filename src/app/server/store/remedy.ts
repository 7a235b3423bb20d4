/** What a server with a failed replica advises. */
import { componentProblemDefinitions } from "#api/problems/index.ts";
import { rejoinAdvice } from "#cluster/membership/index.ts";
import type { ReplacementAnswer } from "#store/cluster/index.ts";

export interface RemedyInput {
  readonly nodeName: string;
  readonly dataDirectory: string;
  readonly hasPeers: boolean;
  readonly isDiskWritable: boolean;
  /** Undefined if no server with a quorum has answered. */
  readonly answer: ReplacementAnswer | undefined;
}

export function remedyOf({ nodeName, dataDirectory, hasPeers, isDiskWritable, answer }: RemedyInput): string {
  const recover = `"agent recover --data-dir ${dataDirectory}"`;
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
  return (
    "This server fetches a new replica by itself once the others have a quorum. Start any that are down. If they cannot " +
    `reach a quorum without it, stop a server whose store is intact, and run "agent recover" there. If there is none, run ${recover} here.`
  );
}
