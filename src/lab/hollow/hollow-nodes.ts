/**
 * Simulates thousands of kubelets in one process. Each node registers, renews its Lease and reports its pods as
 * running, but has no object tree, timer or watch of its own. One watch delivers the pods of all nodes, a timing wheel
 * schedules the work, and writes that are due together are sent together.
 */
import { formatTime, isReason, keyOf } from "#api/index.ts";
import type { Pod, PodStatus } from "#api/types/core.v1.ts";
import type { Logger, World } from "#lib/base/index.ts";
import {
  type Client,
  createInformer,
  ignoreAlreadyExists,
  resourceReferences,
  type RunningInformer,
} from "#api/client/index.ts";
import { heartbeatPeriodMs, type HollowNode, leaseNamespace, leaseObject, nodeObject, readyCondition } from "./node.ts";
import {
  transitionDelayMs,
  finishedStatus,
  nextPodTransition,
  podAddress,
  type HollowPodLifecycle,
  runningStatus,
  type PodTransition,
} from "./pod.ts";
import { TimingWheel } from "./wheel.ts";

export interface HollowNodesOptions {
  readonly world: World;
  /**
   * Client shared by all nodes. Needs permission to create Nodes and Leases, write node and pod status, and delete
   * pods. A batching client is fastest.
   */
  readonly client: Client;
  /** Client for Lease renewals only, so they do not queue behind thousands of pod updates. May be the same as `client`. */
  readonly heartbeats: Client;
  readonly nodes: readonly HollowNode[];
  /** Interval between a node's Lease renewals. The default depends on the cluster size; see `heartbeatPeriodMs`. */
  readonly heartbeatMs?: number;
  /**
   * Returns a pod's timing and exit code. Called before each lifecycle step. By default, pods start immediately and run
   * until they are deleted. See `podLifecyclesWithFailures`.
   */
  readonly lifeOf?: (pod: Pod) => HollowPodLifecycle;
}

export interface HollowNodes {
  /** Resolves when all nodes are registered and have renewed their Leases. */
  readonly registered: Promise<void>;
  /** Simulates a power failure: the nodes stop sending requests. Their pods remain unchanged in the API. */
  lose(names: Iterable<string>): void;
  /** Brings lost nodes back. They renew their Leases and resume the pods that are still bound to them. */
  restore(names: Iterable<string>): void;
  readonly stats: HollowStats;
  /** Stops all nodes and waits for in-flight writes. Does not delete the Node objects. */
  stop(): Promise<void>;
}

export interface HollowStats {
  readonly started: number;
  /** Number of containers that exited on their own, including those that were restarted. */
  readonly finished: number;
  readonly stopped: number;
  readonly heartbeats: number;
  /** Writes that failed and were retried. */
  readonly errors: number;
}

interface NodeState {
  readonly name: string;
  readonly uid: string;
  /**
   * Never reset. A restored node gets a new NodeState, so the work that was scheduled for the old NodeState is ignored.
   */
  isLost: boolean;
  /** The node was restored and has not yet reported Ready. */
  isBack: boolean;
}

type Due = DueReport | DuePod;

interface DueReport {
  readonly type: "lease" | "status";
  readonly node: NodeState;
}

interface DuePod {
  readonly type: "pod";
  readonly node: NodeState;
  readonly pod: Pod;
  readonly step: PodTransition;
  readonly life: HollowPodLifecycle;
}

const tickMs = 10;
/** Node reports use a coarser tick, so that many are batched into one request. */
const reportTickMs = 200;
const statusPeriodMs = 5 * 60_000;
const retryMs = 1_000;
/** Maximum number of concurrent registrations. */
const registrationsMax = 500;
const immediate: HollowPodLifecycle = { startMs: 0, stopMs: 0 };
const { nodes: nodeResource, leases: leaseResource, pods: podResource } = resourceReferences;

export function startHollowNodes(options: HollowNodesOptions): HollowNodes {
  return new HollowKubelets(options);
}

