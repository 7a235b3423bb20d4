/** Applies a plan as its author, and verifies the result. Every step can be repeated. */
import {
  changeCauseAnnotation,
  filesFromAnnotation,
  mixedReleaseAnnotation,
  restartedAtAnnotation,
} from "#api/application/index.ts";
import { type Draft, type KubeObject, parseTime, podTemplateOf } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Job } from "#api/types/batch.v1.ts";
import { cloneJson, equalJson, sleep, untilAborted } from "#lib/base/index.ts";
import {
  assignedNodeOf,
  changeCauseOf,
  deleteObject,
  type DeploymentPlan,
  describeRisk,
  findEdits,
  findObject,
  findUnusedConfigs,
  findUnusedPolicies,
  ImagePins,
  type Intent,
  isClaim,
  isConfig,
  isProtectedRoute,
  isWorkload,
  listApplicationObjects,
  mergePatch,
  planRollback,
  planScale,
  type Release,
  ReleaseError,
  releaseManifestOf,
  replaceSpec,
  summarizeChanges,
  workloadImagesOf,
} from "../api/index.ts";
import type { ReleaseDriver, ReleaseOptions, Rollout, SourcePlan } from "./driver.ts";
import { requireImages, requireUploads } from "./require-images.ts";

export interface PlannedIntent extends SourcePlan {
  /** Rejects if an image is gone. */
  checkImages(): Promise<void>;
}

export async function planIntent(driver: ReleaseDriver, intent: Intent): Promise<PlannedIntent> {
  if (intent.action !== "Rollback") {
    const planned =
      intent.action === "Deploy"
        ? await driver.planSource(intent.source)
        : {
            plan: await planScale(driver, intent.name, intent.replicas),
            rollOut: (rollout: Rollout) => driver.restore(rollout, []),
          };
    const { written, state } = planned.plan;
    const used = new Set(state.present.flatMap(workloadImagesOf));
    return {
      ...planned,
      checkImages: () =>
        requireUploads(
          driver,
          written.flatMap(workloadImagesOf).filter((each) => !used.has(each)),
        ),
    };
  }
  const { tasks, reverted, ...plan } = await planRollback(driver, intent);
  const workloads = plan.written.filter(isWorkload);
  return {
    plan,
    checkImages: () =>
      requireImages(
        driver,
        workloads.filter((each) => !findObject(tasks, each)),
      ),
    async rollOut(rollout) {
      if (intent.isAutomatic)
        for (const risk of reverted.filter(({ type }) => type === "image" || type === "open"))
          driver.warn(describeRisk(risk));
      else await (await ImagePins.read(driver)).rollBack(driver, workloads.flatMap(workloadImagesOf));
      await driver.restore(rollout, tasks);
    },
  };
}

interface Attempt
  extends ReleaseOptions, Pick<Rollout, "waits" | "isResumed" | "announceStart" | "isAwaited" | "awaitTask"> {
  /** Undefined if the deployment changes nothing. */
  readonly release: Release | undefined;
  /** The same for every leader. */
  readonly startTime: string;
}

export async function applyPlan(driver: ReleaseDriver, planned: SourcePlan, attempt: Attempt): Promise<void> {
  const { state, declaration, written, declared, edits, draft } = planned.plan;
  if (edits.length > 0 && !attempt.isResumed) driver.warn(`reverting manual edits to ${summarizeChanges(edits)}`);
  for (const [index, object] of written.entries()) {
    const node = assignedNodeOf(object);
    if (node !== assignedNodeOf(declaration.applied[index]!))
      driver.warn(
        `${object.metadata.name} stays on ${node}, to which its data was moved; update its node in your files`,
      );
  }
  if (draft.mixed) driver.warn(`${draft.mixed.join(", ")} keeps the version of a release that did not succeed`);
  const rollout = rolloutOf(driver, planned.plan, attempt, await applyResources(driver, planned.plan));
  await planned.rollOut(rollout);
  const present = await listApplicationObjects(driver);
  const differences = findEdits(
    declared.filter((each) => !isClaim(each)),
    { ...state, present },
  );
  if (differences.length > 0)
    throw new ReleaseError(`${summarizeChanges(differences)} changed during the deployment; deploy again`);
  const marked = draft.mixed ? [] : present.filter(({ metadata }) => metadata.annotations?.[mixedReleaseAnnotation]);
  const unmarked = { metadata: { annotations: { [mixedReleaseAnnotation]: null } } };
  await Promise.all(marked.map((each) => mergePatch(driver, each, unmarked)));
}

export async function deleteUnusedObjects(
  driver: ReleaseDriver,
  { declaration: { stale } }: DeploymentPlan,
): Promise<void> {
  const unused = await Promise.all([
    findUnusedConfigs(driver, stale.filter(isConfig)),
    findUnusedPolicies(driver, stale),
  ]);
  await Promise.all(unused.flat().map((each) => deleteObject(driver, each)));
}

