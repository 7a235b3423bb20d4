/**
 * Makes the cluster match a project. As with Docker Compose, `depends_on` orders only this startup, not later restarts.
 *
 *     inspect new images ─► check all ─► remove what the files no longer have ─► apply networks, volumes and names
 *                        ─► for each service: wait for its dependencies ─► apply its workload ─► wait until it has started
 */
import { ignoreAlreadyExists, ifFound, resourceReferences } from "#api/client/index.ts";
import { isReason, type KubeObject } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { PersistentVolumeClaim, Service } from "#api/types/core.v1.ts";
import { anonymousClaimsOf } from "../convert/anonymous-volumes.ts";
import { type ConvertedProject, kindNameKey, objectsInApplyOrder } from "../convert/convert.ts";
import { isProtectedRoute } from "../convert/routes.ts";
import { defaultClaimSize } from "../convert/storage.ts";
import type { Workload } from "../convert/workload.ts";
import { composeAnnotations, composeServiceOf } from "../names.ts";
import { ComposeError } from "../diagnostics.ts";
import { includeInBackups } from "./backup-rules.ts";
import { type WaitCondition, isUpToDate, evaluateWaitCondition, revisionOf, desiredPodCount } from "./conditions.ts";
import { closedPortOf } from "./container-state.ts";
import { inspectImages } from "./images.ts";
import { applyObject, deleteObject, isClaim, isInUse, isWorkload, listObjects, resourceOf } from "./objects.ts";
import {
  ProjectObserver,
  servicePodsOf,
  type ProjectHandle,
  type ProjectSnapshot,
  takeProjectSnapshot,
} from "./observer.ts";
import { restartsWithDependency, restartDependenciesOf, restart, startWorkload } from "./restart.ts";
import {
  applyStopTimeout,
  hasExited,
  isServing,
  isStopped,
  mergePatch,
  type ComposeOperation,
  removeWorkload,
  rolloutRestartPatch,
  resumeDaemonSetPatch,
  stopWorkload,
  workloadsOf,
} from "./workloads.ts";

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
}

/** Rejects with a ComposeError that has one line per failed service. The other services keep running. */
export async function up(handle: ProjectHandle, given: ConvertedProject, options: UpOptions): Promise<void> {
  const { services, prepared = [], timeoutSeconds } = options;
  await ensureNamespace(handle);
  const [present, before] = await Promise.all([listObjects(handle), takeProjectSnapshot(handle)]);
  const operation = { handle, observer: new ProjectObserver(handle), before, timeoutSeconds };
  const updated = services.filter((name) => !keptWorkloadOf(before, options, name));
  const names = [...updated, ...prepared];

  const conversion = await complete(operation, given, options);
  for (const warning of conversion.warnings) if (!given.warnings.includes(warning)) handle.warn(warning);

  const isApplied = (object: KubeObject) =>
    isClaim(object) || outlastsPods(object) || updated.includes(composeServiceOf(object)!);
  const changes = objectsInApplyOrder(conversion, names).filter(
    (object) => isApplied(object) && !isKeptClaim(object, present),
  );
  await check(handle, conversion, { changes, present, names });

  const orphans = options.orphans === "remove" ? orphansOf(conversion, present) : [];
  const stale = staleObjects(conversion, present, [...updated, ...orphans]);
  if ((options.orphans ?? "warn") === "warn") warnOfOrphans(handle, conversion, before);
  await removeEarly(
    operation,
    stale.filter((object) => !outlastsPods(object) && !isProtectedRoute(object)),
  );
  // An Ingress that is applied before its Service would be reported as broken. A protected route is applied first and
  // deleted last, so that its requests never fall through to an open route.
  const {
    guards = [],
    routes = [],
    others = [],
  } = Object.groupBy(
    changes.filter((object) => !isWorkload(object)),
    (object) => (isProtectedRoute(object) ? "guards" : object.kind === "Ingress" ? "routes" : "others"),
  );
  for (const objects of [others, guards, routes])
    await Promise.all(objects.map((object) => applyObject(handle, object)));
  await Promise.all(stale.filter(isProtectedRoute).map((object) => deleteObject(handle, object)));
  await includeInBackups(handle, [...new Set(names.flatMap((name) => conversion.services.get(name)!.projectPaths))]);
  const starter = new Starter({ ...operation, conversion, options });
  const outcomes = await Promise.allSettled([...services, ...prepared].map((name) => starter.finish(name)));
  const errors = new Set(
    outcomes.flatMap((outcome) => (outcome.status === "rejected" ? [outcome.reason as Error] : [])),
  );
  const unexpected = [...errors].find((error) => !(error instanceof ComposeError));
  if (unexpected) throw unexpected;

  const followers = before.workloads
    .filter((each) => restartsWithDependency(each, starter.renewed))
    .map((each) => composeServiceOf(each)!)
    .filter((name) => conversion.services.has(name) && !services.includes(name));
  if (followers.length > 0) await restart(handle, followers, { timeoutSeconds });

  const after = await takeProjectSnapshot(handle, before.silentNodes);
  const anonymous = before.workloads.flatMap(anonymousClaimsOf);
  for (const { metadata } of present.filter(
    (each) => isClaim(each) && isInUse(each, before) && !isInUse(each, after),
  )) {
    if (anonymous.includes(metadata.name!)) handle.report(`anonymous volume ${metadata.name}`, "Detached");
    else
      handle.warn(
        `no service uses the volume ${metadata.name} any more; it keeps its data, but a renamed volume starts empty`,
      );
  }
  await Promise.all(
    stale.filter((each) => outlastsPods(each) && !isInUse(each, after)).map((each) => deleteObject(handle, each)),
  );
  for (const warning of newWarnings(before, after)) handle.warn(warning);
  if (errors.size > 0) throw new ComposeError(Array.from(errors, ({ message }) => message).join("\n"));
}

