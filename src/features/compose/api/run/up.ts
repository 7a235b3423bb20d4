/**
 * Makes the cluster match a project. As with Docker Compose, `depends_on` orders only this startup, not later restarts.
 *
 *     inspect new images ─► declare the objects ─► the release engine checks, records and applies them
 *                        ─► for each service: wait for its dependencies ─► write its workload ─► wait until it has started
 */
import { ensureNamespace, undefinedIfNotFound } from "#api/client/index.ts";
import type { KubeObject, Manifest } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Secret } from "#api/types/core.v1.ts";
import {
  type AcceptedRisks,
  type ApplicationState,
  type Declaration,
  findHostRisks,
  findObject,
  findRisks,
  hostRisksOf,
  isClaim,
  isImmutableConfig,
  isProtectedRoute,
  isWorkload,
  kindNameKey,
  planRelease,
  readApplicationState,
  type Release,
  type ReleaseChange,
  type ReleaseSource,
  removedManifestsOf,
  removesRoute,
  requireAccepted,
  resourceOf,
  type Risk,
  rollBackFailedRelease,
  volumeRisksOf,
} from "#features/releases/api/index.ts";
import { equalJson } from "#lib/base/index.ts";
import { anonymousClaimsOf } from "../convert/anonymous-volumes.ts";
import { type ConvertedProject, objectsInApplyOrder } from "../convert/convert.ts";
import { isAwaitedToComplete, type Workload } from "../convert/workload.ts";
import { composeAnnotations, composeServiceOf, toDnsLabel } from "../names.ts";
import { ComposeError } from "../diagnostics.ts";
import { applyWorkload, composeApplicationOf, releaseContextOf, type RolloutOperation } from "./application.ts";
import { includeInBackups } from "./backup-rules.ts";
import { adaptToLiveClaim, findClassChanges } from "./claims.ts";
import { type WaitCondition, evaluateWaitCondition, revisionOf } from "./conditions.ts";
import { closedPortOf } from "./container-state.ts";
import { findSplitVolumeRisks, imageMoveRisksOf } from "./data-risks.ts";
import { pinProjectImages } from "./images.ts";
import { isInUse, isPublic } from "./objects.ts";
import {
  ProjectObserver,
  servicePodsOf,
  type ProjectHandle,
  type ProjectSnapshot,
  takeProjectSnapshot,
} from "./observer.ts";
import { restartsWithDependency, restartDependenciesOf, restart, startWorkload } from "./restart.ts";
import { waitForService } from "./wait.ts";
import {
  type ComposeOperation,
  dependsOn,
  hasExited,
  inDependencyOrder,
  isServiceDown,
  workloadsOf,
} from "./workloads.ts";
import { serviceTemplateOf } from "../convert/pod-template.ts";

export interface UpOptions extends Pick<ComposeOperation, "timeoutSeconds"> {
  /** The services to start. Dependencies that are not listed are not waited for. */
  readonly services: readonly string[];
  /** Services that get their volumes and files, but no pods, names or ports. */
  readonly prepared?: readonly string[];
  /** Waits until all services are healthy. */
  readonly waits?: boolean;
  /** Services whose pods are replaced even if nothing changed. */
  readonly recreated?: readonly string[];
  /** Gives new anonymous volumes to the services that are recreated or have changed. */
  readonly renewsVolumes?: boolean | undefined;
  /** Services that are only started, and not updated, if they already exist. */
  readonly unchanged?: readonly string[];
  /** What to do with the project's services that the files do not define. Defaults to `warn`. */
  readonly orphans?: "warn" | "remove" | "ignore";
  readonly source?: ReleaseSource;
  /** From `findUpRisks`. `up` refuses any other risk. */
  readonly acceptedRisks?: AcceptedRisks;
}

/**
 * The caller holds the deployment lock.
 *
 * @returns the new release, or undefined if nothing changed
 * @throws ComposeError that names each failed service. The other services keep running.
 */
