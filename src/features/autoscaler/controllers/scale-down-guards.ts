/** Safeguards against deleting a machine: data stored on it, an annotation, or too many unready nodes. Pure. */
import { type ClusterImage, nodeHasImage, imageReportOf, isNodeReady } from "#api/index.ts";
import { keepPodsLabel, hasKeepPodsLabel } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { NodePool } from "../api/node-pool.ts";
import { isMachineInService, machinesOf, poolMachinesOf, type ScalingInput } from "./input.ts";

export interface ScaleDownGuards {
  /** Why a machine must not be deleted, by machine name. */
  readonly protections: ReadonlyMap<string, string>;
  /** Why a pool currently removes no nodes, by pool name. */
  readonly halts: ReadonlyMap<string, string>;
}

/** The same annotation as Kubernetes Cluster Autoscaler uses, which charts already set. */
const scaleDownDisabled = "cluster-autoscaler.kubernetes.io/scale-down-disabled";
/** The defaults of Cluster Autoscaler's `--max-total-unready-percentage` and `--ok-total-unready-count`. */
const unreadyPercentMax = 45;
const okUnreadyInCluster = 3;

export const scaleDownGuardsOf = (input: ScalingInput): ScaleDownGuards => ({
  protections: protectionsOf(input),
  halts: haltsOf(input),
});

/**
 * Returns true if so many of a pool's nodes are unready that a network outage is more likely than broken machines.
 * Pools are small, so only a single unready node is tolerated, and only if another node is ready.
 */
export function isPoolDisrupted({ unready, total }: Readiness): boolean {
  return unready > 0 && (unready === total || (unready > 1 && isLargeShare({ unready, total })));
}

interface Readiness {
  readonly unready: number;
  readonly total: number;
}

const isLargeShare = ({ unready, total }: Readiness): boolean => unready * 100 > total * unreadyPercentMax;

const readinessOf = (nodes: readonly Node[]): Readiness => ({
  unready: nodes.filter((node) => !isNodeReady(node)).length,
  total: nodes.length,
});

const describe = ({ unready, total }: Readiness, scope: string): string =>
  `${unready} of the ${total} nodes of the ${scope} ${unready === 1 ? "is" : "are"} not ready`;

/** Machines that are starting or being deleted are expected to be unready, so they do not count. */
function haltsOf({ pools, nodes }: ScalingInput): ReadonlyMap<string, string> {
  const inTransit = poolMachinesOf(pools).filter(({ machine }) => !isMachineInService(machine));
  const ignored = new Set(inTransit.map(({ machine }) => machine.name));
  const counted = (names: Iterable<string>): readonly Node[] =>
    [...names].flatMap((name) => (ignored.has(name) ? [] : (nodes.get(name) ?? [])));
  const cluster = readinessOf(counted(nodes.keys()));
  const isClusterDisrupted = cluster.unready > okUnreadyInCluster && isLargeShare(cluster);
  const haltOf = (pool: NodePool): string | undefined => {
    const own = readinessOf(counted(machinesOf(pool).map(({ name }) => name)));
    if (isPoolDisrupted(own)) return describe(own, "pool");
    return isClusterDisrupted && own.total > 0 ? describe(cluster, "cluster") : undefined;
  };
  const halts = new Map<string, string>();
  for (const pool of pools) {
    const halt = haltOf(pool);
    if (halt !== undefined) halts.set(pool.metadata.name, halt);
  }
  return halts;
}

function protectionsOf(input: ScalingInput): ReadonlyMap<string, string> {
  const protections = lastCopiesOf(input);
  for (const name of input.nodesWithBackups) protections.set(name, "it has the data of a Backup");
  for (const name of input.nodesWithStandbyCopies)
    protections.set(name, "it has a standby copy or newer files of a volume");
  for (const name of input.nodesWithSnapshots) protections.set(name, "it has the data of a VolumeSnapshot");
  for (const name of input.nodesWithVolumes) protections.set(name, "it has the data of a PersistentVolume");
  for (const [name, node] of input.nodes) {
    if (hasKeepPodsLabel(node)) protections.set(name, `it has the label ${keepPodsLabel}`);
    if (node.metadata.annotations?.[scaleDownDisabled] !== "true") continue;
    protections.set(name, `it has the annotation ${scaleDownDisabled}`);
  }
  return protections;
}

/** Lower ranks are expected to stay longer. A node outside all pools has rank 0. */
const stateRanks = { Starting: 1, Running: 1, Unneeded: 2, Draining: 3, Deleting: 4 } as const;

/**
 * For each loaded image, protects one ready node that has a copy. Otherwise two nodes could both be removed, each
 * because the other has a copy. If no node with a copy is ready, all nodes with a copy are protected.
 */
function lastCopiesOf({ loadedImages, nodes, pools }: ScalingInput): Map<string, string> {
  const ranks = new Map(poolMachinesOf(pools).map(({ machine }) => [machine.name, stateRanks[machine.state]]));
  const rankOf = (name: string): number => ranks.get(name) ?? 0;
  const kept = new Map<string, string>();
  for (const image of loadedImages) {
    const holders = holdersOf(image, nodes)
      .filter((name) => nodes.has(name) || ranks.has(name))
      .sort((a, b) => rankOf(a) - rankOf(b) || (a < b ? -1 : 1));
    const staying = holders.filter((name) => rankOf(name) !== stateRanks.Deleting);
    const ready = staying.find((name) => isNodeReady(nodes.get(name)));
    const keeping = ready === undefined ? (staying.length > 0 ? staying : holders) : [ready];
    for (const name of keeping) kept.set(name, `it keeps the last copy of the loaded image ${image.spec.reference}`);
  }
  return kept;
}

/**
 * The node that loaded the image counts as having a copy until that node reports otherwise, even if its Node object is
 * deleted.
 */
function holdersOf(image: ClusterImage, nodes: ScalingInput["nodes"]): readonly string[] {
  const holders = [...nodes].filter(([, node]) => nodeHasImage(node, image)).map(([name]) => name);
  const origin = nodes.get(image.spec.nodeName);
  const hasReported = origin !== undefined && imageReportOf(origin) !== undefined;
  return hasReported ? holders : [image.spec.nodeName, ...holders];
}
