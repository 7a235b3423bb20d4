/** The inputs and outputs of a scaling plan. */
import { type ClusterImage, parseTime } from "#api/index.ts";
import type { DaemonSet } from "#api/types/apps.v1.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import type { PodDisruptionBudget } from "#api/types/policy.v1.ts";
import type { SchedulingSimulator } from "#control/scheduler/index.ts";
import type { Machine, NodePool } from "../api/node-pool.ts";

export interface ScalingInput {
  readonly pools: readonly NodePool[];
  readonly nodes: ReadonlyMap<string, Node>;
  /** Pods that have no node. */
  readonly pending: readonly Pod[];
  readonly daemonSets: readonly DaemonSet[];
  readonly budgetsOf: (namespace: string) => Iterable<PodDisruptionBudget>;
  /** Nodes that store the data of a PersistentVolume. */
  readonly nodesWithVolumes: ReadonlySet<string>;
  /** Nodes that store a snapshot of a local volume. */
  readonly nodesWithSnapshots: ReadonlySet<string>;
  /** Nodes that host a backup repository. */
  readonly nodesWithBackups: ReadonlySet<string>;
  /** Nodes that hold a copy of a replicated volume. */
  readonly nodesWithStandbyCopies: ReadonlySet<string>;
  readonly loadedImages: readonly ClusterImage[];
  /** Results of finished provider calls, by machine name. */
  readonly outcomes: ReadonlyMap<string, ProviderResult>;
  /** Scheduling simulation, seeded with the current nodes and pods. Planning mutates it. */
  readonly whatIf: SchedulingSimulator;
  /** Returns a new machine name suffix on each call. */
  readonly newSuffix: () => string;
  readonly nowMs: number;
}

export interface ProviderResult {
  readonly verb: "create" | "delete";
  /** Absent if the provider succeeded. */
  readonly error?: string;
}

/** A machine's state transition. `Gone` removes it from its pool. */
export interface MachineTransition {
  readonly pool: string;
  readonly machine: Omit<Machine, "state" | "lastTransitionTime">;
  readonly to: Machine["state"] | "Gone";
  /** One sentence, for an Event and for `agent plan --scale`. */
  readonly why: string;
  /** The provider failed, so the pool backs off. */
  readonly isFailure?: true;
  /** The pods that a new machine is for. */
  readonly pods?: readonly Pod[];
}

export interface PoolMachine {
  readonly pool: NodePool;
  readonly machine: Machine;
}

export const machinesOf = ({ status }: NodePool): readonly Machine[] => status?.machines ?? [];

export const poolMachinesOf = (pools: readonly NodePool[]): readonly PoolMachine[] =>
  pools.flatMap((pool) => machinesOf(pool).map((machine) => ({ pool, machine })));

/** Returns true if the machine has become a node and is not being deleted. */
export const isMachineInService = ({ state }: Machine): boolean => state !== "Starting" && state !== "Deleting";

/**
 * Returns true while the pool backs off after a provider failure. A spec change ends the backoff, because the change
 * may fix the cause.
 */
export const isBackingOff = ({ metadata, status }: NodePool, nowMs: number): boolean =>
  status?.observedGeneration === metadata.generation && (parseTime(status?.retryTime) ?? 0) > nowMs;

export const machineTransitionOf = (
  { pool, machine }: PoolMachine,
  to: MachineTransition["to"],
  why: string,
): MachineTransition => ({
  pool: pool.metadata.name,
  machine,
  to,
  why,
});

/** Returns the pool's size limits, which are zero while the pool is being deleted. */
export const poolSizeLimitsOf = ({ metadata, spec }: NodePool): { readonly min: number; readonly max: number } =>
  metadata.deletionTimestamp ? { min: 0, max: 0 } : { min: spec.minNodes, max: spec.maxNodes };

/** Returns the seconds since a status timestamp: Infinity if it is missing, and 0 if it is in the future. */
export function secondsSince(time: string | undefined, nowMs: number): number {
  return Math.max(0, nowMs - (parseTime(time) ?? Number.NEGATIVE_INFINITY)) / 1000;
}
