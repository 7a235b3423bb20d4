/**
 * Applies the scaling plans for NodePools. The autoscaler writes a pool's status first, and derives all Node updates,
 * evictions and provider calls from that status. A new leader can therefore resume where the previous leader stopped,
 * and no machine is leaked.
 */
import {
  createEventRecorder,
  createInformer,
  createWorkQueue,
  type EventRecorder,
  resourceReferences,
  type RunningInformer,
  type WorkQueue,
} from "#api/client/index.ts";
import { findCondition, isReason, semanticallyEqual } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { equalJson, fairShare, untilAborted } from "#lib/base/index.ts";
import { type NodePool, nodePools } from "../api/node-pool.ts";
import { ClusterView, type ClusterViewOptions } from "./cluster-view.ts";
import { type MachineTransition, machinesOf, poolMachinesOf, type ScalingInput } from "./input.ts";
import { isUnschedulable, desiredNodeFor, planNodePoolStatus, planScaling, type ScalingPlan } from "./plan.ts";
import { type MachineProvider, ProviderCallTracker } from "./provider.ts";

export interface AutoscalerOptions extends ClusterViewOptions {
  readonly provider: MachineProvider;
}

const { nodes: nodeResource, pods: podResource } = resourceReferences;
/** Keeps a deleted pool until its machines are gone. */
const finalizer = "kubun.dev/machine-cleanup";
const periodMs = 10_000;
/** Debounce interval, so that pods from one scale-up, which arrive one by one, share a plan. */
const settleMs = 500;
/** Maximum number of pods per plan that get an Event. */
const podEventsMax = 20;

export class NodeAutoscaler {
  readonly #options: AutoscalerOptions;
  readonly #pools: RunningInformer<NodePool>;
  readonly #queue: WorkQueue;
  readonly #calls: ProviderCallTracker;
  readonly #recorder: EventRecorder;
  /** Exists only while the cluster has pools. */
  #view: ClusterView | undefined;
  readonly #stopped = new AbortController();

