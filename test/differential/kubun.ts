/** kubun's API server, controllers and scheduler in this process, in simulated time. */
import { setImmediate } from "node:timers/promises";
import { createInformerSet, resourceReferences } from "#api/client/index.ts";
import { controllerUser } from "#api/kubun/index.ts";
import { controllerSet } from "#cmd/agent/controllers.ts";
import { coreControllers } from "#control/controllers/index.ts";
import { startScheduler } from "#control/scheduler/index.ts";
import { Timeline } from "#lab/sim/timeline.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import type { World } from "#lib/base/index.ts";
import { admin, startServerIn } from "../integration/apiserver/harness.ts";
import { type Cluster, comparedResources, databaseCrd, disabledAdmissionPlugins } from "./cluster.ts";
import type { Trace } from "./trace.ts";
import { runScenario, type Scenario } from "./run.ts";

const startMs = Date.parse("2026-06-10T12:00:00Z");
const requestMsMax = 120_000;

/** These need kubelets, or have no counterpart in kube-controller-manager. */
const omittedControllers = /^(node-|local-volume|root-ca|kube-apiserver|cluster-dns|service-lb|snapshot)/;

export interface KubunScenarioRunner extends AsyncDisposable {
  /** Runs one scenario at a time. Restarts the controllers and the scheduler after every `restartEvery` steps. */
  run(scenario: Scenario, restartEvery: number): Promise<Trace>;
}

export async function startKubun(): Promise<KubunScenarioRunner> {
  const { world, drive, idle } = simulatedTime();
  const admission = { enable: [], disable: disabledAdmissionPlugins };
  const api = await drive(startServerIn(world, { controllerRules: controllerSet.permissions(), admission }));
  const clientOf = (username: string) => api.clientAs({ username, groups: ["system:authenticated"] });

  async function startLeader() {
    const controllers = controllerSet.start({
      names: coreControllers.map(({ name }) => name).filter((name) => !omittedControllers.test(name)),
      clientFor: (name) => clientOf(controllerUser(name).username),
      world,
      options: { rootCa: "", clusterCidr: "10.42.0.0/16" },
    });
    const scheduler = startScheduler({ client: clientOf("system:kube-scheduler"), world });
    await drive(Promise.all([controllers.started, scheduler.started]));
    await idle(1_000);
    return { stop: () => drive(Promise.all([controllers.stop(), scheduler.stop()])) };
  }

  await drive(api.client.create(resourceReferences.customResourceDefinitions, databaseCrd));
  const informers = createInformerSet({ client: api.client, world });
  for (const resource of comparedResources) informers.informer(resource);
  let leader = await startLeader();
  const firstRevision = api.storage.revision;

  /** Removes a scenario's objects in one transaction, so that later restarts do not reconcile them again. */
  async function clear(): Promise<void> {
    const { kvs } = await api.storage.range({ key: "/registry/", rangeEnd: "/registry0" });
    const created = kvs.filter(({ createRevision }) => createRevision > firstRevision);
    await api.storage.txn({ compare: [], success: created.map(({ key }) => ({ type: "delete", key })), failure: [] });
  }

  const cluster: Cluster = {
    transport: (request) => drive(api.server.handle(request, admin)),
    informers,
    nowMs: () => world.clock.now(),
    idle,
  };
  let steps = 0;
  return {
    async run(scenario, restartEvery) {
      const trace = await runScenario(cluster, scenario, {
        async beforeStep() {
          if (++steps % restartEvery !== 0) return;
          await leader.stop();
          leader = await startLeader();
        },
      });
      await drive(clear());
      return trace;
    },
    async [Symbol.asyncDispose]() {
      await leader.stop();
      informers.stop();
      await drive(api[Symbol.asyncDispose]());
    },
  };
}

/** Time passes only when no promise callback is pending, so the machine's speed has no effect on a run. */
function simulatedTime() {
  const timeline = new Timeline(() => undefined);
  const world: World = {
    ...createFakeWorld(),
    clock: {
      now: () => startMs + timeline.nowMs,
      monotonicMs: () => timeline.nowMs,
      after: (delayMs, callback) => timeline.after(Math.max(0, delayMs), callback),
    },
  };

  async function runUntil(untilMs: number, isDone = () => false): Promise<void> {
    do await setImmediate();
    while (!isDone() && timeline.step(untilMs));
  }

  /** Runs timers until the work has finished. */
  async function drive<T>(work: PromiseLike<T>): Promise<T> {
    let isDone = false;
    void Promise.allSettled([work]).then(() => (isDone = true));
    await runUntil(timeline.nowMs + requestMsMax, () => isDone);
    if (!isDone) throw new Error(`kubun did not respond within ${requestMsMax} ms of simulated time`);
    return work;
  }

  return { world, drive, idle: (durationMs: number) => runUntil(timeline.nowMs + durationMs) };
}