export async function up(
  handle: ProjectHandle,
  given: ConvertedProject,
  options: UpOptions,
): Promise<Release | undefined> {
  await ensureNamespace(handle);
  const before = await takeProjectSnapshot(handle);
  const operation = { handle, observer: new ProjectObserver(handle), before, timeoutSeconds: options.timeoutSeconds };
  const conversion = await complete(operation, given, options);
  for (const warning of conversion.warnings) if (!given.warnings.includes(warning)) handle.warn(warning);
  const { state, names, plan, clusterRisks } = await planUp(operation, conversion, options);
  const { acceptedRisks = [] } = options;
  requireAccepted([...oneOffRisksOf(state, conversion, options), ...clusterRisks], acceptedRisks);
  const failed: string[] = [];
  const outcome = await plan
    .apply(acceptedRisks, async (rollout) => {
      await includeInBackups(handle, [...new Set(names.flatMap((name) => conversion.services.get(name)!.savedPaths))]);
      await new Starter({ ...operation, rollout, conversion, options, failed }).startAll();
    })
    .catch((error: unknown) => {
      if (error instanceof ComposeError) return error;
      throw error;
    });
  await reportEffects(operation, state);
  if (!(outcome instanceof ComposeError)) return outcome;
  const rollsBack = failed.some((name) => rollsBackOnFailure(conversion, name));
  const result = rollsBack ? await rollBackFailedRelease(composeApplicationOf(handle)) : undefined;
  throw result === undefined ? outcome : new ComposeError(`${outcome.message}\n${result}`);
}

/** Returns what the user must confirm before `up`. It does not know the volumes of images that are still to be pulled. */
export async function findUpRisks(
  handle: ProjectHandle,
  conversion: ConvertedProject,
  options: UpOptions,
): Promise<readonly Risk[]> {
  const state = await readApplicationState(releaseContextOf(handle));
  const { declaration } = declare(state, conversion, options);
  return [
    ...findRisks(state, declaration),
    ...oneOffRisksOf(state, conversion, options),
    ...(await findClusterRisks(handle, conversion, { ...state, applied: declaration.applied })),
  ];
}

/** Returns the risks that depend on objects outside of the project. */
async function findClusterRisks(...parameters: Parameters<typeof findSplitVolumeRisks>): Promise<readonly Risk[]> {
  const [handle, { hasStoredHosts }, { applied, present }] = parameters;
  const ofHosts = hasStoredHosts ? await findHostRisks(handle, applied, present) : [];
  return [...ofHosts, ...(await findSplitVolumeRisks(...parameters))];
}

/** A one-off container is not part of a release, and may share data as in Docker. But it must find its service's data. */
function oneOffRisksOf(
  state: ApplicationState,
  conversion: ConvertedProject,
  { prepared = [] }: UpOptions,
): readonly Risk[] {
  const isPrepared = (object: KubeObject) => isWorkload(object) && prepared.includes(composeServiceOf(object)!);
  const isNamedVolume = (object: KubeObject) =>
    isClaim(object) && object.metadata.annotations?.[composeAnnotations.anonymousVolumeOf] === undefined;
  return volumeRisksOf({
    before: [...state.present, ...state.neighbors].filter((each) => isPrepared(each) || isNamedVolume(each)),
    after: prepared.map((name) => conversion.services.get(name)!.workload),
    removed: removedManifestsOf(state).filter(isPrepared),
    sourcePaths: conversion.sourcePaths,
  }).filter(({ type }) => type !== "writer");
}

const rollsBackOnFailure = ({ project }: ConvertedProject, name: string): boolean =>
  project.services[name]!.deploy?.update_config?.failure_action === "rollback";

export interface UpPreview {
  readonly changes: readonly ReleaseChange[];
  /** The services whose running containers would be replaced. */
  readonly restarts: readonly string[];
  /** The services that are new, stopped or exited. */
  readonly starts: readonly string[];
  /** What the user would have to confirm. */
  readonly risks: readonly Risk[];
  /** The manual edits that would be reverted. */
  readonly edits: readonly ReleaseChange[];
}

