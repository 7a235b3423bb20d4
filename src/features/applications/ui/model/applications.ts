/** Groups workloads into applications by the labels of the tool that created them, and summarizes their state. */
import { managedByDeployLabel } from "#api/application/index.ts";
import {
  controllerOf,
  isNodeSilent,
  type KubeObject,
  podTemplateOf,
  selectorFromLabels,
  selectorMatches,
  workloadOfPod,
} from "#api/index.ts";
import type { Node, Pod, Service } from "#api/types/core.v1.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import {
  type Resource,
  ingressRoutesOf,
  sortedBy,
  type StatusTone,
  type Workload,
  type WorkloadState,
  workloadSummary,
} from "#dashboard/model/index.ts";
import { composeAnnotations, composeLabels, composeServiceOf } from "#features/compose/api/index.ts";
import { containerStateOf } from "#features/compose/api/public.ts";
import type { RouteReport } from "#features/ingress/api/index.ts";

export const applicationOrigins = ["compose", "deploy", "helm"] as const;

export interface ApplicationId {
  readonly origin: (typeof applicationOrigins)[number];
  readonly namespace: string;
  readonly name: string;
}

export interface Application extends ApplicationId {
  /** Sorted by name. Empty only for a Helm release without workloads. */
  readonly parts: readonly ApplicationService[];
}

/** One workload with what belongs to it. The page calls it a service, as Compose does. */
export interface ApplicationService extends StatusSummary {
  readonly name: string;
  readonly resource: Resource;
  readonly workload: Workload;
  readonly pods: readonly Pod[];
  /** The pods on nodes that do not respond. Their status is out of date. */
  readonly stranded: readonly Pod[];
  /** The Services that select its pods. */
  readonly services: readonly Service[];
  /** The Ingress rules that lead to those Services. */
  readonly routes: readonly ApplicationRoute[];
}

export interface ApplicationRoute {
  readonly ingress: string;
  /** `*` if the rule has no host. */
  readonly host: string;
  readonly path: string;
  readonly service: string;
  /** Another Ingress gets its requests. */
  readonly isTaken?: boolean;
}

export interface StatusSummary {
  readonly state: WorkloadState | "exited" | "skipped" | "nodeLost" | "unknown";
  readonly tone: StatusTone;
  /** Ready and desired pods. */
  readonly counts?: readonly [have: number, want: number] | undefined;
}

export interface ApplicationObjects {
  readonly workloads: readonly (readonly [Resource, Workload])[];
  readonly pods: readonly Pod[];
  readonly services: readonly Service[];
  readonly ingresses: readonly Ingress[];
  readonly routeReports?: readonly RouteReport[];
  /** Undefined if the user may not list nodes. */
  readonly nodes: readonly Node[] | undefined;
  /** The metadata of Helm's release Secrets. */
  readonly releases: readonly KubeObject[];
}

/** Helm comes first, because a chart may contain the output of the other tools. */
export function applicationIdOf({ metadata }: KubeObject): ApplicationId | undefined {
  const { namespace = "", labels = {}, annotations = {} } = metadata;
  const names = [
    ["helm", annotations["meta.helm.sh/release-name"]],
    ["compose", labels[composeLabels.project]],
    ["deploy", labels[managedByDeployLabel.label] === managedByDeployLabel.value && labels["app"]],
  ] as const;
  const [origin, name] = names.find(([, each]) => each) ?? [];
  return origin && name ? { origin, namespace, name } : undefined;
}

export const applicationKey = ({ name, namespace, origin }: ApplicationId): string => `${name} ${namespace} ${origin}`;

export function belongsToApplication(object: KubeObject, application: ApplicationId): boolean {
  const id = applicationIdOf(object);
  return id !== undefined && applicationKey(id) === applicationKey(application);
}

/** Returns the applications sorted by name. */
export function applicationsOf(objects: ApplicationObjects): readonly Application[] {
  const applications = new Map<string, ApplicationId & { parts: ApplicationService[] }>();
  const add = (id: ApplicationId) => {
    if (!applications.has(applicationKey(id))) applications.set(applicationKey(id), { ...id, parts: [] });
    return applications.get(applicationKey(id))!;
  };
  const partOf = partFinder(objects);
  for (const [resource, workload] of sortedBy(objects.workloads, ([, { metadata }]) => metadata.name)) {
    const id = applicationIdOf(workload);
    if (id && !isRunOfCronJob(workload)) add(id).parts.push(partOf(resource, workload));
  }
  for (const { metadata } of objects.releases) {
    const name = metadata.labels?.["name"];
    if (name) add({ origin: "helm", namespace: metadata.namespace!, name });
  }
  return sortedBy([...applications.values()], applicationKey);
}

export const isRunOfCronJob = (workload: KubeObject): boolean => controllerOf(workload)?.kind === "CronJob";

