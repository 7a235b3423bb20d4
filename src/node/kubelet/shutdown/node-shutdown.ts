/**
 * Graceful node shutdown: takes the node out of service, and then stops its pods by priority
 * (docs/internals/nodes.md#shutdown).
 *
 * @see k8s.io/kubernetes/pkg/kubelet/nodeshutdown
 */
import { isOffline } from "#api/client/index.ts";
import { isShutDown } from "#api/kubun/index.ts";
import { sleep, raceTimeout } from "#lib/base/index.ts";
import type { KubeletDependencies } from "../base.ts";
import type { NodeSubsystem } from "../node/subsystem.ts";
import { graceSecondsMin } from "../pod/plan.ts";
import { graceSecondsOf } from "../pod/pod-spec.ts";
import type { PodWorker } from "../pod/pod-worker.ts";
import type { PodSubsystem } from "../pod/subsystem.ts";
import { shutdownGroups, type ShutdownPeriod } from "./plan.ts";
import { recordStaleMounts, type StaleMountsOptions } from "./stale-copies.ts";

export interface NodeShutdownOptions extends StaleMountsOptions, Pick<KubeletDependencies, "client" | "events"> {
  readonly node: NodeSubsystem;
  readonly pods: PodSubsystem;
  readonly periods: readonly ShutdownPeriod[];
}

/** The limit for each round of API writes. After one round has timed out, the shutdown no longer waits for the API. */
const writesMsMax = 2_000;
/** Time for the controllers to move load balancer addresses, and to select the pods that move. */
const handoverMs = 500;
/** Time for the proxies of all nodes to stop using the withdrawn endpoints. */
const propagationMs = 1_000;
/** Time to stop a pod's sandbox and unmount its volumes. */
const cleanupMsMax = 2_000;
const pollMs = 20;

/** Resolves when the pods have stopped, or their time is up. The kubelet starts no container afterwards. */
export async function shutDownNode(options: NodeShutdownOptions): Promise<void> {
  const { world, events, node, pods, periods } = options;
  events.node("Normal", "Shutdown", "Shutdown manager detected shutdown event");
  node.follow({ isShuttingDown: () => true });
  const workers = pods.workers.all;
  for (const worker of workers) worker.shutDown({ stage: "announced" });
  const recorded = recordStaleMounts(options);
  const isWithdrawn = (await announce(options)) && (await withdraw(options, workers));
  if (!isWithdrawn) world.log.warn("failed to announce the shutdown to the cluster; stopping pods anyway");
  await recorded;
  for (const { periodMs, members } of shutdownGroups(periods, workers)) await stopPods(options, members, periodMs);
  if (isWithdrawn) await flush(options, workers);
}

/** Returns whether the Node shows the shutdown. */
async function announce({ world: { clock }, client, node }: NodeShutdownOptions): Promise<boolean> {
  node.refresh();
  const endMs = clock.monotonicMs() + writesMsMax;
  while (!node.object || !isShutDown(node.object)) {
    if (isOffline(client) || clock.monotonicMs() >= endMs) return false;
    await sleep(clock, pollMs);
  }
  await sleep(clock, handoverMs);
  return true;
}

/** Returns whether the pods have left their Services. */
async function withdraw(options: NodeShutdownOptions, workers: readonly PodWorker[]): Promise<boolean> {
  for (const worker of workers) worker.shutDown({ stage: "withdrawn" });
  if (!(await flush(options, workers))) return false;
  await sleep(options.world.clock, propagationMs);
  return true;
}

async function stopPods(
  { world: { clock }, pods }: NodeShutdownOptions,
  workers: readonly PodWorker[],
  periodMs: number,
): Promise<void> {
  const found = await Promise.all(workers.map(({ pod }) => pods.runtimeCache.pod(pod.metadata.uid)));
  await pods.interruptions.record(found.flatMap(({ containers }) => containers));
  const stops = workers.map((worker) => {
    const graceMs = Math.min(graceSecondsOf(worker.pod) * 1000, periodMs);
    worker.shutDown({ stage: "stopping", deadlineMs: clock.now() + graceMs });
    const result = Promise.race([worker.suspended, worker.down]);
    return raceTimeout(clock, graceMs + graceSecondsMin * 1000 + cleanupMsMax, { result, late: undefined });
  });
  await Promise.all(stops);
}

/** Returns whether the pods' current statuses reached the API in time. */
function flush({ world, pods }: NodeShutdownOptions, workers: readonly PodWorker[]): Promise<boolean> {
  const writes = workers.map(({ pod, synced }) => synced.then(() => pods.statuses.written(pod.metadata.uid)));
  return raceTimeout(world.clock, writesMsMax, { result: Promise.all(writes).then(() => true), late: false });
}
