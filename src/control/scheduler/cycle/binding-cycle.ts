/**
 * Binds a pod to its chosen node. The reservation is synchronous, so later decisions account for the pod. The API
 * writes happen asynchronously: volumes, then devices, then the binding.
 */
import { resourceReferences } from "#api/client/index.ts";
import { hasResourceClaims, isNamespaceTerminating, isReason } from "#api/index.ts";
import { schedulerNameOf } from "../engine/profile-engines.ts";
import type { ExtenderClients } from "../extenders/extender-clients.ts";
import type { QueuedPod } from "../queue/scheduling-queue.ts";
import type { NodeInfo } from "../state/node-info.ts";
import type { PodInfo } from "../state/pod-template.ts";
import type { VolumePlan } from "../storage/volume-plan.ts";
import { namespacedPodName, type SchedulerContext } from "./context.ts";

export interface NodeReservation {
  readonly node: NodeInfo;
  /** Undefined if the pod's PVCs are already bound. */
  readonly volumes: VolumePlan | undefined;
}

type Context = Omit<SchedulerContext, "engines" | "groups"> & { readonly extenders: ExtenderClients };

export class BindingCycle {
  readonly #context: Context;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Assumes the pod on the node, along with its volumes and devices. */
  reserve(info: PodInfo, node: NodeInfo): NodeReservation {
    const { cluster, devices, volumes } = this.#context;
    devices.reserve(info.pod, node);
    const plan = info.claims.length > 0 ? volumes.reserve(info, node) : undefined;
    cluster.assume(info, node.name);
    return { node, volumes: plan };
  }

  unreserve({ uid, pod }: PodInfo, reservation: NodeReservation): void {
    const { cluster, loop, devices, volumes } = this.#context;
    cluster.forget(uid);
    if (reservation.volumes) volumes.release(reservation.volumes);
    loop.track(devices.release(pod, { isBound: false }));
  }

  run(next: QueuedPod, { node, volumes }: NodeReservation): void {
    // Volume binding can take minutes, so it does not count as an in-flight write.
    if (volumes) void this.#bindWithVolumes(next, node, volumes);
    else this.#context.loop.track(this.#bindWithDevices(next, node));
  }

  async #bindWithVolumes(next: QueuedPod, node: NodeInfo, plan: VolumePlan): Promise<void> {
    const { world, loop, volumes, metrics } = this.#context;
    const startMs = world.clock.monotonicMs();
    try {
      await volumes.bind(next.info, node, plan);
      metrics.volumeSeconds.add((world.clock.monotonicMs() - startMs) / 1000);
    } catch (error) {
      return this.#onFailure(next, error);
    } finally {
      volumes.release(plan);
    }
    if (!loop.isStopped) loop.track(this.#bindWithDevices(next, node));
  }

  async #bindWithDevices(next: QueuedPod, node: NodeInfo): Promise<void> {
    const { world, devices, metrics } = this.#context;
    try {
      if (hasResourceClaims(next.info.pod)) await devices.bind(next.info.pod);
      await this.#bind(next.info, node.name);
      metrics.attemptEnded("scheduled", next, world.clock.monotonicMs());
    } catch (error) {
      this.#onFailure(next, error);
    }
  }

  async #bind(info: PodInfo, nodeName: string): Promise<void> {
    const { client, reporter, counts, extenders } = this.#context;
    const { pod } = info;
    const { name, namespace, uid } = pod.metadata;
    const target = { apiVersion: "v1", kind: "Node", name: nodeName };
    const binding = { apiVersion: "v1", kind: "Binding", metadata: { name, namespace, uid }, target };
    // Cancel any pending status report, which could land after the binding and mark the pod as unscheduled.
    await reporter.cancel(pod);
    if (!(await extenders.bind(info, nodeName))) {
      await client.createSubresource(resourceReferences.pods, { name, namespace }, "binding", binding);
    }
    counts.bound += 1;
    reporter.bound(pod, { nodeName, scheduler: schedulerNameOf(pod) });
  }

  #onFailure(next: QueuedPod, error: unknown): void {
    const { world, cluster, queue, loop, devices, counts, metrics, currentPod, onEvents } = this.#context;
    const { pod, uid } = next.info;
    const current = currentPod(next.info);
    onEvents(cluster.forget(uid));
    if (loop.isStopped) return;
    const isBound = Boolean(current?.spec?.nodeName);
    if (hasResourceClaims(pod)) loop.track(devices.release(pod, { isBound }));
    // Nothing to retry: the informer shows, or soon will, that the pod was deleted or bound by another client.
    if (!current || isBound || isReason(error, "NotFound") || isNamespaceTerminating(error)) return;
    counts.errors += 1;
    metrics.attemptEnded("error", next, world.clock.monotonicMs());
    world.log.warn("failed to bind pod, retrying", { pod: namespacedPodName(pod), error });
    if (!queue.has(uid)) queue.putFailed({ ...next, info: cluster.podInfo(current) }, world.clock.monotonicMs());
  }
}