/** Returns what `up` would do. It writes nothing, so it does not know the digests and volumes of images to be pulled. */
export async function previewUp(
  handle: ProjectHandle,
  conversion: ConvertedProject,
  options: UpOptions,
): Promise<UpPreview> {
  const before = await takeProjectSnapshot(handle);
  const { plan, clusterRisks } = await planUp({ handle, before }, conversion, options);
  const { changes, risks, edits } = plan;
  const running = before.workloads.filter((each) => !isServiceDown(before, each));
  const starts = options.services.filter((name) => !running.some((each) => composeServiceOf(each) === name));
  const restarts: string[] = [];
  await inDependencyOrder(running, dependsOn, async (workload, service) => {
    if (workload.kind === "CronJob") return;
    const isChanged = changes.some((each) => each.restarts && `${each.kind}/${each.name}` === kindNameKey(workload));
    if (isChanged || options.recreated?.includes(service) || restartsWithDependency(workload, [...starts, ...restarts]))
      restarts.push(service);
  });
  return { changes, restarts, starts, risks: [...risks, ...clusterRisks], edits };
}

/** Checks the project against the cluster, and describes the release. Changes nothing. */
async function planUp(
  { handle, before }: Pick<ComposeOperation, "handle" | "before">,
  conversion: ConvertedProject,
  options: UpOptions,
) {
  const application = composeApplicationOf(handle, options.timeoutSeconds);
  const state = await readApplicationState(application);
  const { declaration, names } = declare(state, conversion, options);
  const problems = [
    ...(await findMissingExternals(handle, conversion, names)),
    ...(await findClassChanges(handle, objectsInApplyOrder(conversion, names), state.present)),
  ];
  const plan = await planRelease(application, state, { ...declaration, problems });
  if ((options.orphans ?? "warn") === "warn") warnOfOrphans(handle, conversion, before);
  if (plan.changes.length > 0) warnOfReplacedRelease(handle, state.history.at(-1)?.release, options.source);
  for (const name of servicesWithUnappliedProtection(conversion, state.present, declaration.applied))
    handle.warn(
      `the files remove a route of ${name} or change its protection; to apply that, run "agent compose up -d ${name}"`,
    );
  const objects = { ...state, applied: declaration.applied };
  return { state, names, plan, clusterRisks: await findClusterRisks(handle, conversion, objects, handle.warn) };
}

/**
 * A route belongs to its backend, although the labels of any service can protect it. A removed route counts too, because
 * the conversion withholds a route whose protection it cannot translate. Pure.
 */
function servicesWithUnappliedProtection(
  { services }: ConvertedProject,
  present: readonly KubeObject[],
  applied: readonly KubeObject[],
): readonly string[] {
  const dataOf = (secret: KubeObject | undefined) => (secret as Manifest<Secret> | undefined)?.data;
  return [...services].flatMap(([name, { workload, objects }]) => {
    if (findObject(applied, workload) || !findObject(present, workload)) return [];
    const routes = objects.filter(isProtectedRoute);
    const named = routes.flatMap(({ metadata }) => Object.values(metadata.annotations ?? {}));
    const secrets = objects.filter(({ kind, metadata }) => kind === "Secret" && named.includes(metadata.name!));
    const hasNewSecret = secrets.some((each) => !equalJson(dataOf(each), dataOf(findObject(present, each))));
    const live = present.filter((each) => composeServiceOf(each) === name);
    return hasNewSecret || hostRisksOf(routes, present).length > 0 || removesRoute(live, objects) ? [name] : [];
  });
}