/** Converts the project again with its images' volumes, and with new anonymous volumes if they were requested. */
async function complete(
  operation: ComposeOperation,
  given: ConvertedProject,
  options: UpOptions,
): Promise<ConvertedProject> {
  const { services, recreated = [], renewsVolumes } = options;
  const imageInfo = await inspectImages(
    operation,
    services.map((name) => given.services.get(name)!.workload),
  );
  const inspected = imageInfo.size === 0 ? given : given.retarget({ imageInfo });
  if (!renewsVolumes) return inspected;
  const hashOf = (workload?: Workload) =>
    workload?.spec!.template.metadata?.annotations?.[composeAnnotations.templateHash];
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
    if (await ifFound(client.get(resourceReferences.namespaces, { name }))) return;
  } catch (error) {
    if (isReason(error, "Forbidden")) return;
    throw error;
  }
  await ignoreAlreadyExists(client.create(resourceReferences.namespaces, { metadata: { name } }));
}

/** A claim that the user has expanded must not be reset to the default size. */
function isKeptClaim(object: KubeObject, present: readonly KubeObject[]): boolean {
  const hasDefaultSize =
    isClaim(object) && (object as PersistentVolumeClaim).spec?.resources?.requests?.["storage"] === defaultClaimSize;
  return (
    hasDefaultSize &&
    present.some((each) => kindNameKey(each) === kindNameKey(object) && !each.metadata.deletionTimestamp)
  );
}

/** Finds every reason why the project cannot be applied, before changing anything. */
async function check(
  handle: ProjectHandle,
  { services }: ConvertedProject,
  {
    changes,
    present,
    names,
  }: { changes: readonly KubeObject[]; present: readonly KubeObject[]; names: readonly string[] },
): Promise<void> {
  const { client, namespace } = handle;
  const find = (kind: string, name: string) => ifFound(client.get(resourceOf({ kind }), { namespace, name }));
  const problemOf = async (object: KubeObject): Promise<string | undefined> => {
    const own = present.find((each) => kindNameKey(each) === kindNameKey(object));
    if (own?.metadata.deletionTimestamp)
      return `the ${kindNameKey(object)} is still being deleted; try again when it is gone`;
    if (own === undefined && (await find(object.kind!, object.metadata.name!))) {
      return `the namespace ${namespace} has a ${kindNameKey(object)} that is not part of this project; choose another name with -p`;
    }
    // Jobs are immutable and get replaced, so dry-run under another name.
    const tried =
      object.kind === "Job"
        ? { ...object, metadata: { ...object.metadata, name: `${object.metadata.name}-check` } }
        : object;
    try {
      await applyObject(handle, tried, true);
      return undefined;
    } catch (error) {
      if (!isReason(error, "Invalid", "BadRequest", "Forbidden")) throw error;
      return `${composeServiceOf(object) ?? kindNameKey(object)}: ${(error as Error).message}`;
    }
  };
  const externals = names
    .flatMap((name) => services.get(name)!.externals)
    .map(async ({ kind, name }) =>
      (await find(kind, name))
        ? undefined
        : `the external ${kind}/${name} does not exist in the namespace ${namespace}; create it first`,
    );
  const problems = (await Promise.all([...changes.map(problemOf), ...externals])).filter((each) => each !== undefined);
  if (problems.length > 0) throw new ComposeError([...new Set(problems), "No service was changed."].join("\n"));
}

/** Returns the objects of these services that the files no longer produce, and unused networks. Never returns claims. */
function staleObjects(
  conversion: ConvertedProject,
  present: readonly KubeObject[],
  services: readonly string[],
): readonly KubeObject[] {
  const wanted = new Set(objectsInApplyOrder(conversion).map(kindNameKey));
  return present.filter((object) => {
    const service = composeServiceOf(object);
    if (isClaim(object) || wanted.has(kindNameKey(object))) return false;
    return service === undefined ? object.kind === "NetworkPolicy" : services.includes(service);
  });
}

/**
 * Old pods need their Secrets, ConfigMaps and NetworkPolicies, so those objects are deleted only after the pods are
 * gone.
 */
const outlastsPods = (object: KubeObject): boolean =>
  object.kind === "Secret" || object.kind === "ConfigMap" || composeServiceOf(object) === undefined;

