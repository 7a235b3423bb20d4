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
  /** By the path of the subvolume. */
  readonly damage: ReadonlyMap<string, readonly DamagedFile[]>;
}

const faults = {
  unmounted: { code: "VolumePoolNotMounted", state: "is not mounted" },
  readOnly: { code: "VolumePoolReadOnly", state: "is read-only" },
  failing: { code: "VolumePoolFailing", state: "is failing" },
  full: { code: "VolumePoolFull", state: "is full" },
} as const;

const nameLengthMax = 100;

export function poolProblemsOf(pool: PoolCondition): readonly ComponentProblem[] {
  const claimed = pool.volumes.filter(isClaimed);
  return [...(pool.fault ? [faultProblemOf(pool, pool.fault, claimed)] : []), ...damageProblemsOf(pool, claimed)];
}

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
  const remedy = `Fix the disk's error, which dmesg shows. The node mounts the pool again once no pod uses it, so run: ${commands.join("; ")}`;
  return pods.size === 0 ? { code, detail } : { code, detail, remedy };
}

function damageProblemsOf(
  { paths, damage }: PoolCondition,
  claimed: readonly PoolVolume[],
): readonly ComponentProblem[] {
  const volumes = claimed.filter(({ path }) => damage.has(path));
  const filesOf = (path: string) => nameSome(damage.get(path)!.map(displayNameOf));
  // A volume's own snapshots share its damage.
  const others = [...damage.keys()]
    .filter((path) => !volumes.some((each) => each.path === path))
    .filter((path) => volumes.length === 0 || !path.startsWith(`${paths.root}/sent/`))
    // The generation of a copy changes with each cycle.
    .map((path) => (/^\/(sent|received)\//.test(path.slice(paths.root.length)) ? path.replace(/\/[^/]+$/, "") : path));
  const detail = volumes.map((each) => `claim ${claimOf(each)}: ${filesOf(each.path)}`).join("; ");
  return [
    ...(volumes.length > 0 ? [{ code: "VolumeDamaged", detail } as const] : []),
    ...(others.length > 0 ? [{ code: "VolumeCopyDamaged", detail: nameSome(others) } as const] : []),
  ];
}

/** A tenant chooses the name. */
const displayNameOf = ({ path }: DamagedFile): string =>
  JSON.stringify(
    Buffer.from(path || ".", "latin1")
      .toString()
      .slice(-nameLengthMax),
  );