/** `names` are the services whose objects are applied. Pure. */
function declare(state: ApplicationState, conversion: ConvertedProject, options: UpOptions) {
  const { present, settings } = state;
  const exists = (name: string) => present.some((each) => isWorkload(each) && composeServiceOf(each) === name);
  const updated = options.services.filter((name) => !(options.unchanged?.includes(name) && exists(name)));
  const names = [...updated, ...(options.prepared ?? [])];
  const isApplied = (object: KubeObject) =>
    isClaim(object) || isImmutableConfig(object) || [undefined, ...updated].includes(composeServiceOf(object));
  const orphans = orphansOf(conversion, present);
  const isPartial = updated.length < conversion.services.size;
  // The other services still use the recorded checkout.
  const { hostCheckout } = composeAnnotations;
  const keepsCheckout = conversion.checkout === undefined || (isPartial && hostCheckout in settings.annotations);
  const applied = objectsInApplyOrder(conversion, names)
    .filter(isApplied)
    .flatMap((each) => adaptToLiveClaim(each, present) ?? []);
  const declaration: Declaration = {
    ...options.source,
    applied,
    risks: imageMoveRisksOf([...present, ...removedManifestsOf(state)], applied),
    blanks: conversion.blanks,
    stale: staleObjects(conversion, present, options.orphans === "remove" ? [...updated, ...orphans] : updated),
    orphans: options.orphans === "remove" ? [] : orphans.map(toDnsLabel),
    disabled: conversion.disabled.map(toDnsLabel),
    sourcePaths: conversion.sourcePaths,
    isPartial,
    historyLimit: conversion.historyLimit,
    settings: {
      key: conversion.key ?? settings.key,
      annotations: keepsCheckout ? {} : { [hostCheckout]: JSON.stringify(conversion.checkout) },
    },
  };
  return { declaration, names };
}

function warnOfReplacedRelease(
  { warn, project }: ProjectHandle,
  latest: Release | undefined,
  { source }: ReleaseSource = {},
): void {
  if (latest?.rollbackTo !== undefined)
    warn(
      `${latest.user} rolled ${project} back to release ${latest.rollbackTo}; this replaces it with the current files`,
    );
  if (source && latest?.source && source !== latest.source)
    warn(
      `${latest.user} deployed ${project} from ${latest.source}, and these files come from ${source}. ` +
        "They share services and volumes; if this is another project, give it its own name with -p",
    );
}

/** Reports the anonymous volumes that were detached, and the warnings of nodes. */
async function reportEffects({ handle, before }: ComposeOperation, { present }: ApplicationState): Promise<void> {
  const after = await takeProjectSnapshot(handle, before.silentNodes);
  const anonymous = before.workloads.flatMap(anonymousClaimsOf);
  for (const claim of present.filter((each) => isClaim(each) && anonymous.includes(each.metadata.name!)))
    if (!isInUse(claim, after)) handle.report(`anonymous volume ${claim.metadata.name}`, "Detached");
  for (const warning of newWarnings(before, after)) handle.warn(warning);
}

/** Converts the project again with its images' digests and volumes, and with new anonymous volumes if they were requested. */
async function complete(
  operation: ComposeOperation,
  given: ConvertedProject,
  options: UpOptions,
): Promise<ConvertedProject> {
  const { services, recreated = [], renewsVolumes } = options;
  const inspected = given.retarget(await pinProjectImages(operation.handle, given, services, operation.before));
  if (!renewsVolumes) return inspected;
  const hashOf = (workload?: Workload) => workload && revisionOf(serviceTemplateOf(workload));
  const isChanged = (name: string) =>
    hashOf(workloadsOf(operation.before, [name])[0]) !== hashOf(inspected.services.get(name)!.workload);
  return inspected.retarget({ renewed: services.filter((name) => recreated.includes(name) || isChanged(name)) });
}

/** Returns the service's workload if it exists and must not be updated. */
const keptWorkloadOf = (before: ProjectSnapshot, { unchanged = [] }: UpOptions, name: string): Workload | undefined =>
  unchanged.includes(name) ? workloadsOf(before, [name])[0] : undefined;

