/**
 * Decides when replicated volumes are fenced and when they fail over
 * (docs/internals/volumes.md#the-order-of-a-failover). Pure.
 */
import {
  describeHolder,
  fenceTimeoutMsOf,
  findCondition,
  isInAllowedTopologies,
  isNodeReady,
  serverLabel,
  volumeFenceMs,
  type VolumeHolder,
} from "#api/index.ts";
import { hasKeepPodsLabel, keepPodsLabel } from "#api/kubun/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import type { StorageClass } from "#api/types/storage.v1.ts";
import { fenceExpiryMs } from "#control/controllers/public.ts";
import { parseDuration } from "#lib/base/index.ts";
import type { SetCopy } from "./conditions.ts";

export interface ReplicationPolicy {
  readonly intervalMs: number;
  readonly maxLagMs: number;
  /** Reports whether the `allowedTopologies` of all classes include the node. */
  readonly allows: (node: Node) => boolean;
  /** Set if a class has invalid parameters. The other fields then ignore that class. */
  readonly error?: string | undefined;
}

const defaults = { interval: "10s", maxLag: "1m" };
/** A tenant who chooses a class must not keep a node busy with snapshots. */
const intervalMsMin = 1_000;

/** Returns the strictest policy of the classes. An unknown class has the defaults. */
export function replicationPolicyOf(classes: readonly (StorageClass | undefined)[]): ReplicationPolicy {
  const parse = (parameters: Readonly<Record<string, string>> | undefined) => {
    const { interval, maxLag } = { ...defaults, ...parameters };
    const intervalMs = parseDuration(interval) ?? 0;
    const maxLagMs = parseDuration(maxLag) ?? 0;
    return intervalMs >= intervalMsMin && maxLagMs > intervalMs ? { intervalMs, maxLagMs } : undefined;
  };
  const policies = [...classes.flatMap((each) => parse(each?.parameters) ?? [])];
  if (policies.length === 0) policies.push(parse(undefined)!);
  const invalid = classes.find((each) => !parse(each?.parameters));
  return {
    intervalMs: Math.min(...policies.map(({ intervalMs }) => intervalMs)),
    maxLagMs: Math.min(...policies.map(({ maxLagMs }) => maxLagMs)),
    allows: (node) => classes.every((each) => each === undefined || isInAllowedTopologies(each, node)),
    error:
      invalid &&
      `the StorageClass ${invalid.metadata.name} needs an interval of at least 1s, and a maxLag that is longer`,
  };
}

/** A node that reports that it is not ready still serves its volumes. */
export const isResponding = (node: Node | undefined): node is Node =>
  ["True", "False"].includes(findCondition(node?.status?.conditions, "Ready")?.status ?? "");

/**
 * Returns why the cluster could not replace the primary if it were lost. A fence would then only stop its pods, so it
 * gets none.
 */
export function topologyBlockerOf(primary: Node, nodes: readonly Node[]): string | undefined {
  if (hasKeepPodsLabel(primary)) return `the node has the label ${keepPodsLabel}`;
  if (nodes.length < 3) return "the cluster has fewer than three nodes";
  const servers = nodes.filter(({ metadata }) => metadata.labels?.[serverLabel] !== undefined);
  if (!servers.includes(primary)) return undefined;
  const others = servers.filter((each) => each !== primary && isNodeReady(each));
  const quorum = Math.max(2, Math.ceil(servers.length / 2));
  return others.length < quorum ? "the other servers have no quorum without this node" : undefined;
}

/** Returns the silence after which the primary has certainly stopped these pods, if it has confirmed its fence. */
export const fenceExpiryOf = (pods: readonly Pod[]): number =>
  fenceExpiryMs(Math.max(volumeFenceMs, ...pods.map((pod) => fenceTimeoutMsOf(pod) ?? 0)));

export interface FailoverInput {
  /** Undefined if the Node was deleted. */
  readonly primary: Node | undefined;
  /** A lower bound for the time since the primary's last heartbeat. */
  readonly silentForMs: number;
  /** Whether the primary's inventory marks all volumes as fenced. */
  readonly isFenced: boolean;
  readonly holder: VolumeHolder | undefined;
  readonly pods: readonly Pod[];
  readonly copy: Pick<SetCopy, "ageMs" | "isDamaged"> | undefined;
  readonly maxLagMs: number;
}

export type FailoverDecision =
  | { readonly type: "start" }
  | { readonly type: "wait"; readonly ms: number }
  | { readonly type: "refuse"; readonly reason: string };

/** Decides whether a set of volumes, whose primary does not respond, fails over automatically. */
export function decideFailover(input: FailoverInput): FailoverDecision {
  const { primary, silentForMs, isFenced, holder, pods, copy, maxLagMs } = input;
  const refuse = (reason: string): FailoverDecision => ({ type: "refuse", reason });
  if (copy === undefined) return refuse("the standby does not have a copy of every volume");
  if (copy.isDamaged) return refuse("some files of the standby's copy are damaged");
  if (primary === undefined) return refuse("the Node was deleted, so its fence is unknown");
  if (hasKeepPodsLabel(primary)) return refuse(`the node has the label ${keepPodsLabel}`);
  if (!isFenced) return refuse("the node was stopped on purpose or had no fence, so its pods may still run");
  if (holder) return refuse(`a volume ${describeHolder(holder)}`);
  if (copy.ageMs === undefined) return refuse("the standby has restarted, so the age of its copy is unknown");
  // The silence is not lag: a node without power writes nothing, and a partitioned node only until its fence expires.
  if (copy.ageMs - silentForMs > maxLagMs) return refuse(`the copy was more than ${maxLagMs / 1000} s behind`);
  const ms = fenceExpiryOf(pods) - silentForMs;
  return ms > 0 ? { type: "wait", ms } : { type: "start" };
}

/** A passing I/O error, or a writer that the node stops by itself, must not move the pods. */
const handoverAfterMs = 15_000;

export interface HandoverInput extends Pick<FailoverInput, "holder" | "pods" | "copy" | "maxLagMs"> {
  /** How long the primary's pool has been unwritable, or its disk under pressure. */
  readonly faultForMs: number;
  readonly hasPoolFault: boolean;
}

/** Decides whether a set of volumes leaves a primary that responds, but cannot serve it. */
export function shouldHandOver({ faultForMs, hasPoolFault, holder, pods, copy, maxLagMs }: HandoverInput): boolean {
  // Disk pressure does no harm until it keeps a pod from running.
  const isDown = hasPoolFault || (pods.length > 0 && pods.every(({ spec }) => !spec.nodeName));
  if (!isDown || faultForMs < handoverAfterMs || holder || copy?.ageMs === undefined || copy.isDamaged) return false;
  // Pods can write to a pool that counts as full, so only the wait for the handover excuses an old copy.
  return copy.ageMs - Math.min(faultForMs, 2 * handoverAfterMs) <= maxLagMs;
}
