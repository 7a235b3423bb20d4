/** `agent drain`: cordons a node and moves its pods to other nodes. */
import { undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { isNodeReady, isReason, isWriteRejected, keyOf, parseTime, usesVolume, volumeMoves } from "#api/index.ts";
import type { Node, PersistentVolume, Pod } from "#api/types/core.v1.ts";
import {
  canReceiveVolumes,
  findMovableVolumes,
  startVolumeMove,
  volumeDisplayName,
} from "#cluster/membership/index.ts";
import { sleep } from "#lib/base/index.ts";
import { parseDuration } from "../../arguments/duration.ts";
import { parseIntegerFlag } from "../../arguments/whole-number.ts";
import { type DrainOverrides, type DrainPlan, planDrain } from "../../changes/drain-plan.ts";
import { waitForVolumeMoves } from "../../changes/follow-moves.ts";
import { findNodePinnedPods } from "../../changes/pins.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import { dryRunNote } from "../../output/format.ts";
import { formatUserCommand, oneLine } from "../../output/text.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";
import { mutationFlags } from "./flags.ts";
import { resolveTargetNodes, setUnschedulable } from "./unschedulable.ts";

const syntax = defineCommand(
  "drain [node...]",
  "move a node's pods to other nodes",
  "Cordon a node and evict its pods as fast as disruption budgets allow. Local volumes move with their pods. " +
    "The command waits until the pods are gone.",
)
  .option("--ignore-daemonsets", "ignore pods that are managed by a DaemonSet")
  .option("--delete-emptydir-data", "also evict pods with emptyDir volumes, whose data is lost")
  .option("--force", "also evict pods without a controller, which are not recreated")
  .option("--keep-volumes", "do not move local volumes; their pods, and pinned pods, wait until the node is back")
  .option("--disable-eviction", "delete the pods instead of evicting them, bypassing disruption budgets")
  .option("--pod-selector <selector>", "only evict pods that match this label selector")
  .option("--grace-period <seconds>", "time for each pod to terminate gracefully (default: the pod's own setting)")
  .option(
    "--skip-wait-for-delete-timeout <seconds>",
    "do not wait for pods whose deletion is overdue by this long, as on a dead node",
  )
  .option("--timeout <duration>", "how long to wait before giving up (default: no limit)")
  .with(mutationFlags)
  .examples("agent drain n1 --ignore-daemonsets");

type Options = OptionsOf<typeof syntax, keyof DrainOverrides>;

export const drainCommand = syntax.runs("destructive", drain);

/** All nodes are checked, and then all are cordoned, so that no pod moves twice. */
async function drain(io: Io, words: readonly string[], options: Options): Promise<void> {
  const { gracePeriod = "-1", podSelector: labelSelector, dryRun = "none" } = options;
  const gracePeriodSeconds = gracePeriod === "-1" ? undefined : parseIntegerFlag("--grace-period", gracePeriod);
  const timeoutMs = parseDuration(options.timeout ?? "0") || Infinity;
  const skipMs =
    1000 * parseIntegerFlag("--skip-wait-for-delete-timeout", options.skipWaitForDeleteTimeout ?? "0") || Infinity;
  const isAwaited = ({ metadata }: Pod) =>
    io.clock.now() - (parseTime(metadata.deletionTimestamp) ?? Infinity) < skipMs;
  const session = await openSession(io, options);
  const nodes = await resolveTargetNodes(io, session, words, options);
  const names = nodes.map(({ name }) => name.name);
  const plan = async (node: string) => {
    const selection = { fieldSelector: `spec.nodeName=${node}`, labelSelector };
    const listPods = async () =>
      (await session.client.list(resourceReferences.pods, selection)).items.filter(isAwaited);
    return { listPods, ...(await planNodeDrain(session, { node, drained: names, pods: await listPods() }, options)) };
  };
  const refuse = (node: string, state: string, refusals: readonly string[]): void => {
    if (refusals.length > 0) throw new UsageError(`unable to drain node "${node}"; ${state}:\n${refusals.join("\n")}`);
  };
  for (const node of names) refuse(node, "nothing was changed", (await plan(node)).refusals);
  await setUnschedulable(io, session, nodes, options, true);
  const drainNode = async (node: string): Promise<void> => {
    // More pods may have arrived before the cordon.
    const { listPods, evicted, skipped, volumes, warnings, refusals } = await plan(node);
    refuse(node, "it stays cordoned", refusals);
    if (warnings.length > 0) io.error(`Warning: ${warnings.join("; ")}\n`);
    const endMs = performance.now() + timeoutMs;
    const failures: string[] = [];
    if (dryRun === "none")
      await moveVolumes(io, session, { node, volumes, endMs, force: options.force ?? false }).catch(
        collectInto(failures),
      );
    // Each move evicts its own pods. Without its volume, a pod could not start anywhere.
    const pods = evicted.filter((pod) => failures.length === 0 || !volumes.some((each) => usesVolume(pod, each)));
    for (const pod of pods) io.out(`evicting pod ${keyOf(pod)}${dryRunNote(dryRun)}\n`);
    const evict = (pod: Pod) => evictPod(session, pod, { ...options, gracePeriodSeconds });
    if (dryRun === "server") for (const pod of evicted) await evict(pod);
    const verb = options.disableEviction ? "deleted" : "evicted";
    if (dryRun === "none")
      await evictAll(io, { node, pods, listPods, evict, gracePeriodSeconds, endMs, verb }).catch(collectInto(failures));
    if (skipped.length > 0)
      failures.push(`unable to drain node "${node}"; it still has pinned pods: ${skipped.map(keyOf).join(", ")}`);
    if (failures.length > 0) throw new UsageError(failures.join("\n"));
    io.out(`node/${node} drained${dryRunNote(dryRun)}\n`);
    if (io.interactive && dryRun === "none")
      io.error(`To schedule pods on it again: ${formatUserCommand(`agent uncordon ${node}`)}\n`);
  };
  const undrained: string[] = [];
  for (const node of names) await drainNode(node).catch(collectInto(undrained));
  if (undrained.length > 0) throw new UsageError(undrained.join("\n"));
}

/** Lets the drain continue after a step has failed because of some pods or volumes. */
const collectInto =
  (failures: string[]) =>
  (error: unknown): void => {
    if (!(error instanceof UsageError)) throw error;
    failures.push(error.message);
  };

/** `drained` names all nodes that this command drains. */
async function planNodeDrain(
  { client }: Session,
  {
    node,
    drained,
    pods,
  }: { readonly node: string; readonly drained: readonly string[]; readonly pods: readonly Pod[] },
  permissions: DrainOverrides,
): Promise<DrainPlan> {
  const hasClaims = pods.some(({ spec }) => spec?.volumes?.some(({ persistentVolumeClaim }) => persistentVolumeClaim));
  const volumes = hasClaims && !permissions.keepVolumes ? await findMovableVolumes(client, node) : [];
  const pins = await findNodePinnedPods(client, pods);
  const nodes = volumes.length + pins.size > 0 ? (await client.list(resourceReferences.nodes)).items : [];
  const isOwn = ({ metadata }: Node) => metadata.name === node;
  const isTarget = (each: Node) => !drained.includes(each.metadata.name) && canReceiveVolumes(each);
  return planDrain(pods, permissions, {
    pins,
    volumes,
    isOnlyNode: nodes.length === 1,
    isReady: nodes.filter(isOwn).some(isNodeReady),
    hasTarget: nodes.some(isTarget),
  });
}

interface Moves {
  readonly node: string;
  readonly volumes: readonly PersistentVolume[];
  readonly endMs: number;
  readonly force: boolean;
}

async function moveVolumes(io: Io, { client }: Session, { node, volumes, endMs, force }: Moves): Promise<void> {
  const claims = new Map(volumes.map((volume) => [volume.metadata.name, volumeDisplayName(volume)]));
  for (const volumeName of claims.keys()) await startVolumeMove(client, { volumeName, sourceNodeName: node, force });
  const readMoves = async () => {
    if (performance.now() < endMs) return (await client.list(volumeMoves, {})).items;
    throw new UsageError(
      `drain did not complete within --timeout; ${node} stays cordoned, and its volumes are still moving`,
    );
  };
  if (await waitForVolumeMoves(io, [...claims.keys()], readMoves, { labelOf: (name) => claims.get(name)! })) return;
  throw new UsageError(
    `unable to drain node "${node}"; it stays cordoned. --keep-volumes evicts the pods without their volumes`,
  );
}

interface Evictions {
  readonly node: string;
  readonly pods: readonly Pod[];
  readonly listPods: () => Promise<readonly Pod[]>;
  readonly evict: (pod: Pod) => Promise<void>;
  readonly gracePeriodSeconds: number | undefined;
  readonly endMs: number;
  readonly verb: string;
}

const roundMs = 500;
/** Without --timeout, how long to wait for the finalizers of a pod that has stopped. */
const finalizerMsMax = 60_000;
/** Without --timeout or --grace-period, the longest grace period to wait for. */
const gracePeriodSecondsMax = 3_600;

/** Repeatedly evicts the pods that disruption budgets allow, and reports those that are gone. */
async function evictAll(
  io: Io,
  { node, pods, listPods, evict, gracePeriodSeconds, endMs, verb }: Evictions,
): Promise<void> {
  const left = new Map(pods.map((pod) => [pod.metadata.uid, pod]));
  const blocked = new Set<string | undefined>();
  const skipped: Pod[] = [];
  const heldSinceMs = new Map<string, number>();
  const isHeld = ({ metadata: { uid, finalizers = [], deletionGracePeriodSeconds } }: Pod): boolean => {
    if (endMs < Infinity || finalizers.length === 0 || deletionGracePeriodSeconds !== 0) return false;
    const nowMs = io.clock.monotonicMs();
    return nowMs - heldSinceMs.getOrInsert(uid, nowMs) >= finalizerMsMax;
  };
  const isEndless = ({ metadata: { deletionGracePeriodSeconds = 0 } }: Pod): boolean =>
    endMs === Infinity && gracePeriodSeconds === undefined && deletionGracePeriodSeconds > gracePeriodSecondsMax;
  // Another eviction shortens the grace period of a pod that is already terminating.
  const needsEviction = ({ metadata: { deletionTimestamp, deletionGracePeriodSeconds = 0 } }: Pod): boolean =>
    !deletionTimestamp || deletionGracePeriodSeconds > (gracePeriodSeconds ?? Infinity);
  await withProgress(io, `draining ${node}`, async ({ out, error: warn, update }) => {
    const skip = (pod: Pod, cause: string): void => {
      left.delete(pod.metadata.uid);
      skipped.push(pod);
      warn(`pod ${keyOf(pod)} was skipped: ${oneLine(cause)}\n`);
    };
    for (; ; await sleep(io.clock, roundMs)) {
      const present = new Map((await listPods()).map((pod) => [pod.metadata.uid, pod]));
      for (const [uid, pod] of left) {
        if (!present.has(uid)) {
          left.delete(uid);
          out(`pod/${pod.metadata.name} ${verb}\n`);
        } else if (isHeld(present.get(uid)!)) {
          skip(pod, "it has stopped, but nothing removes its finalizers");
        } else if (isEndless(present.get(uid)!)) {
          skip(pod, "its grace period is longer than an hour; shorten it with --grace-period, or wait with --timeout");
        } else if (needsEviction(present.get(uid)!)) {
          await evict(pod).catch((error: unknown) => {
            // A pod with two disruption budgets causes an InternalError.
            if (isWriteRejected(error) || isReason(error, "InternalError")) return skip(pod, error.message);
            if (!isReason(error, "TooManyRequests")) throw error;
            const why = oneLine(
              [error.message, ...(error.status.details?.causes ?? []).map((each) => each.message)].join(" "),
            );
            if (!blocked.has(uid)) warn(`pod ${keyOf(pod)} must wait: ${why}\n`);
            blocked.add(uid);
          });
        }
      }
      if (left.size === 0) return;
      if (performance.now() >= endMs) {
        const names = [...skipped, ...left.values()].map(keyOf).join(", ");
        throw new UsageError(
          `drain did not complete within --timeout; ${node} stays cordoned, and still has: ${names}`,
        );
      }
      update(`draining ${node}: ${pods.length - left.size} of ${pods.length} pods are gone`);
    }
  });
  if (skipped.length > 0)
    throw new UsageError(
      `unable to drain node "${node}"; it stays cordoned, and still has: ${skipped.map(keyOf).join(", ")}`,
    );
}

/** The UID precondition avoids evicting a replacement with the same name, such as a StatefulSet pod on another node. */
async function evictPod(
  { client }: Session,
  { metadata: { name = "", namespace, uid } }: Pod,
  { disableEviction, dryRun, gracePeriodSeconds }: Options & { readonly gracePeriodSeconds: number | undefined },
): Promise<void> {
  const isDry = dryRun === "server";
  const deleteOptions = { gracePeriodSeconds, preconditions: { uid } };
  const eviction = {
    apiVersion: "policy/v1",
    kind: "Eviction",
    metadata: { name, namespace },
    deleteOptions: { ...deleteOptions, ...(isDry && { dryRun: ["All"] }) },
  };
  const request = disableEviction
    ? client.delete(resourceReferences.pods, { name, namespace }, { ...deleteOptions, dryRun: isDry })
    : client.createSubresource(resourceReferences.pods, { name, namespace }, "eviction", eviction);
  await undefinedIfNotFound(request).catch((error: unknown) => {
    if (!isReason(error, "Conflict")) throw error;
  });
}