type Definitions = Pick<ConvertedProject, "project" | "disabled">;

/** Returns the services of these objects that the files do not define, not even in a profile. */
export const orphansOf = ({ project, disabled }: Definitions, objects: readonly KubeObject[]): readonly string[] =>
  [...new Set(objects.flatMap((each) => composeServiceOf(each) ?? []))].filter(
    (name) => !Object.hasOwn(project.services, name) && !disabled.includes(name),
  );

/** Warns about the deployed services that the files do not define. */
export function warnOfOrphans(
  { warn, project }: ProjectHandle,
  definitions: Definitions,
  { workloads }: ProjectSnapshot,
): void {
  const orphans = orphansOf(definitions, workloads);
  if (orphans.length === 0) return;
  warn(
    `the project ${project} has orphan services, which these files do not define: ${orphans.join(", ")}. ` +
      "They were left as they are; to remove them, pass --remove-orphans",
  );
}

async function findMissingExternals(
  { client, namespace }: ProjectHandle,
  { services }: ConvertedProject,
  names: readonly string[],
): Promise<readonly string[]> {
  const checks = names
    .flatMap((name) => services.get(name)!.externals)
    .map(async ({ kind, name }) =>
      (await undefinedIfNotFound(client.get(resourceOf({ kind }), { namespace, name })))
        ? []
        : [`the external ${kind}/${name} does not exist in the namespace ${namespace}; create it first`],
    );
  return (await Promise.all(checks)).flat();
}