/** Runs before applying, because other services may take over these ports, hosts and volumes. */
async function removeEarly(operation: ComposeOperation, objects: readonly KubeObject[]): Promise<void> {
  const { handle } = operation;
  const remove = async (object: KubeObject) => {
    if (!isWorkload(object)) return deleteObject(handle, object);
    await removeWorkload(operation, object as Workload);
    handle.report(composeServiceOf(object)!, "Removed");
  };
  await Promise.all(objects.map(remove));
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

const stepLabels: Readonly<Record<WaitCondition, string>> = {
  service_started: "Started",
  service_healthy: "Healthy",
  service_completed_successfully: "Exited",
  settled: "Healthy",
};

const isPublic = (object: KubeObject): boolean =>
  object.kind === "Ingress" || (object as Service).spec?.type === "LoadBalancer";

/** Starts each service once and waits for each condition once, however many services depend on it. */
class Starter {
  /** Services whose pods were created or replaced. */
  readonly renewed: string[] = [];
  readonly #of: StarterOptions;
  /** Resolves to true if the service got new pods. */
  readonly #starts = new Map<string, Promise<boolean>>();
  readonly #conditions = new Map<string, Promise<void>>();
  readonly #explained = new Set<string>();

  constructor(of: StarterOptions) {
    this.#of = of;
  }

  async finish(name: string): Promise<void> {
    const { services, waits } = this.#of.options;
    if (!services.includes(name)) {
      await this.#awaitDependencies(name);
      return;
    }
    await this.#start(name);
    if (waits) await this.#await(name, "settled");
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
    const outcome = await (kept ? this.#startKept(kept) : this.#applyWorkload(workload, mustRestart));
    await this.#judge(name, "service_started");
    handle.report(name, outcome);
    const isUnchecked = (workload as Deployment).spec?.minReadySeconds !== undefined;
    if (outcome === "Updated" && isUnchecked && objects.some(isPublic))
      handle.warn(`${name} has no healthcheck, so its new container got requests without proof that it works; add one`);
    if (outcome !== "Running") this.renewed.push(name);
    return outcome !== "Running";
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
    const isJob = this.#of.conversion.services.get(name)!.workload.kind === "Job";
    const key = `${name} ${isJob ? "Exited" : stepLabels[condition]}`;
    const wait = async () => {
      await this.#judge(name, condition);
      this.#of.handle.report(name, key.slice(name.length + 1));
    };
    if (!this.#conditions.has(key)) this.#conditions.set(key, wait());
    return this.#conditions.get(key)!;
  }

  async #judge(name: string, condition: WaitCondition): Promise<void> {
    const result = await this.#of.observer.until((snapshot) => {
      this.#explainClosedPort(snapshot, name);
      const found = evaluateWaitCondition(snapshot, name, condition);
      if (found !== undefined || condition !== "service_started") return found;
      // During a rolling update, old pods remain until the new ones are healthy.
      const ofHealth =
        servicePodsOf(snapshot, name).length > 1 ? evaluateWaitCondition(snapshot, name, "settled") : undefined;
      return ofHealth === "met" ? undefined : ofHealth;
    });
    if (result !== "met") throw new ComposeError(`${name}: ${result.failure}`);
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

  /** Exited containers are restarted, as with Docker Compose. */
  async #applyWorkload(workload: Workload, mustRestart: boolean): Promise<"Started" | "Updated" | "Running"> {
    const { handle, before } = this.#of;
    const old = before.workloads.find((each) => kindNameKey(each) === kindNameKey(workload));
    if (old === undefined) {
      await applyObject(handle, workload);
      return "Started";
    }
    const isChanged = revisionOf(old.spec!.template) !== revisionOf(workload.spec!.template);
    const pods = servicePodsOf(before, composeServiceOf(old)!).filter((pod) => isUpToDate(pod, old));
    const exited = pods.filter((pod) => hasExited(before, pod));
    const isResized = workload.kind !== "DaemonSet" && desiredPodCount(old) !== desiredPodCount(workload);
    const isReplaced = isChanged || mustRestart;
    const isSame = !isReplaced && !isResized && !isStopped(old) && exited.length === 0 && pods.length > 0;
    if (workload.kind === "Job") {
      if (!isSame) await removeWorkload(this.#of, old);
      await applyObject(handle, workload);
    } else {
      const isRolled = isReplaced && isServing(before, old);
      if (isReplaced) await (isRolled ? applyStopTimeout(this.#of, old) : stopWorkload(this.#of, old));
      await applyObject(handle, workload);
      if (workload.kind === "DaemonSet")
        await mergePatch(handle, old, { spec: { template: { spec: resumeDaemonSetPatch } } });
      if (isRolled && !isChanged) await mergePatch(handle, old, { spec: { template: rolloutRestartPatch(handle) } });
      if (!isReplaced) await Promise.all(exited.map((pod) => deleteObject(handle, pod)));
    }
    return isChanged ? "Updated" : isSame ? "Running" : "Started";
  }
}
