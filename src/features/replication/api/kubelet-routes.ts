/** What the leader asks of a primary and its standby. Names become paths, so the schemas are strict. */
import * as v from "valibot";
import { completion, defineKubeletRoute } from "#api/kubelet/index.ts";
import type { Infer, Schema } from "#lib/base/schema/index.ts";

/** The name of a VolumeReplication or of a volume's directory. */
const name = v.pipe(v.string(), v.regex(/^[a-z\d][a-z\d.-]{0,252}$/));
/** Identifies one snapshot of a volume. */
const generation = v.pipe(v.string(), v.regex(/^[\da-f]{16}$/));
const time = v.pipe(v.string(), v.regex(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/));
const count = v.pipe(v.number(), v.minValue(0));

export const volumeSnapshotSchema = v.object({ directory: name, generation });
export type VolumeSnapshot = Infer<typeof volumeSnapshotSchema>;

const standbyCopy = v.object({
  snapshots: v.array(volumeSnapshotSchema),
  /** The copy has all writes before this time, by the leader's clock. */
  copyTime: time,
  /** The time since `copyTime`, by a monotonic clock. Unknown until the first cycle after the standby has started. */
  ageMs: v.optional(count),
});
export type StandbyCopy = Infer<typeof standbyCopy>;

const post = <Input extends object, Output>(
  action: string,
  input: Schema<Input>,
  output: Schema<Output>,
  timeoutMs: number,
) => defineKubeletRoute({ method: "POST", path: `/replication/${action}`, access: "proxy", input, output, timeoutMs });

const captureRequest = v.object({
  name,
  /** The only node that may fetch the snapshots. */
  standby: name,
  /** The directories of each set are captured at one instant. */
  sets: v.array(v.array(name)),
  /** The standby's snapshots, which are kept as parents for incremental transfers. */
  parents: v.array(volumeSnapshotSchema),
});
export type CaptureRequest = Infer<typeof captureRequest>;

const streamRequest = v.object({ name, directory: name, generation, parent: v.optional(generation) });
export type StreamRequest = Infer<typeof streamRequest>;

export const primaryRoutes = {
  /** Takes snapshots of the sets that have changed, and returns the latest snapshot of each directory. */
  capture: post("capture", captureRequest, v.array(volumeSnapshotSchema), 120_000),
  /** Fences the pods of exactly these claims. */
  fence: post(
    "fence",
    v.object({ name, volumes: v.array(v.object({ claim: name, directory: name })) }),
    completion,
    5_000,
  ),
  /** Called by the standby. Responds with the output of `btrfs send`. */
  stream: post("stream", streamRequest, v.unknown(), 60_000),
};

const syncRequest = v.object({
  name,
  /** The same in each poll. */
  id: v.string(),
  primary: v.object({ nodeName: name, address: v.string(), port: count }),
  /** `claim` is `namespace/name`. */
  volumes: v.array(v.object({ directory: name, generation, claim: v.string(), capacityBytes: count })),
  copyTime: time,
  ageMs: count,
});
export type SyncRequest = Infer<typeof syncRequest>;

const promoteRequest = v.object({
  name,
  volumes: v.array(v.object({ sourceDirectory: name, targetDirectory: name, generation, capacityBytes: count })),
});
export type PromoteRequest = Infer<typeof promoteRequest>;

const standbyState = v.object({
  isReceiving: v.boolean(),
  /** The last transfer failed because the pool was full or could not be opened. */
  hasPoolFailed: v.boolean(),
  copy: v.optional(standbyCopy),
});
export type StandbyState = Infer<typeof standbyState>;

export const standbyRoutes = {
  state: defineKubeletRoute({
    method: "GET",
    path: "/replication/copies/:name",
    access: "stats",
    input: v.object({ name }),
    output: standbyState,
    timeoutMs: 5_000,
  }),
  /** Fetches the snapshots that the standby lacks, and then replaces its copy in one step. */
  sync: post("sync", syncRequest, completion, 30_000),
  /** Aborts the transfer in progress. The returned copy does not change until the next `sync`. */
  stopTransfer: post("stop-transfer", v.object({ name }), standbyState, 30_000),
  /** Creates writable volume directories from the copy. Idempotent. The pods wait meanwhile, even if the primary returns. */
  promote: post("promote", promoteRequest, completion, 2 * 60_000),
};

export const generationOf = (snapshots: readonly VolumeSnapshot[] | undefined, directory: string) =>
  snapshots?.find((each) => each.directory === directory)?.generation;
