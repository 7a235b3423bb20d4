/** What the parts of the replication controller share. */
import type { Informer } from "#api/client/index.ts";
import type { LocalVolumeInventory } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { ControllerContext, HeartbeatTracker } from "#control/controllers/public.ts";
import { errorMessage, shortLine } from "#lib/base/index.ts";
import type { VolumeReplication, VolumeReplicationStatus } from "../api/index.ts";
import type { ReplicationGroup } from "../api/group.ts";
import type { ReplicationPolicy } from "./plan.ts";

export interface NodeContext extends Pick<ControllerContext, "world" | "client"> {
  readonly nodes: Informer<Node>;
}

export interface ReplicatorContext extends NodeContext, Pick<ControllerContext, "options"> {
  readonly inventories: Informer<LocalVolumeInventory>;
  readonly heartbeats: HeartbeatTracker;
  readonly enqueue: (name: string) => void;
}

export interface ReplicationView {
  readonly replication: VolumeReplication;
  readonly group: ReplicationGroup;
  readonly sets: readonly ReplicationGroup[];
  readonly policy: ReplicationPolicy;
  /** The standbys whose copy must not be overwritten yet, each with the reason. */
  readonly unchecked: ReadonlyMap<string, string>;
}

export interface ReplicationStep {
  /** Undefined while this leader knows too little to change the status. */
  readonly status?: VolumeReplicationStatus | undefined;
  readonly requeueAfterMs: number;
}

export const pollMs = 2_000;
const errorLengthMax = 400;

/** The text comes from a node, and ends up in alerts. */
export const describeFailure = (error: unknown): string => shortLine(errorMessage(error), errorLengthMax);
