/** What the leader asks of a primary and its standby. Names become paths, so the schemas are strict. */
import * as v from "valibot";
import { completion, defineKubeletRoute } from "#api/kubelet/index.ts";
import type { Infer, Schema } from "#lib/base/schema/index.ts";
import { lineageSchema } from "./lineage.ts";

/** The name of a VolumeReplication or of a volume's directory. */
const name = v.pipe(v.string(), v.regex(/^[a-z\d][a-z\d.-]{0,252}$/));
/** Identifies one snapshot of a volume. */
const generation = v.pipe(v.string(), v.regex(/^[\da-f]{16}$/));
const time = v.pipe(v.string(), v.regex(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/));
const count = v.pipe(v.number(), v.minValue(0));

export const volumeSnapshotSchema = v.object({ directory: name, generation });
export type VolumeSnapshot = Infer<typeof volumeSnapshotSchema>;

const age = {
  /** The copy has all writes before this time, by the leader's clock. */
  copyTime: time,
  /** The time since `copyTime`, by a monotonic clock. Unknown until the first cycle after the standby has started. */
  ageMs: v.optional(count),
};
const isDamaged = v.optional(v.boolean());

/** Its own age is that of the oldest snapshot. */
const standbyCopy = v.object({
  snapshots: v.array(v.object({ ...volumeSnapshotSchema.entries, ...age, copyTime: v.optional(time), isDamaged })),
  ...age,
});
export type StandbyCopy = Infer<typeof standbyCopy>;
export type VolumeCopy = StandbyCopy["snapshots"][number] & { readonly copyTime: string };

/**
 * A node declares this feature if it copies each set of volumes independently. A node of 6773f193d copies all of a
 * replication's volumes or none, and ignores the optional fields here.
 */
export const volumeSetsFeature = "ReplicatedVolumeSets";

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
  parents: v.array(v.object({ ...volumeSnapshotSchema.entries, isDamaged })),
  /** Directories that get no new snapshot, because they are still being sent or must not be. */
  skipped: v.optional(v.array(name)),
  /** A set fails if a container still uses it. A pod that was deleted by force can outlast its object. */
  isFinal: v.optional(v.boolean()),
});
export type CaptureRequest = Infer<typeof captureRequest>;

/** Has either `generation` or `error`. */
const captured = v.object({
  directory: name,
  generation: v.optional(generation),
  error: v.optional(v.string()),
  /** The standby's snapshot is newer than the directory. */
  isRewound: v.optional(v.boolean()),
});
export type Captured = Infer<typeof captured>;

/** `lineage` is absent while the pool cannot be read. */
const primaryState = v.object({ lineage: v.optional(lineageSchema), poolFault: v.optional(v.string()) });
export type PrimaryState = Infer<typeof primaryState>;

const streamRequest = v.object({ name, directory: name, generation, parent: v.optional(generation) });
export type StreamRequest = Infer<typeof streamRequest>;

const get = <Output>(path: string, output: Schema<Output>) =>
  defineKubeletRoute({
    method: "GET",
    path: `/replication/${path}/:name`,
    access: "stats",
    input: v.object({ name }),
    output,
    timeoutMs: 5_000,
  });

export const primaryRoutes = {
  state: get("sources", primaryState),
  /** Takes snapshots of the sets that have changed, and returns the latest snapshot of each directory. */
  capture: post("capture", captureRequest, v.array(captured), 120_000),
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
  volumes: v.array(
    v.object({
      directory: name,
      generation,
      /** `namespace/name`. */
      claim: v.string(),
      volumeUid: v.optional(v.string()),
      capacityBytes: count,
      /** The volumes of a set are replaced in one step. Without sets, a failure is the response. */
      set: v.optional(count),
    }),
  ),
  /** Directories whose copies and transfers stay as they are. */
  skipped: v.optional(v.array(name)),
  /** The primary's. The copy of a volume that has left is checked against it. */
  lineage: v.optional(lineageSchema),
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
  poolFault: v.optional(v.string()),
  copy: v.optional(standbyCopy),
  /** The directories that are being received. */
  receiving: v.optional(v.array(name)),
  /** Why the last transfers of these directories have failed. */
  failures: v.optional(v.array(v.object({ directory: name, message: v.string() }))),
});
export type StandbyState = Infer<typeof standbyState>;

export const standbyRoutes = {
  state: get("copies", standbyState),
  /** Fetches the snapshots that the standby lacks, and then replaces its copies. Continues after the response. */
  sync: post("sync", syncRequest, completion, 30_000),
  /** Aborts the transfers in progress. The returned copy does not change until the next `sync`. */
  stopTransfer: post("stop-transfer", v.object({ name }), standbyState, 30_000),
  /** Creates writable volume directories from the copy. Idempotent. The pods wait meanwhile, even if the primary returns. */
  promote: post("promote", promoteRequest, completion, 2 * 60_000),
};

export const generationOf = (snapshots: readonly VolumeSnapshot[] | undefined, directory: string) =>
  snapshots?.find((each) => each.directory === directory)?.generation;

export function volumeCopyOf(copy: StandbyCopy | undefined, directory: string): VolumeCopy | undefined {
  const snapshot = copy?.snapshots.find((each) => each.directory === directory);
  if (snapshot === undefined) return undefined;
  const { copyTime } = snapshot;
  return copyTime ? { ...snapshot, copyTime } : { ...snapshot, copyTime: copy!.copyTime, ageMs: copy!.ageMs };
}
