/** Compares a converted project with the cluster. The client does so to show the plan, and the leader to carry it out. */
import { resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import type { KubeObject, Manifest } from "#api/index.ts";
import { hostFirewallAnnotation } from "#api/kubun/index.ts";
import type { PersistentVolumeClaim, Secret } from "#api/types/core.v1.ts";
import {
  type ApplicationState,
  type Declaration,
  findAuthorRisks,
  findHostRisks,
  findObject,
  hostRisksOf,
  isClaim,
  isImmutableConfig,
  isProtectedRoute,
  isWorkload,
  kindNameKey,
  portRisksOf,
  type Release,
  type ReleaseSource,
  removedManifestsOf,
  removesRoute,
  resourceOf,
  type Risk,
  unknownAuthor,
  volumeRisksOf,
} from "#features/releases/api/index.ts";
import { shellQuoteIfNeeded, equalJson, getKey, mapValues } from "#lib/base/index.ts";
import { outdatedAnonymousPathsOf } from "../convert/anonymous-volumes.ts";
import { type ConvertedProject, type ConvertedService, objectsInApplyOrder } from "../convert/convert.ts";
import { serviceImageOf } from "../convert/container.ts";
import type { Workload } from "../convert/workload.ts";
import type { Project } from "../model.ts";
import { composeAnnotations, composeServiceOf, toDnsLabel } from "../names.ts";
import { adaptToLiveClaim, findClassChanges } from "./claims.ts";
import { findSplitVolumeRisks, imageMoveRisksOf } from "./data-risks.ts";
import { emptyIfDenied, type ProjectHandle } from "./observer.ts";
import type { ComposeOperation } from "./workloads.ts";

export interface DeclaredProject extends Omit<
  ConvertedProject,
  "warnings" | "retarget" | "images" | "variableAuthors"
> {
  /** What the project takes from the cluster, each with a version and its author, if known. */
  readonly inputs: Readonly<Record<string, string>>;
}

export interface UpOptions extends Pick<ComposeOperation, "timeoutSeconds"> {
  /** The services to start. Dependencies that are not listed are not waited for. */
  readonly services: readonly string[];
  /** Services that get their volumes and files, but no pods, names or ports. */
  readonly prepared?: readonly string[];
  /** Services whose pods are replaced even if nothing changed. */
  readonly recreated?: readonly string[];
  /** Gives new anonymous volumes to the services that are recreated or have changed. */
  readonly renewsVolumes?: boolean | undefined;
  /** Services that are only started, and not updated, if they already exist. */
  readonly unchanged?: readonly string[];
  /** What to do with the project's services that the files do not define. Defaults to `warn`. */
  readonly orphans?: "warn" | "remove" | "ignore";
  readonly source?: ReleaseSource;
  /** Further objects to apply, which are part of no release. */
  readonly attachments?: readonly KubeObject[] | undefined;
}

/** The source of an order, as JSON. */
export interface ProjectSource extends Omit<DeclaredProject, "services"> {
  readonly services: readonly (readonly [string, ConvertedService])[];
  readonly options: UpOptions;
}

const variablePrefix = "the stored variable ";

/** Leaves out what only the client needs, such as build arguments. */
export function declaredProjectOf(converted: ConvertedProject): DeclaredProject {
  const { warnings: _, retarget: __, images, variableAuthors = {}, project, ...rest } = converted;
  const inputs = [
    ...Object.entries(variableAuthors).map(([name, stamp]) => [variablePrefix + name, stamp] as const),
    ...Object.entries(project.services).flatMap(([name, service]) => {
      const built = images?.sourceOf(serviceImageOf({ project, name, service }));
      return built ? [[`the image of ${name}`, built.stamp] as const] : [];
    }),
  ];
  const services = mapValues(project.services, ({ depends_on, deploy }) => ({ depends_on, deploy }));
  return {
    ...rest,
    project: { name: project.name, volumes: project.volumes, services } as Project,
    inputs: Object.fromEntries(inputs),
  };
}

/** Returns who has changed each input since the user's own last release. Pure. */
function changedInputsOf(
  { history }: ApplicationState,
  { inputs }: DeclaredProject,
  user: string,
): readonly (readonly [string, readonly string[]])[] {
  const known = history.findLast(({ release }) => release.user === user && release.inputs)?.release.inputs ?? {};
  const names = new Set([
    ...Object.keys(inputs),
    ...Object.keys(known).filter((name) => name.startsWith(variablePrefix)),
  ]);
  const authorOf = (name: string): string => /^\S+ (.+)/s.exec(getKey(inputs, name) ?? "")?.[1] ?? unknownAuthor;
  return [...names].flatMap((name) =>
    getKey(known, name) === getKey(inputs, name) ? [] : [[name, [authorOf(name)]] as const],
  );
}

/** Changes nothing. */
export async function declareProject(
  handle: ProjectHandle,
  state: ApplicationState,
  conversion: DeclaredProject,
  options: UpOptions,
): Promise<Declaration> {
  const { present, history } = state;
  const { declaration, names } = declare(state, conversion, options);
  const { applied } = declaration;
  const hasInputs = [conversion, ...history.map(({ release }) => release)].some(
    ({ inputs = {} }) => Object.keys(inputs).length > 0,
  );
  if ((options.orphans ?? "warn") === "warn")
    warnOfOrphans(handle, conversion, { workloads: present.filter(isWorkload) });
  for (const name of servicesWithUnappliedProtection(conversion, present, applied))
    handle.warn(
      `the files remove a route of ${name} or change its protection; to apply that, run "agent compose up -d ${name}"`,
    );
  const [externals, classes, ...risks] = await Promise.all([
    findMissingExternals(handle, conversion, names),
    findClassChanges(handle, objectsInApplyOrder(conversion, names), present),
    conversion.hasStoredHosts ? findHostRisks(handle, applied, present) : [],
    findClosingPorts(handle, [...present, ...removedManifestsOf(state)], applied),
    findSplitVolumeRisks(handle, conversion, { ...state, applied }),
    hasInputs ? findAuthorRisks(handle, (user) => changedInputsOf(state, conversion, user)) : [],
  ]);
  const ofData = [
    ...imageMoveRisksOf([...present, ...removedManifestsOf(state)], applied),
    ...oneOffRisksOf(state, conversion, options),
  ];
  return {
    ...declaration,
    inputs: conversion.inputs,
    problems: [...externals, ...classes, ...outdatedVolumesOf(state, conversion, applied, options)],
    risks: [...ofData, ...risks.flat()],
  };
}

/** The client chooses anonymous claims before it asks, builds and waits for its turn. Pure. */
function outdatedVolumesOf(
  state: ApplicationState,
  { services }: DeclaredProject,
  applied: readonly KubeObject[],
  { renewsVolumes = false }: UpOptions,
): readonly string[] {
  const { present, history } = state;
  // A resumed release was checked when it began, and may have bound its claims or deleted a Job since.
  if (history.at(-1)?.release.status === "Deploying") return [];
  const deployed = {
    workloads: present.filter(isWorkload) as Workload[],
    removed: removedManifestsOf(state).filter(isWorkload) as Workload[],
    claims: present.filter(isClaim) as Manifest<PersistentVolumeClaim>[],
  };
  return [...services]
    .filter(([, { workload }]) => findObject(applied, workload))
    .flatMap(([name, service]) =>
      outdatedAnonymousPathsOf(deployed, service, renewsVolumes).map(
        (path) =>
          `another command has changed the anonymous volume of ${name} at ${path} since this one began; deploy again`,
      ),
    );
}

/** Nothing changes for the clients of a single node that has no firewall. */
async function findClosingPorts(
  { client }: ProjectHandle,
  before: readonly KubeObject[],
  applied: readonly KubeObject[],
): Promise<readonly Risk[]> {
  const risks = portRisksOf("close", before, applied);
  if (risks.length === 0) return [];
  const { items } = await client.list(resourceReferences.nodes).catch(emptyIfDenied);
  return items.length === 1 && !items[0]!.metadata.annotations?.[hostFirewallAnnotation] ? [] : risks;
}

/** A one-off container is not part of a release, and may share data as in Docker. But it must find its service's data. */
function oneOffRisksOf(
  state: ApplicationState,
  conversion: DeclaredProject,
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

/**
 * A route belongs to its backend, although the labels of any service can protect it. A removed route counts too, because
 * the conversion withholds a route whose protection it cannot translate. Pure.
 */
function servicesWithUnappliedProtection(
  { services }: DeclaredProject,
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
function declare(state: ApplicationState, conversion: DeclaredProject, options: UpOptions) {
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
    applied: [...applied, ...(options.attachments ?? [])],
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

export function warnOfReplacedRelease(
  { warn, project }: ProjectHandle,
  latest: Release | undefined,
  { source }: ReleaseSource = {},
): void {
  if (latest?.status === "Deploying") return;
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

type Definitions = Pick<DeclaredProject, "project" | "disabled">;

/** Returns the services of these objects that the files do not define, not even in a profile. */
export const orphansOf = ({ project, disabled }: Definitions, objects: readonly KubeObject[]): readonly string[] =>
  [...new Set(objects.flatMap((each) => composeServiceOf(each) ?? []))].filter(
    (name) => !Object.hasOwn(project.services, name) && !disabled.includes(name),
  );

/** Warns about the deployed services that the files do not define. */
export function warnOfOrphans(
  { warn, project }: ProjectHandle,
  definitions: Definitions,
  { workloads }: { readonly workloads: readonly KubeObject[] },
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
  { services }: DeclaredProject,
  names: readonly string[],
): Promise<readonly string[]> {
  const checks = names
    .flatMap((name) => services.get(name)!.externals)
    .map(async ({ kind, name, given }) =>
      (await undefinedIfNotFound(client.get(resourceOf({ kind }), { namespace, name })))
        ? []
        : [
            `the external ${kind}/${name} does not exist in the namespace ${namespace}; ${remedyForExternal({ kind, name, given }, namespace)}`,
          ],
    );
  return (await Promise.all(checks)).flat();
}

function remedyForExternal({ kind, name, given }: ConvertedService["externals"][number], namespace: string): string {
  const quoted = shellQuoteIfNeeded(given);
  if (kind === "PersistentVolumeClaim")
    return `remove "external: true" to start with an empty volume, or copy Docker's with "agent volume import -n ${namespace} ${name} docker:${quoted}"`;
  const type = kind === "Secret" ? "secret generic" : "configmap";
  return `replace "external: true" with "file: FILE", or run "agent create ${type} ${name} -n ${namespace} --from-file=${quoted}=FILE"`;
}

/** Returns the objects of these services that the files no longer produce, old configuration, and unused networks. */
function staleObjects(
  conversion: DeclaredProject,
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
