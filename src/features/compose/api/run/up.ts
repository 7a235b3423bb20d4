/**
 * Makes the cluster match a project. As with Docker Compose, `depends_on` orders only this startup, not later restarts.
 *
 *     inspect new images ─► check all ─► record the release ─► remove stale objects ─► apply networks, volumes and names
 *                        ─► for each service: wait for its dependencies ─► apply its workload ─► wait until it has started
 */
import { ignoreAlreadyExists, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { isReason, type KubeObject, type Manifest } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import {
  diffManifests,
  isCompletedRelease,
  isConfig,
  kindNameKey,
  listReleases,
  recordRelease,
  type Release,
  type ReleaseChange,
  type ReleaseSource,
} from "#features/releases/api/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { anonymousClaimsOf } from "../convert/anonymous-volumes.ts";
import { type ConvertedProject, objectsInApplyOrder } from "../convert/convert.ts";
import { isAwaitedToComplete, type Workload } from "../convert/workload.ts";
import { composeAnnotations, composeServiceOf } from "../names.ts";
import { ComposeError } from "../diagnostics.ts";
import { applyResources, applyWorkload, type ChangeSet, outlastsPods, previewChanges, removeUnused } from "./apply.ts";
import { includeInBackups } from "./backup-rules.ts";
import { type WaitCondition, evaluateWaitCondition } from "./conditions.ts";
import { closedPortOf } from "./container-state.ts";
import { pinProjectImages } from "./images.ts";
import { isClaim, isInUse, isPublic, listObjects, resourceOf } from "./objects.ts";
import {
  ProjectObserver,
  servicePodsOf,
  type ProjectHandle,
  type ProjectSnapshot,
  takeProjectSnapshot,
} from "./observer.ts";
import { projectManifestsOf, releaseContextOf } from "./releases.ts";
import { restartsWithDependency, restartDependenciesOf, restart, startWorkload } from "./restart.ts";
import { planRollback } from "./rollback.ts";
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
import { defaultClaimSize } from "../convert/mounts.ts";
import { dataChangesOf } from "../convert/data-changes.ts";
import { adoptImportedClaims } from "./imported-claims.ts";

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
  /** The results of `dataChangesOf` that the user has accepted. `up` refuses any other. */
  readonly confirmedDataChanges?: readonly string[] | "all";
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
  const { changeSet, names, draft, lastSuccess } = await planUp(operation, conversion, options);
  requireConfirmation(dataChangesOf(conversion, names), options);
  const starter = new Starter({ ...operation, conversion, options });
  const outcome = await recordRelease(releaseContextOf(handle), draft, async (changeCause) => {
    await applyResources(operation, changeSet);
    await includeInBackups(handle, [...new Set(names.flatMap((name) => conversion.services.get(name)!.projectPaths))]);
    await starter.startAll(changeCause);
  }).catch((error: unknown) => {
    if (error instanceof ComposeError) return error;
    throw error;
  });
  await cleanUp(operation, changeSet);
  if (!(outcome instanceof ComposeError)) return outcome;
  const services = starter.failed.filter(
    (name) => rollsBackOnFailure(conversion, name) && workloadsOf(before, [name]).length > 0,
  );
  if (services.length === 0 || lastSuccess === undefined) throw outcome;
  const result = await planRollback(handle, { number: lastSuccess.number, services })
    .then((plan) => plan.apply())
    .then(
      () => `Rolled back ${services.join(", ")} to release ${lastSuccess.number}, because of failure_action.`,
      (error: unknown) => `The rollback to release ${lastSuccess.number} failed too: ${errorMessage(error)}`,
    );
  throw new ComposeError(`${outcome.message}\n${result}`);
}

function requireConfirmation(changes: readonly string[], { confirmedDataChanges: confirmed = [] }: UpOptions): void {
  const others = confirmed === "all" ? [] : changes.filter((each) => !confirmed.includes(each));
  if (others.length === 0) return;
  throw new ComposeError(
    [...others, 'No service was changed. To switch to the other data, run "agent compose up --yes".'].join("\n"),
  );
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
  readonly dataChanges: readonly string[];
}

/** Returns what `up` would do. It writes nothing, so it does not know the digests and volumes of images to be pulled. */
export async function previewUp(
  handle: ProjectHandle,
  conversion: ConvertedProject,
  options: UpOptions,
): Promise<UpPreview> {
  const before = await takeProjectSnapshot(handle);
  const { changeSet, draft, names } = await planUp({ handle, before }, conversion, options);
  // Claims are not part of a release, so its changes omit them.
  const present = new Set(changeSet.present.map(kindNameKey));
  const newClaims = changeSet.applied.filter((each) => isClaim(each) && !present.has(kindNameKey(each)));
  const changes = [...draft.changes, ...diffManifests([], newClaims)];
  const running = before.workloads.filter((each) => !isServiceDown(before, each));
  const starts = options.services.filter((name) => !running.some((each) => composeServiceOf(each) === name));
  const restarts: string[] = [];
  await inDependencyOrder(running, dependsOn, async (workload, service) => {
    if (workload.kind === "CronJob") return;
    const isChanged = changes.some((each) => each.restarts && `${each.kind}/${each.name}` === kindNameKey(workload));
    if (isChanged || options.recreated?.includes(service) || restartsWithDependency(workload, [...starts, ...restarts]))
      restarts.push(service);
  });
  return { changes, restarts, starts, dataChanges: dataChangesOf(conversion, names) };
}