class HollowKubelets implements HollowNodes {
  readonly registered: Promise<void>;
  readonly stats = { started: 0, finished: 0, stopped: 0, heartbeats: 0, errors: 0 };
  readonly #options: HollowNodesOptions;
  readonly #log: Logger;
  readonly #periodMs: number;
  readonly #nodes = new Map<string, NodeState>();
  readonly #pods: RunningInformer<Pod>;
  /** The pending step of each pod, by UID. */
  readonly #waiting = new Map<string, DuePod>();
  readonly #writes = new Set<Promise<void>>();
  readonly #steps: TimingWheel<Due>;
  readonly #reports: TimingWheel<Due>;
  #addressCount = 0;
  #isStopped = false;

  constructor(options: HollowNodesOptions) {
    const { world, client, nodes, heartbeatMs = heartbeatPeriodMs(nodes.length) } = options;
    this.#options = options;
    this.#log = world.log.with({ component: "hollow-nodes" });
    this.#periodMs = heartbeatMs;
    const onDue = (items: readonly Due[]) => items.forEach((due) => this.#act(due));
    this.#steps = new TimingWheel({ clock: world.clock, tickMs, onDue });
    this.#reports = new TimingWheel({ clock: world.clock, tickMs: reportTickMs, onDue });
    this.#pods = createInformer({ client, world, resource: podResource, fieldSelector: "spec.nodeName!=" });
    this.#pods.subscribe(({ type, object }) => {
      if (type === "deleted") this.#waiting.delete(object.metadata.uid);
      else this.#onPod(object);
    });
    this.registered = this.#registerAll().then(() => this.#pods.start());
  }

  lose(names: Iterable<string>): void {
    for (const name of names) {
      const node = this.#nodes.get(name);
      if (node !== undefined) node.isLost = true;
    }
  }

  restore(names: Iterable<string>): void {
    const restored = new Set([...names].filter((name) => this.#nodes.get(name)?.isLost));
    for (const name of restored) {
      const node = { ...this.#nodes.get(name)!, isLost: false, isBack: true };
      this.#nodes.set(name, node);
      for (const type of ["lease", "status"] as const) this.#reports.add({ type, node }, 0);
    }
    for (const pod of this.#pods.list()) {
      if (!restored.has(pod.spec?.nodeName ?? "")) continue;
      this.#waiting.delete(pod.metadata.uid);
      this.#onPod(pod);
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#pods.stop();
    this.#steps.stop();
    this.#reports.stop();
    await Promise.all(this.#writes);
  }

  async #registerAll(): Promise<void> {
    const { nodes, world } = this.#options;
    const queue = nodes.values();
    const work = async () => {
      for (const node of queue) {
        while (!this.#isStopped) {
          try {
            await this.#register(node);
            break;
          } catch (error) {
            this.#log.warn("failed to register a hollow node; retrying", { node: node.name, error });
            await new Promise<void>((resolve) => world.clock.after(retryMs, resolve));
          }
        }
      }
    };
    await Promise.all(Array.from({ length: registrationsMax }, work));
  }

  async #register(node: HollowNode): Promise<void> {
    const { random } = this.#options.world;
    const state = { name: node.name, uid: await this.#createNode(node), isLost: false, isBack: false };
    await this.#renewLease(state);
    this.#nodes.set(node.name, state);
    // Add jitter, so that nodes that registered together do not send their heartbeats together.
    this.#reports.add({ type: "lease", node: state }, random.float() * this.#periodMs);
    this.#reports.add({ type: "status", node: state }, random.float() * statusPeriodMs);
  }

  /** Returns the UID of the node, even if it already exists. */
  async #createNode(node: HollowNode): Promise<string> {
    const { client, world } = this.#options;
    const created = await ignoreAlreadyExists(client.create(nodeResource, nodeObject(node, world.clock.now())));
    return (created ?? (await client.get(nodeResource, { name: node.name }))).metadata.uid;
  }

  async #renewLease({ name, uid }: NodeState): Promise<void> {
    const { heartbeats, world } = this.#options;
    const lease = leaseObject({ name, uid, periodMs: this.#periodMs, nowMs: world.clock.now() });
    try {
      // Use a patch, because updating a Lease requires its resourceVersion.
      const key = { name, namespace: leaseNamespace };
      await heartbeats.patch(leaseResource, key, { spec: lease.spec }, { type: "merge" });
    } catch (error) {
      if (!isReason(error, "NotFound")) throw error;
      await heartbeats.create(leaseResource, lease);
    }
    this.stats.heartbeats += 1;
  }

  async #reportStatus(node: NodeState): Promise<void> {
    const { client, world } = this.#options;
    const nowMs = world.clock.now();
    // The node controller set the conditions to Unknown while the node was lost.
    const condition = node.isBack ? readyCondition(nowMs) : { type: "Ready", lastHeartbeatTime: formatTime(nowMs) };
    const patch = { status: { conditions: [condition] } };
    await client.patch(nodeResource, { name: node.name }, patch, { type: "strategic", subresource: "status" });
    node.isBack = false;
  }

  #onPod(pod: Pod): void {
    const node = this.#nodes.get(pod.spec?.nodeName ?? "");
    if (node === undefined || node.isLost) return;
    const life = this.#options.lifeOf?.(pod) ?? immediate;
    const step = nextPodTransition(pod, life);
    const uid = pod.metadata.uid;
    if (step === undefined || this.#waiting.get(uid)?.step === step) return;
    const due: DuePod = { type: "pod", node, pod, step, life };
    this.#waiting.set(uid, due);
    const delayMs = transitionDelayMs(step, pod, life);
    if (delayMs > 0) this.#steps.add(due, delayMs);
    else this.#act(due);
  }

  #act(due: Due): void {
    const { node } = due;
    if (this.#isStopped || node.isLost) return;
    if (due.type === "pod" && this.#waiting.get(due.pod.metadata.uid) !== due) return;
    const write = this.#write(due).catch((error: unknown) => {
      this.stats.errors += 1;
      this.#log.warn("a hollow node's write failed; retrying", { node: node.name, type: due.type, error });
      this.#steps.add(due, retryMs);
    });
    this.#writes.add(write);
    void write.finally(() => this.#writes.delete(write));
  }

  async #write(due: Due): Promise<void> {
    if (due.type === "pod") return this.#advancePod(due);
    await (due.type === "lease" ? this.#renewLease(due.node) : this.#reportStatus(due.node));
    this.#reports.add(due, due.type === "lease" ? this.#periodMs : statusPeriodMs);
  }

  async #advancePod(due: DuePod): Promise<void> {
    const { client } = this.#options;
    const { pod, step } = due;
    const { name, namespace, uid } = pod.metadata;
    const key = { name, namespace };
    try {
      if (step === "stop") {
        await client.delete(podResource, key, { gracePeriodSeconds: 0, preconditions: { uid } });
        this.stats.stopped += 1;
      } else {
        const patch = { metadata: { uid }, status: this.#statusAfter(due) };
        await client.patch(podResource, key, patch, { type: "strategic", subresource: "status" });
        if (step === "start") this.stats.started += 1;
        if (step === "finish") this.stats.finished += 1;
      }
    } catch (error) {
      // If the pod still exists, a conflict came from another writer, so retry the step. Otherwise the pod was deleted.
      const exists = this.#pods.get(keyOf(pod))?.metadata.uid === uid;
      if (!isReason(error, "NotFound") && !(isReason(error, "Conflict") && !exists)) throw error;
    }
    if (this.#waiting.get(uid) === due) this.#waiting.delete(uid);
  }

  #statusAfter({ pod, step, life: { readyMs = 0, exitCode = 0 } }: DuePod): PodStatus {
    const nowMs = this.#options.world.clock.now();
    if (step === "finish") return finishedStatus(pod, exitCode, nowMs);
    const ip = step === "start" ? podAddress(this.#addressCount++) : undefined;
    return runningStatus(pod, nowMs, { ip, isReady: step === "ready" || readyMs === 0 });
  }
}
