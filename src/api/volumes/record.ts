/**
 * Where a local volume's files are, who holds the volume, and which other copies it has had
 * (docs/internals/volumes.md#one-record-for-each-volume). The record is stored in the PersistentVolume, so a change is
 * one write. Only `transitions.ts` changes it.
 */
import * as v from "valibot";
import { dictionary, tryDecodeJson } from "#lib/base/schema/index.ts";
import {
  localDirectoryOf,
  localVolumeAnnotations as keys,
  localVolumeNodeOf,
  volumeNodeAffinityFor,
} from "../kinds/storage/local-volumes.ts";
import type { Draft, Manifest } from "../meta/object.ts";
import type { PersistentVolume } from "../types/core.v1.ts";

export interface VolumeRecord {
  /** `NODE/DIRECTORY`, as are all locations. */
  readonly current: string;
  /** No pod mounts a volume that is held, and only the holder may switch it. */
  readonly holder: VolumeHolder | undefined;
  /** Oldest first. */
  readonly former: readonly FormerCopy[];
  /**
   * The times of the volume's latest switches, in order. Directories are labeled with them, so an epoch that is on a
   * disk and not in this list proves that the store has gone back in time.
   */
  readonly epochs: readonly string[];
}

/** `conflict`: another copy has writes that the current files lack, and the user has not chosen between them. */
export type VolumeHolder =
  { readonly kind: "move" | "restore"; readonly name: string } | { readonly kind: "failover" | "conflict" };

export interface FormerCopy {
  readonly location: string;
  /** The files were unreachable or missing when they were replaced, so they may have writes that exist nowhere else. */
  readonly mayBeNewer: boolean;
  /**
   * - `idle-failover`: no pod used the volume at the time.
   * - `found`: kubun has discovered the copy. It never was the current one in this record.
   */
  readonly cause?: (typeof causes)[number] | undefined;
  /** The copy has the writes up to this time, or at least to this time if it was found. */
  readonly dataTime?: string | undefined;
  /** The files that replaced the copy have only the writes before this time. */
  readonly rewoundTo?: string | undefined;
  /** Set until the claim's annotation has the rewind. */
  readonly isUnreported?: boolean | undefined;
}

const causes = ["restore", "failover", "idle-failover", "import", "found"] as const;
const formerDetailsSchema = v.object({
  cause: v.optional(v.picklist(causes)),
  dataTime: v.optional(v.string()),
  rewoundTo: v.optional(v.string()),
  isUnreported: v.optional(v.boolean()),
});
const historySchema = v.object({ epochs: v.array(v.string()), former: dictionary(formerDetailsSchema) });

/** What the annotation has for holders other than a move, whose name has no slash. */
const marks = { failover: "kubun.dev/failover", conflict: "kubun.dev/conflict", restore: "kubun.dev/restore" } as const;

export function volumeRecordOf(volume: Manifest<PersistentVolume>): VolumeRecord {
  const history = tryDecodeJson(historySchema, volume.metadata.annotations?.[keys.history] ?? "{}");
  const copiesIn = (list: DirectoryList) =>
    formerDirectoriesOf(volume, list).map((location) => ({
      ...history?.former[location],
      location,
      mayBeNewer: list === "newerFiles",
    }));
  const current = `${localVolumeNodeOf(volume)}/${localDirectoryOf(volume)}`;
  return {
    current,
    holder: volumeHolderOf(volume),
    former: [...copiesIn("setAside"), ...copiesIn("newerFiles")].filter(({ location }) => location !== current),
    epochs: history?.epochs ?? [],
  };
}

export function volumeHolderOf({ metadata }: Draft<PersistentVolume>): VolumeHolder | undefined {
  const text = metadata.annotations?.[keys.moving];
  if (!text) return undefined;
  if (text === marks.failover) return { kind: "failover" };
  if (text === marks.conflict) return { kind: "conflict" };
  const isRestore = text.startsWith(`${marks.restore}/`);
  return isRestore ? { kind: "restore", name: text.slice(marks.restore.length + 1) } : { kind: "move", name: text };
}

/** Completes the sentence "the volume …". */
export const describeHolder = ({ kind }: VolumeHolder): string =>
  ({
    move: "is being moved",
    restore: "is being restored",
    failover: "is failing over",
    conflict: 'has newer files elsewhere; "agent status" says how to choose',
  })[kind];

type DirectoryList = "setAside" | "newerFiles";

/** Returns the locations of the volume's former copies of one kind. */
export const formerDirectoriesOf = ({ metadata }: Draft<PersistentVolume>, list: DirectoryList): readonly string[] =>
  metadata.annotations?.[keys[list]]?.split(",") ?? [];

export function parseLocation(location: string): { readonly nodeName: string; readonly directory: string } {
  const [nodeName = "", directory = ""] = location.split("/");
  return { nodeName, directory };
}

/** Returns the merge patch that stores `next` in a volume whose record is `previous`. */
export function volumeRecordPatchOf(previous: VolumeRecord, next: VolumeRecord) {
  const { current, holder, former, epochs } = next;
  const { nodeName, directory } = parseLocation(current);
  const listOf = (isNewer: boolean) =>
    former.flatMap(({ location, mayBeNewer }) => (mayBeNewer === isNewer ? location : [])).join() || null;
  const details = former.map((copy) => [copy.location, v.parse(formerDetailsSchema, copy)] as const);
  const isSwitched = current !== previous.current;
  const annotations: Record<string, string | null> = {
    ...(isSwitched && { [keys.directory]: directory }),
    [keys.moving]: holder === undefined ? null : formatHolder(holder),
    [keys.setAside]: listOf(false),
    [keys.newerFiles]: listOf(true),
    [keys.history]:
      epochs.length + former.length > 0 ? JSON.stringify({ epochs, former: Object.fromEntries(details) }) : null,
  };
  return { annotations, ...(isSwitched && { spec: { nodeAffinity: volumeNodeAffinityFor(nodeName) } }) };
}

function formatHolder(holder: VolumeHolder): string {
  if (holder.kind === "move") return holder.name;
  return holder.kind === "restore" ? `${marks.restore}/${holder.name}` : marks[holder.kind];
}
