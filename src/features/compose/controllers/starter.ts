/**
 * Starts the services of an `up`. As with Docker Compose, `depends_on` orders only this startup, not later restarts.
 *
 *     for each service: wait for its dependencies ─► write its workload ─► wait until it has started ─► verify it
 */
import type { KubeObject, Manifest } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { isClaim } from "#features/releases/api/index.ts";
import { anonymousClaimsOf } from "../api/convert/anonymous-volumes.ts";
import { isAwaitedToComplete, type Workload } from "../api/convert/workload.ts";
import { ComposeError } from "../api/diagnostics.ts";
import { composeServiceOf } from "../api/names.ts";
import { type ConditionResult, evaluateWaitCondition, type WaitCondition } from "../api/run/conditions.ts";
import type { DeclaredProject, UpOptions } from "../api/run/declare.ts";
import { isInUse, isPublic } from "../api/run/objects.ts";
import { podContainerState, type ProjectSnapshot, servicePodsOf, takeProjectSnapshot } from "../api/run/observer.ts";
import { restart, restartDependenciesOf, restartsWithDependency, startWorkload } from "../api/run/restart.ts";
import { waitForService } from "../api/run/wait.ts";
import { type ComposeOperation, hasExited, workloadsOf } from "../api/run/workloads.ts";
import { applyWorkload } from "./restore.ts";
import {
  explainClosedPort,
  findCrashedServices,
  type RolloutOperation,
  verifyAfterCrash,
  verifyRoutes,
  verifyService,
} from "./verify.ts";

export interface StarterOptions extends RolloutOperation {
  readonly conversion: DeclaredProject;
  readonly options: UpOptions;
  /** The project's objects before the release. */
  readonly present: readonly KubeObject[];
}

/** Starts each service once and waits for each condition once, however many services depend on it. */
export class Starter {
  /** Services whose pods were created or replaced. */
  readonly #renewed: string[] = [];
  /** Services that existed, and now have another configuration. */
  readonly #updated: string[] = [];
  /** Services that failed themselves, and not only through a dependency. */
  readonly #failed = new Set<string>();
  /** Services that are being written or verified. A timeout ends the release before any of them has failed. */
  readonly #unverified = new Map<Promise<unknown>, string>();
  readonly #of: StarterOptions;
  /** Resolves to true if the service got new pods. */
  readonly #starts = new Map<string, Promise<boolean>>();
  readonly #conditions = new Map<string, Promise<void>>();
  #isDetached = false;

  constructor(of: StarterOptions) {
    this.#of = of;
  }

  get rollsBack(): boolean {
    return [...this.#failed, ...this.#unverified.values()].some((name) => this.#rollsBackOnFailure(name));
  }

  /** Judges by the pods, because an earlier leader or release may have started a task that nothing waits for yet. */
  get unfinishedTasks(): readonly string[] {
    const { observer, before, conversion } = this.#of;
    const snapshot = observer.latest ?? before;
    const isUnfinished = (pod: Pod): boolean =>
      !["exited", "restarting", "failed"].includes(podContainerState(snapshot, pod).type);
    return [...conversion.services.keys()].filter(
      (name) => isAwaitedToComplete(conversion.project, name) && servicePodsOf(snapshot, name).some(isUnfinished),
    );
  }

  #rollsBackOnFailure(name: string): boolean {
    return this.#of.conversion.project.services[name]!.deploy?.update_config?.failure_action === "rollback";
  }