/** Returns the objects of these services that the files no longer produce, old configuration, and unused networks. */
function staleObjects(
  conversion: ConvertedProject,
  present: readonly KubeObject[],
  services: readonly string[],
): readonly KubeObject[] {
  const wanted = new Set(objectsInApplyOrder(conversion).map(kindNameKey));
  return present.filter((object) => {
    const service = composeServiceOf(object);
    if (isClaim(object) || wanted.has(kindNameKey(object))) return false;
    return service === undefined
      ? object.kind === "NetworkPolicy"
      : isImmutableConfig(object) || services.includes(service);
  });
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

interface StarterOptions extends RolloutOperation {
  /** Receives the services that failed themselves, and not only through a dependency. */
  readonly failed: string[];
  readonly conversion: ConvertedProject;
  readonly options: UpOptions;
}

/** Starts each service once and waits for each condition once, however many services depend on it. */
class Starter {
  /** Services whose pods were created or replaced. */
  readonly #renewed: string[] = [];
  /** Services that existed, and now have another configuration. */
  readonly #updated: string[] = [];
  readonly #of: StarterOptions;
  /** Resolves to true if the service got new pods. */
  readonly #starts = new Map<string, Promise<boolean>>();
  readonly #conditions = new Map<string, Promise<void>>();
  /** Several conditions can end in the same step, which is reported once. */
  readonly #lastSteps = new Map<string, string>();
  readonly #explained = new Set<string>();

  constructor(of: StarterOptions) {
    this.#of = of;
  }

  /** Rejects with a ComposeError that names each failed service. */
  async startAll(): Promise<void> {
    const { handle, before, conversion, timeoutSeconds } = this.#of;
    const { services, prepared = [] } = this.#of.options;
    // Nothing proves that a scheduled service works, so it gets the new code only once the others have accepted it.
    const scheduled = services.filter((name) => conversion.services.get(name)!.workload.kind === "CronJob");
    const others = [...services, ...prepared].filter((name) => !scheduled.includes(name));
    const outcomes = await Promise.allSettled(others.map((name) => this.#finish(name)));
    const errors = new Set(outcomes.flatMap((each) => (each.status === "rejected" ? [each.reason as Error] : [])));
    const unexpected = [...errors].find((error) => !(error instanceof ComposeError));
    if (unexpected) throw unexpected;
    const followers = before.workloads
      .filter((each) => restartsWithDependency(each, this.#renewed))
      .map((each) => composeServiceOf(each)!)
      .filter((name) => conversion.services.has(name) && !services.includes(name));
    if (followers.length > 0) await restart(handle, followers, { timeoutSeconds });
    if (errors.size === 0) {
      await Promise.all(scheduled.map((name) => this.#start(name)));
      return;
    }
    const updated = this.#updated.filter((name) => !this.#of.failed.includes(name));
    if (updated.length > 0 && !this.#of.failed.some((name) => rollsBackOnFailure(conversion, name)))
      handle.warn(`the release was partly applied, to ${updated.join(", ")}; to undo it, run "agent compose rollback"`);
    throw new ComposeError([...new Set(Array.from(errors, ({ message }) => message))].join("\n"));
  }

  async #finish(name: string): Promise<void> {
    const { services, waits } = this.#of.options;
    if (!services.includes(name)) {
      await this.#awaitDependencies(name);
      return;
    }
    await this.#start(name);
    const { conversion } = this.#of;
    if (!waits && !rollsBackOnFailure(conversion, name)) return;
    const isTask = isAwaitedToComplete(conversion.project, name);
    await this.#await(name, isTask ? "service_completed_successfully" : "settled");
  }

  #start(name: string): Promise<boolean> {
    if (!this.#starts.has(name)) this.#starts.set(name, this.#run(name));
    return this.#starts.get(name)!;
  }

  async #run(name: string): Promise<boolean> {
    const { handle, conversion, options, before } = this.#of;
    const mustRestart = (await this.#awaitDependencies(name)) || options.recreated?.includes(name) === true;
    const { workload, objects } = conversion.services.get(name)!;
    const kept = keptWorkloadOf(before, options, name);
    const outcome = await (kept ? this.#startKept(kept) : applyWorkload(this.#of, workload, mustRestart));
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
      const snapshot = await this.#waitFor(name, condition);
      const isJob = this.#of.conversion.services.get(name)!.workload.kind === "Job";
      const step =
        isJob && servicePodsOf(snapshot, name).every((pod) => hasExited(snapshot, pod)) ? "Exited" : "Healthy";
      if (this.#lastSteps.get(name) !== step) this.#of.handle.report(name, step);
      this.#lastSteps.set(name, step);
    });
  }

  #waitFor(name: string, condition: WaitCondition): Promise<ProjectSnapshot> {
    const { before, options, conversion } = this.#of;
    const applied = keptWorkloadOf(before, options, name) ? undefined : conversion.services.get(name)!.workload;
    const evaluate = (snapshot: ProjectSnapshot) => {
      this.#explainClosedPort(snapshot, name);
      const found = evaluateWaitCondition(snapshot, name, condition);
      if (found !== undefined || condition !== "service_started") return found;
      // During a rolling update, old pods remain until the new ones are healthy.
      const ofHealth =
        servicePodsOf(snapshot, name).length > 1 ? evaluateWaitCondition(snapshot, name, "settled") : undefined;
      return ofHealth === "met" ? undefined : ofHealth;
    };
    return waitForService(this.#of, name, evaluate, applied).catch((error: unknown) => {
      if (!this.#of.failed.includes(name)) this.#of.failed.push(name);
      throw error;
    });
  }

  /** The probe for a routed port tolerates many failures, so a wrong port would look like a slow start for minutes. */
  #explainClosedPort(snapshot: ProjectSnapshot, name: string): void {
    const port = servicePodsOf(snapshot, name)
      .map((pod) => closedPortOf(pod, snapshot.nowMs))
      .find(Boolean);
    if (port === undefined || this.#explained.has(name)) return;
    this.#explained.add(name);
    this.#of.handle.warn(`${name} is not listening on port ${port} yet; if it uses another port, set x-kubun.port`);
  }

  async #startKept(workload: Workload): Promise<"Started" | "Running"> {
    return (await startWorkload(this.#of, workload, this.#of.conversion)) ? "Started" : "Running";
  }
}
