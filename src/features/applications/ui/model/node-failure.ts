/** Predicts what happens to a service if a node that runs it dies. The rules are in docs/guides/high-availability.md. */
import {
  fenceTimeoutMsOf,
  hasUntoleratedTaint,
  isLocalVolume,
  isPinnedToNode,
  type KubeObject,
  pinnedByAnnotation,
  selectorFromLabels,
  selectorMatches,
  serverLabel,
} from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { isPodCompleted, nodeState, podState, type StatusTone } from "#dashboard/model/index.ts";
import { replicationFor, replicationNameOfVolume } from "#features/replication/api/volume-replication.ts";
import type { ApplicationService } from "./applications.ts";
import { pvcNamesOf, findClaim, hostPathsOf, type ClusterInfrastructure } from "./volumes.ts";

export const outcomeTones = {
  /** Other nodes have ready pods. */
  continues: "good",
  moves: "good",
  /** It writes to a host path, which stays behind. */
  movesWithoutFiles: "busy",
  /** It restarts on the standby of its replicated volumes, without the last writes. */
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
  /** For `pinned`, the explanation from the tool that pinned it, in English. For `failsOver`, the standby. */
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
  const { nodes, volumeReplications } = infrastructure;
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
  const names = local.map(({ volume }) => replicationNameOfVolume(volume!));
  if (names.includes(undefined)) return { outcome: "localVolume" };
  if (local.length > 0 && volumeReplications === undefined) return { outcome: "unknown" };
  const found = volumeReplications?.find(({ metadata }) => metadata.name === names[0]);
  const replication = found && replicationFor(found, local[0]!.volume!.metadata.name).status;
  if (local.length > 0 && replication?.failover !== "Automatic") return { outcome: "localVolume" };
  const external = claims.filter((each) => !local.includes(each));
  const affinityOf = (_: string, claimName: string) =>
    external.find(({ claim }) => claim!.metadata.name === claimName)?.volume!.spec?.nodeAffinity?.required;
  if (isPinnedToNode(pod, node, affinityOf)) return { outcome: "pinned" };
  if (isServer(node) && others.filter((each) => isServer(each) && isUp(each)).length < 2)
    return { outcome: "losesQuorum" };
  if (local.length > 0) return { outcome: "failsOver", detail: replication!.standby };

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
