/** Causes that the kubelet records in a pod's status, and from which problems are diagnosed (decision 0230). */
import type { ContainerStateTerminated } from "../types/core.v1.ts";

const killCauses = ["livenessProbe", "startupProbe", "postStart hook"] as const;

export type KillCause = (typeof killCauses)[number];

const outputLengthMax = 256;

/** Returns the beginning of the termination message of a container that the kubelet stopped. */
export function formatKillMessage(cause: KillCause, output = ""): string {
  const excerpt = output.trim().slice(0, outputLengthMax).toWellFormed();
  return `The kubelet stopped the container because its ${cause} failed${excerpt && `: ${excerpt}`}`;
}

export const killCauseOf = ({ message }: Pick<ContainerStateTerminated, "message">): KillCause | undefined =>
  killCauses.find((cause) => message?.startsWith(formatKillMessage(cause)));
