/** Decides which worker to promote when too few servers are alive. Pure. */
import type { NodeRecord } from "./records.ts";

export interface PromotionInput {
  readonly nodes: readonly NodeRecord[];
  /** Reports whether the server with this member ID has been unresponsive for `--replace-voter-after`. */
  readonly isDead: (memberId: number) => boolean;
  readonly maxVoters: number;
}

/** Returns the target number of servers: all voters plus one learner, which can replace a dead voter immediately. */
export function desiredServerCount(maxVoters: number): number {
  return maxVoters + 1;
}

/**
 * Returns the workers that can be promoted, best first. If there are enough servers, only workers with `--role voter`
 * qualify. A promoted worker counts as a server immediately, so only one worker is promoted at a time. If that worker
 * never starts as a server, it counts as a dead server after `--replace-voter-after`.
 */
export function workersToPromote({ nodes, isDead, maxVoters }: PromotionInput): readonly NodeRecord[] {
  const living = nodes.filter(({ role, memberId }) => role === "server" && !isDead(memberId));
  const hasEnough = living.length >= desiredServerCount(maxVoters);
  const inZone = (zone: string): number => living.filter((server) => server.zone === zone).length;
  return nodes
    .filter(({ role, isEligible, peerAddress }) => role === "worker" && isEligible && peerAddress !== "")
    .filter(({ requestedRole, awaitsPeering }) => !hasEnough || (requestedRole === "voter" && awaitsPeering))
    .sort((left, right) => inZone(left.zone) - inZone(right.zone) || (left.name < right.name ? -1 : 1));
}

export interface WorkerState {
  readonly isReady: boolean;
  /** Servers with which the worker can open connections in both directions. */
  readonly peers: readonly string[];
}

/** A machine that any of the live `servers` cannot reach must never vote. */
export function isPromotableWorker({ isReady, peers }: WorkerState, servers: readonly string[]): boolean {
  return isReady && servers.every((name) => peers.includes(name));
}