/**
 * Applies everything except workloads, and returns the Ingresses. Removes first, because other services may take over
 * ports, hosts and volumes.
 */
async function applyResources(
  driver: ReleaseDriver,
  { declaration: { applied, stale }, writeObject }: DeploymentPlan,
): Promise<readonly KubeObject[]> {
  const remove = (object: KubeObject) =>
    isWorkload(object) ? driver.removeWorkload(object) : deleteObject(driver, object);
  // Old pods need their configuration and NetworkPolicies.
  const early = stale.filter((each) => !isConfig(each) && each.kind !== "NetworkPolicy" && !isProtectedRoute(each));
  await Promise.all(early.map(remove));
  // An Ingress that is applied before its Service would be reported as broken. A protected route is applied first and
  // deleted last, so that its requests never fall through to an open route.
  const { guards, routes, others } = Object.groupBy(
    applied.filter((object) => !isWorkload(object)),
    (object) => (isProtectedRoute(object) ? "guards" : object.kind === "Ingress" ? "routes" : "others"),
  );
  const written: KubeObject[] = [];
  for (const objects of [others, guards, routes])
    written.push(...(await Promise.all((objects ?? []).map((each) => writeObject(each)))));
  await Promise.all(stale.filter(isProtectedRoute).map(remove));
  return written.filter(({ kind }) => kind === "Ingress");
}

/** An application may accept connections before it can answer. */
const routeMsMax = 60_000;

function keepsPods(workload: KubeObject): boolean {
  const { replicas, completions } = (workload as Draft<Deployment & Job>).spec!;
  return workload.kind !== "CronJob" && (replicas ?? completions) !== 0;
}

function rolloutOf(
  driver: ReleaseDriver,
  plan: DeploymentPlan,
  attempt: Attempt,
  ingresses: readonly KubeObject[],
): Rollout {
  const { clock, signal, namespace } = driver;
  const { present } = plan.state;
  const { release, startTime, checkRoutes } = attempt;
  const changeCause = release && changeCauseOf(release);
  const differs = (workload: KubeObject, partOf: (object: Draft<Deployment>) => unknown): boolean => {
    const live = findObject(present, workload);
    return live !== undefined && !equalJson(partOf(live), partOf(findObject(plan.previews, workload)!));
  };
  const isChanged = (workload: KubeObject): boolean =>
    differs(workload, (each) => cloneJson(podTemplateOf(releaseManifestOf(each))));
  return {
    ...attempt,
    workloads: plan.written.filter(isWorkload),
    isChanged,
    isRenewed(workload) {
      const live = findObject(present, workload);
      if (!attempt.isResumed || live === undefined || isChanged(workload)) return false;
      const change = release?.changes.find(({ kind, name }) => kind === live.kind && name === live.metadata.name);
      const isNew = parseTime(live.metadata.creationTimestamp)! + 1000 > parseTime(startTime)!;
      return (
        isNew ||
        change?.restarts === true ||
        podTemplateOf(live)!.metadata?.annotations?.[restartedAtAnnotation] === startTime
      );
    },
    async write(workload, { restarts = false } = {}) {
      const object = cloneJson(findObject(plan.written, workload)!);
      const { metadata } = podTemplateOf(object)!;
      if (restarts) metadata!.annotations = { ...metadata!.annotations, [restartedAtAnnotation]: startTime };
      // As in Docker, a recreated container starts with the files of its image.
      if (restarts || isChanged(object)) delete metadata!.annotations?.[filesFromAnnotation];
      const isNew = !findObject(present, object);
      if (!isNew && object.kind !== "Job" && (restarts || differs(object, ({ spec }) => spec)))
        await replaceSpec(driver, object, { changeCause: isChanged(object) ? changeCause : undefined });
      await plan.writeObject(object);
      if (isNew && changeCause && object.kind !== "Job")
        await mergePatch(driver, object, { metadata: { annotations: { [changeCauseAnnotation]: changeCause } } });
    },
    async awaitRoutes(isOwn) {
      if (!plan.written.filter(isWorkload).filter(isOwn).some(keepsPods)) return undefined;
      const chosen = ingresses
        .filter(isOwn)
        .map(({ metadata }) => ({ namespace, name: metadata.name!, generation: metadata.generation ?? 0 }));
      for (const startMs = clock.now(); ;) {
        const silence = (await Promise.all(chosen.map(async (each) => checkRoutes?.(each)))).find(Boolean);
        const waitedMs = clock.now() - startMs;
        if (silence === undefined || waitedMs > routeMsMax) return silence;
        if (waitedMs > 5000) driver.warn(`still waiting, because ${silence}`);
        await untilAborted(sleep(clock, Math.min(1000, 20 + waitedMs / 4)), signal);
      }
    },
  };
}