  /** Rejects with a ComposeError that names each failed service. The other services keep running. */
  async startAll(): Promise<void> {
    const { handle, before, conversion, timeoutSeconds, rollout } = this.#of;
    const { services, prepared = [] } = this.#of.options;
    // Nothing proves that a scheduled service works, so it gets the new code only once the others have accepted it.
    const { scheduled = [], others = [] } = Object.groupBy(services, (name) =>
      conversion.services.get(name)!.workload.kind === "CronJob" ? "scheduled" : "others",
    );
    const awaited = others.filter((name) => rollout.waits || this.#rollsBackOnFailure(name));
    const failure = await failureOf([
      ...others.map((name) => (awaited.includes(name) ? this.#verify(name) : this.#start(name))),
      ...prepared.map((name) => this.#awaitDependencies(name)),
    ]);
    const followers = before.workloads
      .filter((each) => restartsWithDependency(each, this.#renewed))
      .map((each) => composeServiceOf(each)!)
      .filter((name) => conversion.services.has(name) && !services.includes(name));
    if (followers.length > 0) await restart(handle, followers, { timeoutSeconds });
    if (failure === undefined) await Promise.all(scheduled.map((name) => this.#start(name)));
    await reportEffects(this.#of, this.#of.present);
    this.#requireSuccess(failure ?? (await failureOf(awaited.map((name) => this.#verifyRoutes(name)))));
    this.#isDetached = !rollout.waits;
    rollout.announceStart();
    const rest = others.filter((name) => !awaited.includes(name));
    this.#requireSuccess(await failureOf(rest.map((name) => this.#verify(name).then(() => this.#verifyRoutes(name)))));
  }

  async monitor(): Promise<void> {
    const crashed = await findCrashedServices(this.#of, this.#renewed);
    this.#requireSuccess(await failureOf(crashed.map((name) => this.#blaming(name, verifyAfterCrash(this.#of, name)))));
  }

  #requireSuccess(failure: string | undefined): void {
    if (failure === undefined) return;
    const updated = this.#updated.filter((name) => !this.#failed.has(name));
    if (updated.length > 0 && !this.rollsBack)
      this.#of.handle.warn(
        `the release was partly applied, to ${updated.join(", ")}; to undo it, run "agent compose rollback"`,
      );
    throw new ComposeError(failure);
  }

  async #verify(name: string): Promise<void> {
    await this.#start(name);
    await this.#await(
      name,
      isAwaitedToComplete(this.#of.conversion.project, name) ? "service_completed_successfully" : "settled",
    );
  }

  #verifyRoutes(name: string): Promise<void> {
    return this.#blaming(name, verifyRoutes(this.#of, name));
  }

  /** If the dependencies of a hand-written order form a cycle, the release is stuck, and ends like any other. */
  #start(name: string): Promise<boolean> {
    return this.#starts.getOrInsertComputed(name, () => Promise.resolve().then(() => this.#run(name)));
  }

  async #run(name: string): Promise<boolean> {
    const { handle, conversion, options, before } = this.#of;
    const mustRestart = await this.#awaitDependencies(name);
    const mustRecreate = options.recreated?.includes(name) === true;
    const { workload, objects } = conversion.services.get(name)!;
    const kept = keptWorkloadOf(before, options, name);
    const startKept = async (live: Workload) =>
      (await startWorkload(this.#of, live, conversion)) ? "Started" : "Running";
    const outcome = await this.#blaming(
      name,
      kept ? startKept(kept) : applyWorkload(this.#of, workload, { mustRestart, mustRecreate }),
    );
    await this.#waitFor(name, "service_started");
    handle.report(name, outcome);
    const isUnchecked = (workload as Manifest<Deployment>).spec?.minReadySeconds !== undefined;
    if (outcome === "Updated" && isUnchecked && objects.some(isPublic))
      handle.warn(`${name} has no healthcheck, so its new container got requests without proof that it works; add one`);
    const isRenewed = outcome === "Started" || outcome === "Updated";
    if (outcome === "Updated") this.#updated.push(name);
    if (isRenewed) this.#renewed.push(name);
    return isRenewed;
  }

  /** Returns true if a dependency got new pods and this service must restart with it. */
  async #awaitDependencies(name: string): Promise<boolean> {
    const { handle, conversion, options } = this.#of;
    const dependencies = Object.entries(conversion.project.services[name]!.depends_on ?? {});
    const waits = dependencies
      .filter(([other]) => options.services.includes(other))
      .map(async ([other, { condition, required }]) => {
        try {
          const isNew = await this.#start(other);
          if (condition !== "service_started") await this.#await(other, condition);
          return isNew && restartDependenciesOf(conversion.services.get(name)!.workload).includes(other);
        } catch (error) {
          if (required || !(error instanceof ComposeError)) throw error;
          handle.warn(`${name} starts without its optional dependency ${error.message}`);
          return false;
        }
      });
    return (await Promise.all(waits)).includes(true);
  }

  #await(name: string, condition: WaitCondition): Promise<void> {
    return this.#conditions.getOrInsertComputed(`${name} ${condition}`, async () => {
      using _task = condition === "service_completed_successfully" ? this.#of.rollout.awaitTask() : undefined;
      const snapshot = await this.#waitFor(name, condition);
      const isJob = this.#of.conversion.services.get(name)!.workload.kind === "Job";
      const isOver = isJob && servicePodsOf(snapshot, name).every((pod) => hasExited(snapshot, pod));
      if (!this.#isDetached) this.#of.handle.report(name, isOver ? "Exited" : "Healthy");
    });
  }

  #waitFor(name: string, condition: WaitCondition): Promise<ProjectSnapshot> {
    const { before, options, conversion, handle } = this.#of;
    const applied = keptWorkloadOf(before, options, name) ? undefined : conversion.services.get(name)!.workload;
    const evaluate = (snapshot: ProjectSnapshot): ConditionResult => {
      explainClosedPort(handle, snapshot, name);
      const found = evaluateWaitCondition(snapshot, name, condition);
      if (found !== undefined || condition !== "service_started") return found;
      // During a rolling update, old pods remain until the new ones are healthy.
      const ofHealth =
        servicePodsOf(snapshot, name).length > 1 ? evaluateWaitCondition(snapshot, name, "settled") : undefined;
      return ofHealth === "met" ? undefined : ofHealth;
    };
    return this.#blaming(
      name,
      condition === "settled"
        ? verifyService(this.#of, name, applied)
        : waitForService(this.#of, name, evaluate, applied),
    );
  }

  async #blaming<T>(name: string, work: Promise<T>): Promise<T> {
    this.#unverified.set(work, name);
    try {
      return await work;
    } catch (error) {
      this.#failed.add(name);
      throw error;
    } finally {
      this.#unverified.delete(work);
    }
  }
}

/** Waits for all of `work`, and returns the messages of the services that failed. */
async function failureOf(work: readonly Promise<unknown>[]): Promise<string | undefined> {
  const messages = await Promise.all(
    work.map((each) =>
      each.then(
        () => [],
        (error: unknown) => (error instanceof ComposeError ? error.message : Promise.reject(error)),
      ),
    ),
  );
  return [...new Set(messages.flat())].join("\n") || undefined;
}

/** Returns the service's workload if it exists and must not be updated. */
const keptWorkloadOf = (before: ProjectSnapshot, { unchanged = [] }: UpOptions, name: string): Workload | undefined =>
  unchanged.includes(name) ? workloadsOf(before, [name])[0] : undefined;

/** Reports the anonymous volumes that were detached, and the warnings of nodes. */
async function reportEffects({ handle, before }: ComposeOperation, present: readonly KubeObject[]): Promise<void> {
  const after = await takeProjectSnapshot(handle, before.silentNodes);
  const anonymous = before.workloads.flatMap(anonymousClaimsOf);
  for (const claim of present.filter((each) => isClaim(each) && anonymous.includes(each.metadata.name!)))
    if (!isInUse(claim, after)) handle.report(`anonymous volume ${claim.metadata.name}`, "Detached");
  for (const warning of newWarnings(before, after)) handle.warn(warning);
}

/** Returns new Events in which nodes and controllers report deviations from the Compose file. */
function newWarnings(before: ProjectSnapshot, after: ProjectSnapshot): ReadonlySet<string> {
  const known = new Set(before.warnings.map(({ metadata }) => metadata.uid));
  const lines = after.warnings.flatMap(({ metadata, reason, involvedObject, message }) => {
    const pod = after.pods.find((each) => each.metadata.uid === involvedObject?.uid);
    if (known.has(metadata.uid)) return [];
    if (involvedObject?.kind === "Ingress" || reason === "SyncLoadBalancerFailed")
      return [`${involvedObject?.name}: ${message}`];
    return pod && reason === "DiffersFromDocker" ? [`${composeServiceOf(pod)}: ${message}`] : [];
  });
  return new Set(lines);
}