/** Checks the project against the cluster, and describes the release. Changes nothing. */
async function planUp(
  { handle, before }: Pick<ComposeOperation, "handle" | "before">,
  conversion: ConvertedProject,
  options: UpOptions,
) {
  const [present, history] = await Promise.all([listObjects(handle), listReleases(releaseContextOf(handle))]);
  const updated = options.services.filter((name) => !keptWorkloadOf(before, options, name));
  const names = [...updated, ...(options.prepared ?? [])];
  const isApplied = (object: KubeObject) =>
    isClaim(object) || outlastsPods(object) || updated.includes(composeServiceOf(object)!);
  const orphans = options.orphans === "remove" ? orphansOf(conversion, present) : [];
  const changeSet = await adoptImportedClaims(handle, {
    present,
    applied: objectsInApplyOrder(conversion, names).filter((each) => isApplied(each) && !isKeptClaim(each, present)),
    stale: staleObjects(conversion, present, [...updated, ...orphans]),
  });
  const problems = await findMissingExternals(handle, conversion, names);
  const manifests = projectManifestsOf(await previewChanges(handle, changeSet, problems));
  const changes = diffManifests(projectManifestsOf(present), manifests);
  if ((options.orphans ?? "warn") === "warn") warnOfOrphans(handle, conversion, before);
  if (changes.length > 0) warnOfReplacedRelease(handle, history.at(-1), options.source);
  const isPartial = updated.length < conversion.services.size;
  const draft = { ...options.source, manifests, changes, isPartial, historyLimit: conversion.historyLimit };
  return { changeSet, names, draft, lastSuccess: history.findLast(isCompletedRelease) };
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

/** Reports the volumes that were detached and the warnings of nodes, and deletes what the old pods needed. */
async function cleanUp({ handle, before }: ComposeOperation, changeSet: ChangeSet): Promise<void> {
  const after = await takeProjectSnapshot(handle, before.silentNodes);
  const anonymous = before.workloads.flatMap(anonymousClaimsOf);
  const detached = changeSet.present.filter((each) => isClaim(each) && isInUse(each, before) && !isInUse(each, after));
  for (const { metadata } of detached) {
    if (anonymous.includes(metadata.name!)) handle.report(`anonymous volume ${metadata.name}`, "Detached");
    else
      handle.warn(
        `no service uses the volume ${metadata.name} any more; it keeps its data, but a renamed volume starts empty`,
      );
  }
  await removeUnused(handle, changeSet, after);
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
  const hashOf = (workload?: Workload) =>
    workload && serviceTemplateOf(workload).metadata?.annotations?.[composeAnnotations.templateHash];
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

/** Tolerates Forbidden: a user with only namespaced permissions can neither read nor create the namespace. */
export async function ensureNamespace({ client, namespace: name }: ProjectHandle): Promise<void> {
  try {
    if (await undefinedIfNotFound(client.get(resourceReferences.namespaces, { name }))) return;
  } catch (error) {
    if (isReason(error, "Forbidden")) return;
    throw error;
  }
  await ignoreAlreadyExists(client.create(resourceReferences.namespaces, { metadata: { name } }));
}

/** A claim that the user has expanded must not be reset to the default size. */
function isKeptClaim(object: KubeObject, present: readonly KubeObject[]): boolean {
  const hasDefaultSize =
    isClaim(object) &&
    (object as Manifest<PersistentVolumeClaim>).spec?.resources?.requests?.["storage"] === defaultClaimSize;
  return (
    hasDefaultSize &&
    present.some((each) => kindNameKey(each) === kindNameKey(object) && !each.metadata.deletionTimestamp)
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
    return service === undefined ? object.kind === "NetworkPolicy" : isConfig(object) || services.includes(service);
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

interface StarterOptions extends ComposeOperation {
  readonly conversion: ConvertedProject;
  readonly options: UpOptions;
}

/** Starts each service once and waits for each condition once, however many services depend on it. */
class Starter {
  /** Services that failed themselves, and not only through a dependency. */
  readonly failed: string[] = [];
  /** Services whose pods were created or replaced. */
  readonly #renewed: string[] = [];
  /** Services that existed, and now have another configuration. */
  readonly #updated: string[] = [];
  #of: StarterOptions;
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
  async startAll(changeCause: string | undefined): Promise<void> {
    this.#of = { ...this.#of, changeCause };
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
    const updated = this.#updated.filter((name) => !this.failed.includes(name));
    if (updated.length > 0)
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
      if (!this.failed.includes(name)) this.failed.push(name);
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
