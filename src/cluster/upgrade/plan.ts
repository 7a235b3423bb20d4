/** Decides an upgrade's next step. rollout.ts supplies the node states and the time, and stores the result. */
import { equalJson } from "#lib/base/index.ts";
import {
  type NodeUpgradeReport,
  type UpgradeInstruction,
  type BinarySlot,
  type Upgrade,
  desiredBinarySlot,
} from "./records.ts";

export interface UpgradeNode {
  readonly name: string;
  readonly role: "leader" | "server" | "worker";
  /** A phrase that follows the node name, such as "is not ready". Absent if the node is healthy. */
  readonly unhealthyReason?: string | undefined;
  readonly report?: NodeUpgradeReport | undefined;
}

/** An upgrade that makes no progress for this long fails, so that it does not resume days later. */
export const upgradeStallMsMax = 10 * 60_000;
/** Time allowed for a node to notice an instruction and stop. */
export const instructionGraceMs = 60_000;

export class UpgradePlanner {
  readonly #progress = new Stopwatch();
  readonly #health = new Stopwatch();

  /** Returns the upgrade's next state. `nowMs` is monotonic, so a new leader restarts all timers. */
  next(upgrade: Upgrade, all: readonly UpgradeNode[], nowMs: number): Upgrade {
    const { id, phase, step, without, lost = [] } = upgrade;
    const nodes = sortByUpgradeOrder(all.filter(({ name }) => !without.includes(name) && !lost.includes(name)));
    const prepared = phase === "preparing" ? nodes.filter(({ report }) => report?.isPrepared).length : 0;
    const waitedMs = this.#progress.sameForMs([id, phase, step, prepared], nowMs);
    if (phase === "preparing") return planPreparation(upgrade, nodes, waitedMs);

    const current = nodes.find(({ name }) => name === step?.node);
    // A dead worker must not block the rollback of the other nodes.
    const isNeeded = (node: UpgradeNode): boolean =>
      phase === "upgrading" || node.role !== "worker" || node === current;
    const needed = all.filter((node) => !without.includes(node.name) && isNeeded(node));
    const troubled = needed.find(({ unhealthyReason }) => unhealthyReason !== undefined);
    const unhealthyReason = troubled && `${troubled.name} ${troubled.unhealthyReason}`;
    const healthyMs = this.#health.sameForMs([id, phase, step, current?.report, unhealthyReason], nowMs);
    if (current !== undefined) return planStep(upgrade, current, { unhealthyReason, waitedMs, healthyMs });
    return planNextNode({ ...upgrade, step: undefined }, nodes, { unhealthyReason, waitedMs });
  }
}

/** Records in `next` the restart that its step begins. `nowMs` is the wall time. */
export function withRestart(previous: Upgrade, next: Upgrade, nowMs: number): Upgrade {
  const { step, cause, lost } = next;
  // The downtime of a node that has failed is no longer planned.
  if (cause !== previous.cause || lost?.length !== previous.lost?.length) return { ...next, restart: undefined };
  if (step === undefined || equalJson(step, previous.step)) return next;
  return { ...next, restart: { node: step.node, startMs: nowMs } };
}

/**
 * Servers come before workers, because a kubelet may need an API server that is at least as new. The leader is the last
 * server, so the leadership moves only once.
 */
export function sortByUpgradeOrder<Node extends UpgradeNode>(nodes: readonly Node[]): readonly Node[] {
  const rank = ({ role }: UpgradeNode): number => ["server", "leader", "worker"].indexOf(role);
  return nodes.toSorted((left, right) => rank(left) - rank(right));
}

function planPreparation(upgrade: Upgrade, nodes: readonly UpgradeNode[], waitedMs: number): Upgrade {
  const fail = (why: string): Upgrade => ({ ...upgrade, phase: "failed", message: `${why}; no node was changed` });
  const refusing = nodes.find(({ report }) => report?.problem !== undefined);
  if (refusing) return fail(`${refusing.name}: ${refusing.report!.problem}`);
  const waiting = nodes.filter(({ report }) => !report?.isPrepared);
  if (waiting.length === 0) return { ...upgrade, phase: "upgrading", message: "all nodes have the new binary" };
  const silent = waiting.filter(({ report }) => report === undefined);
  if (silent.length > 0 && waitedMs > instructionGraceMs) {
    return fail(`no response from ${formatNodeNames(silent)} (stopped, too old, or started with --disable upgrade)`);
  }
  if (waitedMs > upgradeStallMsMax) return fail(`the new binary did not reach ${formatNodeNames(waiting)}`);
  return { ...upgrade, message: `copying the new binary to ${formatNodeNames(waiting)}` };
}

interface Waiting {
  /** Describes the first unhealthy node. */
  readonly unhealthyReason: string | undefined;
  /** Time since the last progress. */
  readonly waitedMs: number;
}

function planNextNode(
  upgrade: Upgrade,
  nodes: readonly UpgradeNode[],
  { unhealthyReason, waitedMs }: Waiting,
): Upgrade {
  const side = desiredBinarySlot(upgrade);
  // A node without a report joined after the upgrade began, and does not have the new binary.
  const left = nodes.filter(({ report }) => (report === undefined ? side === "new" : !runs(report, side)));
  const [next] = left;
  if (next === undefined) return finish(upgrade);
  if (next.report?.problem !== undefined) return giveUp(upgrade, next.name, next.report.problem);
  const blocker =
    unhealthyReason ?? (next.report?.isPrepared ? undefined : `${next.name} does not have the new binary yet`);
  if (blocker === undefined) {
    return {
      ...upgrade,
      step: { node: next.name, action: "try" },
      message: `${next.name} is starting the ${side} binary`,
    };
  }
  if (waitedMs <= upgradeStallMsMax) return { ...upgrade, message: `waiting: ${blocker}` };
  return { ...upgrade, phase: "failed", message: `${blocker}; the ${side} binary is not on ${formatNodeNames(left)}` };
}

