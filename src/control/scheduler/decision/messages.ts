/** Messages for unschedulable pods, in upstream's wording. Pure. */

export const noNodesMessage = "no nodes available to schedule pods";
export const preemptionNotHelpfulMessage = "Preemption is not helpful for scheduling";
export const noVictimsMessage = "No preemption victims found for incoming pod";

/**
 * Returns a text such as `0/3 nodes are available: 1 Insufficient cpu, 2 node(s) were unschedulable.`, with the reasons
 * sorted as text.
 */
export function fitErrorMessage(nodes: number, reasons: ReadonlyMap<string, number>): string {
  const counted = [...reasons].map(([reason, count]) => `${count} ${reason}`).sort();
  return `0/${nodes} nodes are available:${counted.length > 0 ? ` ${counted.join(", ")}.` : ""}`;
}

/** Returns the message for a reason that applies to all nodes. */
export function allNodesUnavailableMessage(nodes: number, reason: string): string {
  return `0/${nodes} nodes are available: ${reason}.`;
}

export function preemptionFailed(why: string): string {
  return `preemption: ${why}`;
}

/** `notes` describe what PostFilter plugins tried after the pod was rejected. */
export function withPostFilterMessages(message: string, notes: readonly string[]): string {
  return notes.length > 0 ? `${message} ${notes.join(", ")}` : message;
}

export const insufficientResourceReason = (resource: string): string => `Insufficient ${resource}`;

/** InterPodAffinity's reasons for rejecting a node. */
export const affinityReasons = {
  affinity: "node(s) didn't match pod affinity rules",
  antiAffinity: "node(s) didn't match pod anti-affinity rules",
  existingAntiAffinity: "node(s) didn't satisfy existing pods anti-affinity rules",
} as const;
