/** Predicts what happens to a service if a node that runs it dies. The rules are in docs/guides/high-availability.md. */
import {
  fenceTimeoutMsOf,
  hasUntoleratedTaint,
  isLocalVolume,
  isPinnedToNode,
  type KubeObject,
  localVolumeAnnotations,
  pinnedByAnnotation,
  selectorFromLabels,
  selectorMatches,
  serverLabel,
} from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { isPodCompleted, nodeState, podState, type StatusTone } from "#dashboard/model/index.ts";
import { failoverAfterMs, latestVolumeCopies } from "#features/backup/api/backups.ts";
import type { ApplicationService } from "./applications.ts";
import { pvcNamesOf, findClaim, hostPathsOf, type ClusterInfrastructure } from "./volumes.ts";

export const outcomeTones = {
  /** Other nodes have ready pods. */
  continues: "good",
  moves: "good",
  /** It writes to a host path, which stays behind. */
  movesWithoutFiles: "busy",
  /** Its volume is restored from the last backup on another node. */
  failsOver: "busy",
  /** Its replacement waits until an administrator confirms that the node is off. */
  needsConfirmation: "busy",
  /** The node is a server, and too few servers would remain to reschedule anything. */
  losesQuorum: "busy",
  localVolume: "busy",
  pinned: "busy",
  noOtherNode: "busy",
  /** The user may not read the nodes or the volumes. */
  unknown: "idle",
} as const satisfies Record<string, StatusTone>;

export interface NodeFailure {
  readonly outcome: keyof typeof outcomeTones;
  readonly node: string;
  /** For `pinned`, the explanation from the tool that pinned it, in English. For `failsOver`, the delay, such as `5m`. */
  readonly detail?: string | undefined;
}

/** Returns undefined if the service has no pod on a node. */
export function nodeFailureOf(
  part: ApplicationService,
  infrastructure: ClusterInfrastructure,
): NodeFailure | undefined {
  const placed = part.pods.filter((pod) => pod.spec?.nodeName && !isPodCompleted(pod));
  const serving = placed.filter(
    (pod) => podState(pod).tone === "good" && !part.stranded.includes(pod) && !pod.metadata.deletionTimestamp,
  );
  const pod = serving[0] ?? placed.find(({ metadata }) => !metadata.deletionTimestamp) ?? placed[0];
  if (pod === undefined || part.state === "exited") return undefined;
  const node = pod.spec.nodeName!;
  if (serving.some(({ spec }) => spec.nodeName !== node)) return { outcome: "continues", node };
  return { ...outcomeFor(pod, part, infrastructure), node };
}

/** The checks are ordered so that a certain answer comes before one that needs more permissions. */
function outcomeFor(
  pod: Pod,
  part: ApplicationService,
  infrastructure: ClusterInfrastructure,
): Omit<NodeFailure, "node"> {
  const { nodes, backups } = infrastructure;
  const name = pod.spec.nodeName;
  const node = nodes?.find(({ metadata }) => metadata.name === name) ?? { metadata: { name } };
  const detail = part.workload.metadata.annotations?.[pinnedByAnnotation];
  if (part.resource.kind === "DaemonSet") return { outcome: "noOtherNode" };
  if (isPinnedToNode(pod, node, () => undefined)) return { outcome: "pinned", detail };

  const claims = pvcNamesOf(pod.spec).map((each) => findClaim(each, infrastructure));
  if (nodes === undefined || claims.some(({ volume }) => volume === undefined)) return { outcome: "unknown" };
  const others = nodes.filter((each) => each !== node);
  if (!others.some((each) => canRun(pod, each))) return { outcome: "noOtherNode" };

  const isFenced = fenceTimeoutMsOf(pod) !== undefined;
  const local = claims.filter(({ volume }) => isLocalVolume(volume!));
  const asksForFailover = isFenced && local.every(({ claim }) => failoverAfterMs(claim!) !== undefined);
  if (local.length > 0) {
    if (asksForFailover && backups === undefined) return { outcome: "unknown" };
    const copies = latestVolumeCopies(backups ?? []);
    if (!asksForFailover || !local.every(({ volume }) => copies.has(volume!.metadata.name)))
      return { outcome: "localVolume" };
  }
  const external = claims.filter((each) => !local.includes(each));
  const affinityOf = (_: string, claimName: string) =>
    external.find(({ claim }) => claim!.metadata.name === claimName)?.volume!.spec?.nodeAffinity?.required;
  if (isPinnedToNode(pod, node, affinityOf)) return { outcome: "pinned" };
  if (isServer(node) && others.filter((each) => isServer(each) && isUp(each)).length < 2)
    return { outcome: "losesQuorum" };
  if (local.length > 0)
    return {
      outcome: "failsOver",
      detail: local[0]!.claim!.metadata.annotations![localVolumeAnnotations.failoverAfter],
    };

  const exclusive = external.filter(({ claim }) => claim!.spec?.accessModes?.every((mode) => mode.includes("Once")));
  const hasBlockDevice = exclusive.some(({ volume }) => volume!.spec?.csi?.fsType);
  const mustNotRunTwice = part.resource.kind === "StatefulSet" || exclusive.length > 0;
  if (hasBlockDevice || (mustNotRunTwice && !isFenced)) return { outcome: "needsConfirmation" };
  return { outcome: hostPathsOf(part).length > 0 ? "movesWithoutFiles" : "moves" };
}

const isServer = ({ metadata }: KubeObject): boolean => metadata.labels?.[serverLabel] !== undefined;
const isUp = (node: Node): boolean => nodeState(node).state !== "notReady";

/** Does not check affinities or free capacity. */
const canRun = ({ spec }: Pod, node: Node): boolean =>
  nodeState(node).state === "ready" &&
  !hasUntoleratedTaint(node, spec.tolerations ?? []) &&
  selectorMatches(selectorFromLabels(spec.nodeSelector), node.metadata.labels);
