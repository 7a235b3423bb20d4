import type { KubeObject } from "#api/index.ts";
import type { ReplicaSet } from "#api/types/apps.v1.ts";
import type { Lease } from "#api/types/coordination.v1.ts";
import type { LimitRange, Pod, ResourceQuota, Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import type { DescribeLine } from "./text.ts";

/** Other objects that a description draws on. */
export interface RelatedObjects {
  readonly pods?: readonly Pod[];
  readonly replicaSets?: readonly ReplicaSet[];
  readonly services?: readonly Service[];
  readonly endpointSlices?: readonly EndpointSlice[];
  readonly quotas?: readonly ResourceQuota[];
  readonly limitRanges?: readonly LimitRange[];
  readonly lease?: Lease;
}

/** Builds the lines for one kind. */
export type Describer<T extends KubeObject> = (
  object: T,
  related: RelatedObjects,
  nowMs: number,
) => readonly DescribeLine[];