function planStep(
  upgrade: Upgrade,
  { name, report }: UpgradeNode,
  { unhealthyReason, waitedMs, healthyMs }: Waiting & { readonly healthyMs: number },
): Upgrade {
  const side = desiredBinarySlot(upgrade);
  // Use the report only if the node has already seen this instruction. With an older report, the node may be starting
  // the other binary right now.
  if (report?.desiredBinary === side) {
    if (report.problem !== undefined) return giveUp(upgrade, name, report.problem);
    if (runs(report, side) && !report.onProbation) {
      return { ...upgrade, step: undefined, message: `${name} runs the ${side} binary` };
    }
  }
  if (waitedMs > probationMsOf(upgrade) + instructionGraceMs)
    return giveUp(upgrade, name, "the node did not come back in time (--timeout allows more)");
  if (upgrade.step?.action === "keep" || !report?.onProbation || !runs(report, side)) return upgrade;
  if (unhealthyReason !== undefined)
    return { ...upgrade, message: `${name} has the ${side} binary on probation; waiting: ${unhealthyReason}` };
  if (healthyMs < upgrade.minHealthyMs) return { ...upgrade, message: `${name} has the ${side} binary on probation` };
  return { ...upgrade, step: { node: name, action: "keep" }, message: `${name} is installing the ${side} binary` };
}

function giveUp(upgrade: Upgrade, name: string, why: string): Upgrade {
  if (upgrade.phase === "upgrading") return rollBackUpgrade(upgrade, `${name}: ${why}`);
  return { ...upgrade, step: undefined, lost: [...(upgrade.lost ?? []), name], message: `${name}: ${why}` };
}

/**
 * Starts a rollback. If a node was in the middle of restarting, no other node restarts until that node confirms that it
 * runs the old binary.
 */
export function rollBackUpgrade(upgrade: Upgrade, cause: string): Upgrade {
  if (upgrade.phase === "preparing") return { ...upgrade, phase: "failed", message: `${cause}; no node was changed` };
  const step = upgrade.step && ({ node: upgrade.step.node, action: "try" } as const);
  return { ...upgrade, phase: "rollingBack", step, cause, message: `rolling back: ${cause}` };
}

function finish(upgrade: Upgrade): Upgrade {
  const { phase, without, lost = [] } = upgrade;
  const except = (names: readonly string[]) => (names.length === 0 ? "" : `, except ${names.join(", ")}`);
  if (phase === "upgrading") {
    return { ...upgrade, phase: "succeeded", message: `all nodes run the new binary${except(without)}` };
  }
  const message = `all nodes run their old binary${except(lost)}`;
  return { ...upgrade, phase: lost.length === 0 ? "rolledBack" : "failed", message };
}

const runs = (report: NodeUpgradeReport, side: BinarySlot): boolean =>
  report.runningBinary === side || report.runningBinary === "both";

const probationMsOf = ({ timeoutMs, minHealthyMs }: Upgrade): number => timeoutMs + minHealthyMs;

export function formatNodeNames(nodes: readonly { readonly name: string }[]): string {
  const first = nodes.slice(0, 3).map(({ name }) => name);
  return first.join(", ") + (nodes.length > first.length ? ` and ${nodes.length - first.length} more` : "");
}

/**
 * Returns undefined for an excluded node. In large clusters, nodes poll less often, for a total of about 200 requests
 * per second.
 */
export function upgradeInstructionFor(
  upgrade: Upgrade,
  name: string,
  nodeCount: number,
): UpgradeInstruction | undefined {
  const { id, binaries, step, without } = upgrade;
  if (without.includes(name)) return undefined;
  const action = step?.node === name ? step.action : "wait";
  const pollIntervalMs = action === "wait" ? Math.min(Math.max(250, nodeCount * 5), instructionGraceMs / 3) : 250;
  return {
    id,
    binaries,
    desiredBinary: desiredBinarySlot(upgrade),
    action,
    probationTimeoutMs: probationMsOf(upgrade),
    pollIntervalMs,
  };
}

/** `keep` and `reject` end a probation. */
export type NodeUpgradeAction = "wait" | "prepare" | "try" | "keep" | "reject";

/** Returns the action that a node takes for an instruction, given its current state in `report`. */
export function planNodeUpgrade(
  { desiredBinary, action }: UpgradeInstruction,
  report: NodeUpgradeReport,
): NodeUpgradeAction {
  if (report.onProbation) {
    if (action === "wait" || !runs(report, desiredBinary)) return "reject";
    return action === "keep" ? "keep" : "wait";
  }
  if (report.problem !== undefined) return "wait";
  if (!report.isPrepared) return desiredBinary === "new" ? "prepare" : "wait";
  return action === "try" && !runs(report, desiredBinary) ? "try" : "wait";
}

class Stopwatch {
  #state = "";
  #sinceMs = 0;

  /** Returns how long `state` has been unchanged across calls. */
  sameForMs(state: unknown, nowMs: number): number {
    const text = JSON.stringify(state);
    if (text !== this.#state) {
      this.#state = text;
      this.#sinceMs = nowMs;
    }
    return nowMs - this.#sinceMs;
  }
}