  constructor(options: AutoscalerOptions) {
    const { client, world, provider } = options;
    this.#options = options;
    this.#recorder = createEventRecorder({ client, world, component: "node-autoscaler" });
    this.#queue = createWorkQueue({ world, name: "node-autoscaler", reconcile: () => this.#reconcile() });
    this.#calls = new ProviderCallTracker({
      client,
      world,
      provider,
      onEnd: ({ pool, machine }, { verb, error }) => {
        const message = `failed to delete ${machine.name}: ${error}`;
        if (verb === "delete" && error)
          this.#recorder.event(pool, { type: "Warning", reason: "DeleteFailed", message });
        this.#planSoon();
      },
    });
    this.#pools = createInformer({ client, world, resource: nodePools });
    this.#pools.subscribe(() => this.#planSoon());
    this.#pools.start();
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#pools.stop();
    await this.#queue.stop();
    this.#calls.stop();
    this.#view?.informers.stop();
    this.#recorder.stop();
  }

  #planSoon(): void {
    this.#queue.addAfter("pools", settleMs);
  }

  async #reconcile() {
    // Read the pools from the API, because planning from a stale status would add the same nodes again.
    const { items } = await this.#options.client.list(nodePools);
    if (items.length === 0) {
      this.#view?.informers.stop();
      return (this.#view = undefined);
    }
    const view = (this.#view ??= this.#openView());
    const { signal } = this.#stopped;
    await untilAborted(view.informers.synced(), signal).catch(() => undefined);
    if (signal.aborted) return undefined;
    const finalized = await Promise.all(items.map((pool) => this.#keepFinalizer(pool)));
    const input = await view.input(finalized, this.#calls.outcomes);
    const plan = planScaling(input);
    const pools: NodePool[] = [];
    for (const pool of input.pools) pools.push(await this.#writeStatus(pool, plan, input));
    this.#calls.follow(poolMachinesOf(pools), (name) => input.nodes.has(name));
    await this.#updateNodes(pools, input);
    for (const pod of plan.evictions) await this.#evict(pod);
    const message = `No pool can add a node for this pod. ${plan.blockers.join("; ")}`;
    for (const pod of fairShare(plan.unhelped, podEventsMax, ({ metadata }) => metadata.namespace))
      this.#tellPod(pod, "NotTriggerScaleUp", message);
    return { requeueAfterMs: periodMs };
  }

  #openView(): ClusterView {
    const view = new ClusterView(this.#options);
    view.pods.subscribe((change) => {
      const isNew = isUnschedulable(change.object) && (change.type !== "updated" || !isUnschedulable(change.old));
      const hasLeft =
        change.type === "deleted" && view.nodes.get(change.object.spec?.nodeName ?? "")?.spec?.unschedulable;
      if (isNew || hasLeft) this.#planSoon();
    });
    view.nodes.subscribe((change) => {
      if (change.type !== "updated" || !equalJson(change.old.spec, change.object.spec)) this.#planSoon();
    });
    return view;
  }

  async #keepFinalizer(pool: NodePool): Promise<NodePool> {
    const { finalizers = [], deletionTimestamp } = pool.metadata;
    const isWanted = !deletionTimestamp || machinesOf(pool).length > 0;
    if (isWanted === finalizers.includes(finalizer)) return pool;
    const next = isWanted ? [...finalizers, finalizer] : finalizers.filter((each) => each !== finalizer);
    const saved = await this.#options.client.update(nodePools, {
      ...pool,
      metadata: { ...pool.metadata, finalizers: next },
    });
    return isWanted ? saved : pool;
  }

  async #writeStatus(pool: NodePool, plan: ScalingPlan, input: ScalingInput): Promise<NodePool> {
    const { client } = this.#options;
    const changes = plan.changes.filter((each) => each.pool === pool.metadata.name);
    const status = planNodePoolStatus(pool, plan, input);
    if (semanticallyEqual(status, pool.status)) return pool;
    // Deleting the Node revokes the machine's access, even if the provider did not really delete the machine.
    for (const { machine, to } of changes) {
      if (to === "Gone") await client.delete(nodeResource, { name: machine.name }).catch(ignoring("NotFound"));
    }
    const saved = await client.update(nodePools, { ...pool, status }, { subresource: "status" });
    for (const change of changes) this.#report(saved, change);
    this.#reportConditions(saved, pool);
    return saved;
  }

  #reportConditions(pool: NodePool, before: NodePool): void {
    for (const { type, status, message } of pool.status?.conditions ?? []) {
      const old = findCondition(before.status?.conditions, type);
      if (type === "Ready" || (old?.status === status && old.message === message)) continue;
      if (status === "True") this.#recorder.event(pool, { type: "Warning", reason: type, message });
      else if (type === "Halted") {
        this.#recorder.event(pool, { type: "Normal", reason: "Resumed", message: "Enough nodes are ready again" });
      }
    }
  }

  #report(pool: NodePool, { machine, to, why, isFailure, pods = [] }: MachineTransition): void {
    const message = `${machine.name}: ${why}`;
    this.#recorder.event(pool, {
      type: isFailure ? "Warning" : "Normal",
      reason: isFailure ? "StartFailed" : to,
      message,
    });
    const added = `The pool ${pool.metadata.name} is adding the node ${machine.name}`;
    for (const pod of pods.slice(0, podEventsMax)) this.#tellPod(pod, "TriggeredScaleUp", added);
  }

  #tellPod(pod: Pod, reason: string, message: string): void {
    this.#recorder.event({ ...pod, apiVersion: "v1", kind: "Pod" }, { type: "Normal", reason, message });
  }

  async #updateNodes(pools: readonly NodePool[], { nodes }: ScalingInput): Promise<void> {
    for (const { pool, machine } of poolMachinesOf(pools)) {
      const node = nodes.get(machine.name);
      const wanted = node && desiredNodeFor(pool, machine, node);
      if (wanted === undefined || semanticallyEqual(wanted, node)) continue;
      await this.#options.client.update(nodeResource, wanted).catch(ignoring("Conflict", "NotFound"));
    }
  }

  /** A rejection, usually by a PodDisruptionBudget, is not an error. The next plan retries. */
  async #evict({ metadata: { name = "", namespace, uid } }: Pod): Promise<void> {
    const { client, world } = this.#options;
    const eviction = {
      apiVersion: "policy/v1",
      kind: "Eviction",
      metadata: { name },
      deleteOptions: { preconditions: { uid } },
    };
    await client
      .createSubresource(podResource, { name, namespace }, "eviction", eviction)
      .catch((error: unknown) => world.log.debug("failed to evict a pod", { pod: `${namespace}/${name}`, error }));
  }
}

const ignoring =
  (...reasons: Parameters<typeof isReason>[1][]) =>
  (error: unknown): void => {
    if (!isReason(error, ...reasons)) throw error;
  };
