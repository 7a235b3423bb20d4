/** Paths of local volumes and snapshots under the kubelet's directory. */
import * as v from "valibot";
import { isReplicatedDirectory, type LocalDirectory, type LocalStorageKind } from "#api/index.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";

export const localDirectories: Readonly<Record<LocalStorageKind, string>> = {
  localVolumes: "volumes",
  localSnapshots: "snapshots",
};

export const localStorageKinds = Object.keys(localDirectories) as readonly LocalStorageKind[];

/** The btrfs pool of replicated volumes. It has its own `localDirectories`. `image` is unused if the data directory is on btrfs. */
export const poolPathsOf = (directory: string) => ({ root: `${directory}/pool`, image: `${directory}/pool.img` });

/** Returns the directories that hold the volumes or the snapshots. */
export const localParentsOf = (directory: string, kind: LocalStorageKind): readonly string[] =>
  [directory, poolPathsOf(directory).root].map((root) => `${root}/${localDirectories[kind]}`);

/** Excludes a volume's auxiliary files, whose names start with a dot, and `lost+found`. */
export const isVolumeDirectoryName = (name: string): boolean => /^[a-z0-9][a-z0-9.-]*$/.test(name);

/** Throws if the name is invalid and could point elsewhere. */
export function localPathOf(directory: string, kind: LocalStorageKind, name: string): string {
  if (!Object.hasOwn(localDirectories, kind) || !isVolumeDirectoryName(name)) {
    throw new Error(`${JSON.stringify(name)} is not a valid local volume name`);
  }
  return `${isReplicatedDirectory(name) ? poolPathsOf(directory).root : directory}/${localDirectories[kind]}/${name}`;
}

/**
 * Returns the path of an auxiliary file next to a volume directory.
 *
 * - `partial`: the directory while it is being built.
 * - `records`: what `partial` contains so far.
 * - `removed`: the directory while it is being deleted.
 * - `label`: the claim's name, for a restarted kubelet, and for people who find the directory without its cluster.
 * - `identity`: the marker that tells the directory from an empty stand-in.
 */
export const siblingPath = (path: string, what: "partial" | "records" | "removed" | "label" | "identity"): string =>
  path.replace(/[^/]+$/, (name) => `.${name}.${what}`);

/** Returns true for names left behind by an interrupted copy or deletion. */
export const isStaleVolumeDirectory = (name: string): boolean =>
  /^\..+\.(partial|records|records\.open|removed|identity\.\d+)$/.test(name);

export type VolumeMetadata = Omit<LocalDirectory, "kind" | "name" | "damage" | "fenced">;

const text = v.exactOptional(v.string());
const volumeMetadataSchema = v.object({
  claim: text,
  capacityBytes: v.exactOptional(v.pipe(v.number(), v.safeInteger())),
  setAsideFrom: text,
  setAsideAt: text,
  copyTime: text,
  deletedAt: text,
  volumeUid: text,
  epoch: text,
  supersededAt: text,
  supersededBy: text,
});

export const volumeMetadataBytesMax = 2048;

/** Returns an empty label if the file is missing or corrupt. */
export const parseVolumeMetadata = (bytes: Uint8Array | undefined): VolumeMetadata =>
  tryDecodeJson(volumeMetadataSchema, bytes) ?? {};