export function partFinder({
  pods,
  services,
  ingresses,
  routeReports = [],
  nodes = [],
  workloads,
}: Omit<ApplicationObjects, "releases">) {
  const jobs = workloads.flatMap(([{ kind }, workload]) =>
    kind === "Job" && isRunOfCronJob(workload) ? [workload] : [],
  );
  const jobsByOwner = Map.groupBy(jobs, (job) => controllerOf(job)!.uid as string | undefined);
  const namespaceOf = ({ metadata }: KubeObject) => metadata.namespace;
  const servicesIn = Map.groupBy(services, namespaceOf);
  const ingressesIn = Map.groupBy(ingresses, namespaceOf);
  const reportsIn = Map.groupBy(routeReports, namespaceOf);
  const podsByWorkload = Map.groupBy(pods, (pod) => {
    const { kind, name } = workloadOfPod(pod);
    return `${pod.metadata.namespace}/${kind}/${name}`;
  });
  const silentNodes = nodes.filter(isNodeSilent).map(({ metadata }) => metadata.name);
  return (resource: Resource, workload: Workload): ApplicationService => {
    const { namespace, name = "" } = workload.metadata;
    const runs = jobsByOwner.get(workload.metadata.uid) ?? [];
    const owners = [`${resource.kind}/${name}`, ...runs.map(({ metadata }) => `Job/${metadata.name}`)];
    const own = owners.flatMap((owner) => podsByWorkload.get(`${namespace}/${owner}`) ?? []);
    const stranded = own.filter((pod) => isStranded(pod, silentNodes));
    const selecting = (servicesIn.get(namespace) ?? []).filter(({ spec }) => {
      const selector = selectorFromLabels(spec?.selector);
      return selector.length > 0 && selectorMatches(selector, podTemplateOf(workload)?.metadata?.labels);
    });
    const routes = (ingressesIn.get(namespace) ?? [])
      .flatMap((ingress) => ingressRoutesOf(ingress).map((route) => ({ ...route, ingress: ingress.metadata.name })))
      .filter(({ service }) => selecting.some(({ metadata }) => metadata.name === service))
      .map((route) => (isTaken(route, reportsIn.get(namespace)) ? { ...route, isTaken: true } : route));
    const part = { resource, workload, pods: own, stranded };
    return { ...part, ...summaryOfPart(part), name: composeServiceOf(workload) ?? name, services: selecting, routes };
  };
}

/** The subject of a host conflict is the rival's claim, which may be a wildcard, so only the message names the host. */
const isTaken = ({ ingress, host, path }: ApplicationRoute, reports: readonly RouteReport[] = []): boolean =>
  reports
    .flatMap(({ spec }) => (spec.kind === "Ingress" && spec.name === ingress ? (spec.problems ?? []) : []))
    .some(({ reason, subject, message }) =>
      reason === "HostConflict" ? message.includes(` ${host} `) : reason === "PathConflict" && subject === host + path,
    );

/** A pod that waits for a readiness gate has the same conditions as a pod on a dead node. */
const isStranded = (pod: Pod, silentNodes: readonly string[]): boolean =>
  containerStateOf(pod, [], 0, silentNodes).type === "unknown" &&
  (!pod.spec?.readinessGates?.length || silentNodes.includes(pod.spec.nodeName!));

function summaryOfPart(part: Pick<ApplicationService, "resource" | "workload" | "pods" | "stranded">): StatusSummary {
  const { resource, workload, stranded } = part;
  const { state, tone, pods: counts } = workloadSummary(resource.kind, workload);
  const isStoppable =
    resource.kind === "Job" || (resource.kind === "CronJob" && composeServiceOf(workload) !== undefined);
  if (isStoppable && state === "paused")
    return { state: workload.metadata.annotations?.[composeAnnotations.skipped] ? "skipped" : "stopped", tone };
  if (tone === "idle" || counts === undefined) return { state, tone, counts };
  const states = part.pods
    .filter((pod) => !pod.metadata.deletionTimestamp && !stranded.includes(pod))
    .map((pod) => containerStateOf(pod, [], 0));
  if (stranded.length > 0) {
    // The workload's own count may still include the stranded pods.
    const have = Math.min(counts[0], states.filter(({ type }) => type === "running").length);
    if (have === 0) return { state: "nodeLost", tone: "bad", counts: [0, counts[1]] };
    if (have < counts[1]) return { state: "degraded", tone: "busy", counts: [have, counts[1]] };
  }
  // A Compose service without a restart policy stays down after it exits.
  const hasExited = states.length > 0 && states.every((each) => each.type === "exited" && each.exitCode === 0);
  return hasExited && state === "unavailable" ? { state: "exited", tone: "idle" } : { state, tone, counts };
}

/** Returns the state of the service in the worst condition. Services that have finished their work do not count. */
export function statusSummaryOf({ parts }: Application): StatusSummary {
  const active = parts.filter(({ state }) => !["complete", "exited", "skipped"].includes(state));
  const worst = active.find(({ tone }) => tone === "bad") ?? active.find(({ tone }) => tone === "busy");
  if (worst) return { state: worst.state, tone: worst.tone };
  const good = active.filter(({ tone }) => tone === "good");
  if (good.length === 0) return { state: (active[0] ?? parts[0])?.state ?? "unknown", tone: "idle" };
  const isPartial = active.some(({ state }) => state === "stopped");
  return isPartial ? { state: "degraded", tone: "busy" } : { state: "ready", tone: "good" };
}
