/** Describes what is wrong with the pool of replicated volumes. Pure. */
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { VolumeMetadata } from "./local-directories.ts";
import { nameSome } from "./mount-monitor.ts";
import type { DamagedFile, PoolPaths } from "./storage-host.ts";

export interface PoolFault {
  readonly type: keyof typeof faults;
  readonly cause: string | undefined;
}

export interface PoolVolume {
  readonly path: string;
  readonly label: VolumeMetadata;
}

interface UsedPoolVolume extends PoolVolume {
  readonly pods: readonly Pod[];
}

export interface PoolCondition {
  readonly paths: PoolPaths;
  readonly hasImage: boolean;
  readonly fault: PoolFault | undefined;
  readonly volumes: readonly UsedPoolVolume[];
}

const faults = {
  unmounted: { code: "VolumePoolNotMounted", state: "is not mounted" },
  readOnly: { code: "VolumePoolReadOnly", state: "is read-only" },
  failing: { code: "VolumePoolFailing", state: "is failing" },
  full: { code: "VolumePoolFull", state: "is full" },
} as const;

/** A Node's condition cuts a longer remedy, and with it a pod's name. */
const remedyLengthMax = 800;
const nameLengthMax = 100;
const damageLengthMax = 1024;

export const poolProblemsOf = (pool: PoolCondition): readonly ComponentProblem[] =>
  pool.fault ? [faultProblemOf(pool, pool.fault, pool.volumes.filter(isClaimed))] : [];

export const describePoolFault = ({ type, cause }: PoolFault): string =>
  `the pool of replicated volumes ${faults[type].state}${cause ? `: ${cause}` : ""}`;

const isClaimed = ({ label, pods }: UsedPoolVolume): boolean =>
  pods.length > 0 ||
  (label.claim !== undefined &&
    (label.deletedAt ?? label.setAsideFrom ?? label.supersededAt ?? label.copyTime) === undefined);

const claimOf = ({ path, label }: PoolVolume): string => label.claim ?? path;

function faultProblemOf(
  { paths, hasImage }: PoolCondition,
  { type, cause }: PoolFault,
  volumes: readonly UsedPoolVolume[],
): ComponentProblem {
  const { code, state } = faults[type];
  if (type === "unmounted") return { code, detail: cause };
  const claims = volumes.length === 0 ? "" : `; it holds ${nameSome(volumes.map(claimOf))}`;
  const detail = `${hasImage ? paths.image : paths.root} ${state}${cause ? ` (${cause})` : ""}${claims}`;
  if (type !== "readOnly" || !hasImage || cause !== undefined) return { code, detail };

  const pods = new Set(
    volumes.flatMap((each) => each.pods.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`)),
  );
  const commands = Array.from(
    Map.groupBy(pods, (key) => key.split("/")[0]!),
    ([namespace, keys]) => {
      return `agent delete pod -n ${namespace} ${keys.map((key) => key.split("/")[1]).join(" ")}`;
    },
  );
  const remedy = `Fix the disk's error, which dmesg shows. The node mounts the pool again once no pod uses it. To delete the pods, run: ${commands.join("; ")}`;
  return pods.size === 0 || remedy.length > remedyLengthMax ? { code, detail } : { code, detail, remedy };
}

/** `damage` is keyed by the path of the subvolume. */
export function damageProblemsOf(
  volumes: readonly PoolVolume[],
  damage: ReadonlyMap<string, readonly DamagedFile[]>,
): readonly ComponentProblem[] {
  const parts = Array.from(damage, ([path, files]) => {
    const claim = volumes.find((each) => each.path === path)?.label.claim;
    return `${path}${claim ? ` (claim ${claim})` : ""}: ${describeDamage(files)}`;
  });
  return parts.length === 0 ? [] : [{ code: "VolumePoolDamaged", detail: parts.join("; ") }];
}

export const describeDamage = (files: readonly DamagedFile[]): string =>
  nameSome(files.map(displayNameOf)).slice(0, damageLengthMax);

/** A tenant chooses the name. */
const displayNameOf = ({ path }: DamagedFile): string =>
  JSON.stringify(
    Buffer.from(path || ".", "latin1")
      .toString()
      .slice(-nameLengthMax),
  );
