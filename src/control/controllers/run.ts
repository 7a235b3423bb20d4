/** Runs controllers. They share informers; each has its own queue and identity. */
import {
  createEventRecorder,
  createInformerSet,
  createWorkQueue,
  type Client,
  type QueueMetrics,
  type WorkQueueStats,
} from "#api/client/index.ts";
import { informerIdentity } from "#api/kubun/index.ts";
import { assert, type RunSupervised, type Stoppable, type World } from "#lib/base/index.ts";
import type { ControllerDescriptor, ControllerOptions } from "./controller.ts";
import { createServedKinds } from "./shared/served-kinds.ts";

export interface StartControllersOptions<More> {
  /** Returns a client authenticated as the named controller identity, or as `kube-controller-manager`. */
  readonly clientFor: (name: string) => Client;
  readonly world: World;
  readonly options: ControllerOptions & More;
  readonly controllers: readonly ControllerDescriptor<More>[];
  /** Supervises each controller. By default, errors that escape a controller are left unhandled. */
  readonly keepRunning?: RunSupervised;
  readonly metrics?: QueueMetrics;
}

export interface Controllers {
  /** Resolves when all informers have synced and all controllers are running. Do not await it after `stop`. */
  readonly started: Promise<void>;
  /** Resolves when all controllers have started and are idle, which may never happen in a busy cluster. */
  settled(): Promise<void>;
  /** Resolves when in-flight reconciles have finished. */
  stop(): Promise<void>;
  stats(): Readonly<Record<string, WorkQueueStats>>;
  problem(): string | undefined;
}

export function runControllers<More>(start: StartControllersOptions<More>): Controllers {
  const names = new Set(start.controllers.map(({ name }) => name));
  assert(names.size === start.controllers.length, "two controllers have the same name");
  const { world, options, metrics, keepRunning = (_name, begin) => begin() } = start;
  const informers = createInformerSet({ client: start.clientFor(informerIdentity), world });
  const kinds = createServedKinds({ client: start.clientFor(informerIdentity), world, informers });
  let lastTurn = Promise.resolve();
  /**
   * Yields to the event loop between startup steps so that requests are still served. Each controller first lists its
   * kinds, then receives an event for every existing object.
   */
  const nextTurn = () => (lastTurn = lastTurn.then(() => new Promise((resolve) => void world.clock.after(0, resolve))));
  const current = new Map<string, ReturnType<typeof runController>>();
  const kept: Promise<Stoppable>[] = [];
  let isStopped = false;
  const setUps = start.controllers.map(async (descriptor) => {
    await nextTurn();
    if (isStopped) return;
    const begin = async () => {
      const controller = runController(descriptor);
      current.set(descriptor.name, controller);
      return controller;
    };
    kept.push(keepRunning(`controller ${descriptor.name}`, begin));
  });

  function runController(descriptor: ControllerDescriptor<More>) {
    const { name, identity = name, concurrency } = descriptor;
    const own: World = { ...world, log: world.log.with({ controller: name }) };
    const client = start.clientFor(identity);
    const recorder = createEventRecorder({ client, world: own, component: identity });
    const parts = descriptor.setUp({ world: own, client, informers, kinds, recorder, options });
    const queue = createWorkQueue({ world: own, name, concurrency, metrics, reconcile: (key) => parts.reconcile(key) });
    let unsubscribe: (() => void)[] = [];
    let stopped = false;

    const started = Promise.all(parts.watches.map((each) => each.synced))
      .then(nextTurn)
      .then(() => {
        if (!stopped) unsubscribe = parts.watches.map((each) => each.start(queue.add));
      });
    const stop = async () => {
      stopped = true;
      for (const end of unsubscribe) end();
      parts.stop?.();
      recorder.stop();
      await queue.stop();
    };
    return { queue, started, stop, problem: () => parts.problem?.() };
  }

  const started = Promise.all(setUps).then(async () => {
    for (const controller of current.values()) await controller.started;
  });
  const busyQueue = () =>
    [...current.values()].find(({ queue: { stats } }) => stats.queued + stats.processing > 0)?.queue;

  return {
    started,
    async settled() {
      await started;
      // One controller's writes reach the others on the next event loop turn.
      do {
        await busyQueue()?.idle();
        await nextTurn();
      } while (busyQueue() !== undefined && !isStopped);
    },
    async stop() {
      isStopped = true;
      kinds.stop();
      await Promise.all(kept.map(async (each) => (await each).stop()));
      informers.stop();
    },
    problem: () => Array.from(current.values(), ({ problem }) => problem()).find(Boolean),
    stats: () => Object.fromEntries([...current].map(([name, { queue }]) => [name, queue.stats])),
  };
}
