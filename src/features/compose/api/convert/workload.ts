/** Builds a service's pod template and its Deployment, Job, CronJob or DaemonSet. */
import { imageIdsAnnotation, withResilientReplicas } from "#api/application/index.ts";
import {
  checkDns1123Label,
  checkDns1123Subdomain,
  checkQualifiedName,
  type ContainerOptions,
  containerOptionsOf,
  containerOptionsPrefix,
  type Manifest,
  nodeAliasesAnnotation,
  pinnedByAnnotation,
} from "#api/index.ts";
import { firewalledLabel, isOutsideAddress } from "#api/kubun/index.ts";
import type { DaemonSet, Deployment, DeploymentStrategy } from "#api/types/apps.v1.ts";
import type { CronJob, Job } from "#api/types/batch.v1.ts";
import type { Affinity, HostAlias, PodSpec, PodTemplateSpec } from "#api/types/core.v1.ts";
import { isIp } from "#lib/base/index.ts";
import { composeAnnotations, composeLabels, toDnsLabel, projectLabel, shortHash } from "../names.ts";
import type { ImageInfo } from "./anonymous-volumes.ts";
import { isNumericId, type ConvertedContainer, durationSecondsOf } from "./container.ts";
import { copiedFilesOf } from "./copied-files.ts";
import {
  omitEmptyFields,
  serviceImageInfo,
  serviceSelectorOf,
  type ServiceContext,
  serviceMetadata,
} from "./context.ts";
import { requestsGpu } from "./gpus.ts";
import { dnsAnnotationsOf, networkLabelsOf, type PortExposure } from "./network.ts";
import { isProxyLabel } from "./proxy-labels.ts";
import { visibleLabelsOf } from "./secret-values.ts";
import { networkOwnerOf, sharedNetworkAnnotationsOf, sharesNetwork } from "./shared-network.ts";
import { replicasOf } from "./storage.ts";
import { cronJobSpecOf, hasSchedule } from "./schedule.ts";
import type { ConvertedMount } from "./mounts.ts";

export type Workload = Manifest<Deployment | Job | DaemonSet | CronJob>;

export interface WorkloadParts {
  readonly process: ConvertedContainer;
  readonly attachments: readonly ConvertedMount[];
  readonly exposure: PortExposure;
  readonly placement: Placement;
}

export interface Placement {
  readonly node: string | undefined;
  /** Why the service must run on `node`, and how to change that. */
  readonly reason?: string | undefined;
  /** Services that must run on the same node, because they are linked by volumes or a network. */
  readonly companions: readonly string[];
  /** The claims of the services that use this one's network. It starts first, so it must go to the node of their data. */
  readonly followedClaims: readonly ConvertedMount[];
}

export function workloadOf(context: ServiceContext, parts: WorkloadParts): Workload {
  const { service, notes, at } = context;
  const restart = restartOf(context);
  const replicas = replicasOf(context);
  const isExclusive = needsRecreateStrategy(context, parts);
  const mode = service.deploy?.mode ?? "replicated";
  const plain = templateOf(context, parts, { isExclusive, restart: isOneShot(context) ? {} : restart });
  const canSpread = mode === "replicated" && !isOneShot(context) && parts.placement.node === undefined;
  const template = canSpread ? withResilientReplicas(plain, serviceSelectorOf(context)) : plain;
  const copies = copiedFilesOf(template.spec);
  const volumes = template.spec!.volumes?.filter(({ name }) => !copies.has(name));
  // A restore changes the node without changing the hash, and a rollback may change the Secret with the variables.
  const containers = template.spec!.containers.map((container) => ({ ...container, envFrom: undefined }));
  const hashed = { ...template, spec: { ...template.spec, containers, volumes, affinity: undefined } };
  template.metadata!.annotations![composeAnnotations.templateHash] = shortHash([hashed, restart]);
  const dependencies = Object.entries(service.depends_on ?? {});
  const awaited = dependencies.filter(([, { condition, required }]) => required && condition !== "service_started");
  const imageInfo = serviceImageInfo(context);
  // These may change without replacing the pods, so they are not in the template.
  const relations = {
    [composeAnnotations.awaits]: awaited.map(([other, { condition }]) => `${other}=${condition}`).join(),
    [composeAnnotations.replicas]: String(replicas),
    [composeAnnotations.image]: imageInfo ? JSON.stringify(imageInfo) : "",
    [pinnedByAnnotation]: parts.placement.reason ?? "",
    [composeAnnotations.dependsOn]: dependencies.map(([other]) => other).join(),
    [composeAnnotations.restartsWith]: dependencies.flatMap(([other, each]) => (each.restart ? other : [])).join(),
  };
  const metadata = serviceMetadata(
    context,
    "",
    Object.fromEntries(Object.entries(relations).filter(([, names]) => names)),
  );
  if (isOneShot(context)) {
    const isRepeated = restart.restart === "on-failure";
    const spec: PodSpec = { ...template.spec!, restartPolicy: isRepeated ? "OnFailure" : "Never" };
    // A scheduled run that is retried forever would block all later runs.
    const backoffLimit = isRepeated ? (restart.maxRestarts ?? (hasSchedule(service) ? 6 : 2 ** 31 - 1)) : 0;
    const job = { completions: replicas, parallelism: replicas, backoffLimit, template: { ...template, spec } };
    return hasSchedule(service)
      ? { apiVersion: "batch/v1", kind: "CronJob", metadata, spec: cronJobSpecOf(context, job) }
      : { apiVersion: "batch/v1", kind: "Job", metadata, spec: job };
  }
  const common = { selector: { matchLabels: serviceSelectorOf(context) }, template };
  if (mode === "global") return { apiVersion: "apps/v1", kind: "DaemonSet", metadata, spec: common };
  if (mode !== "replicated") notes.reject(at("deploy", "mode"), "kubun supports only the modes replicated and global");
  if (!["pause", "rollback"].includes(service.deploy?.update_config?.failure_action ?? "pause"))
    notes.warn(
      at("deploy", "update_config", "failure_action"),
      "has no effect, because a failed rollout can only pause or roll back",
    );
  if (isExclusive && service.deploy?.update_config?.order === "start-first")
    notes.warn(
      at("deploy", "update_config", "order"),
      "has no effect, because two containers cannot use the same device or port of a node",
    );
  const strategy: DeploymentStrategy = isExclusive
    ? { type: "Recreate" }
    : { type: "RollingUpdate", rollingUpdate: { maxUnavailable: 0, maxSurge: "25%" } };
  const minReadySeconds = isExclusive || hasHealthcheck(template, imageInfo) ? undefined : uncheckedReadySeconds;
  const spec = { replicas, strategy, ...omitEmptyFields({ minReadySeconds }), ...common };
  return { apiVersion: "apps/v1", kind: "Deployment", metadata, spec };
}

/** Without a health check, a new container must run this long before a rolling update stops the old one. */
const uncheckedReadySeconds = 3;

export function hasHealthcheck({ metadata = {}, spec }: PodTemplateSpec, imageInfo: ImageInfo | undefined): boolean {
  const { name, readinessProbe } = spec!.containers[0]!;
  const usesImage = containerOptionsOf({ metadata }, name)?.healthcheck?.fromImage === true;
  return readinessProbe?.exec !== undefined || (usesImage && imageInfo?.hasHealthcheck === true);
}

export const isAwaitedToComplete = ({ services }: ServiceContext["project"], name: string): boolean =>
  Object.values(services).some(
    ({ depends_on: all = {} }) => Object.hasOwn(all, name) && all[name]!.condition === "service_completed_successfully",
  );

/**
 * A one-shot service is meant to exit. It becomes a Job, because a Deployment would rerun the service on another node.
 */
function isOneShot({ withAllProfiles, name, service }: ServiceContext): boolean {
  return (
    isAwaitedToComplete(withAllProfiles, name) ||
    hasSchedule(service) ||
    service.restart === "no" ||
    service.deploy?.restart_policy?.condition === "none"
  );
}

type Restart = Pick<ContainerOptions, "restart" | "maxRestarts">;

function restartOf({ service, notes, at }: ServiceContext): Restart {
  const policy = service.deploy?.restart_policy;
  const [word = "", count] = (policy ? (policy.condition ?? "any") : (service.restart ?? "no")).split(":");
  if (["always", "unless-stopped", "any"].includes(word)) return {};
  if (word === "on-failure")
    return omitEmptyFields({ restart: "on-failure", maxRestarts: policy?.max_attempts || Number(count) || undefined });
  if (!["no", "none", ""].includes(word)) notes.reject(at("restart"), "use no, always, unless-stopped or on-failure");
  return { restart: "no" };
}

/**
 * Returns true if old and new pods must not overlap, because they would write the same files or need the same port or
 * device. With `order: start-first`, the user declares that the files can be shared.
 */
export function needsRecreateStrategy(
  context: ServiceContext,
  { attachments, exposure }: Pick<WorkloadParts, "attachments" | "exposure">,
): boolean {
  const { service } = context;
  const hasPorts = exposure.hostPorts.length > 0 || service.network_mode === "host" || sharesNetwork(context);
  if (hasPorts || requestsGpu(context) || attachments.some(({ isDevice }) => isDevice)) return true;

  const order = service.deploy?.update_config?.order;
  const isWritable = ({ source, mount }: ConvertedMount) =>
    !mount.readOnly &&
    (source.persistentVolumeClaim ?? source.hostPath ?? source.nfs ?? source.flexVolume) !== undefined;
  return order === undefined ? attachments.some(isWritable) : order === "stop-first";
}

function templateOf(
  context: ServiceContext,
  parts: WorkloadParts,
  { isExclusive, restart }: { isExclusive: boolean; restart: Restart },
): PodTemplateSpec {
  const { service, target } = context;
  const { process, attachments, exposure, placement } = parts;
  const pathsOf = (key: "isFilled" | "isDevice") =>
    attachments.filter((each) => each[key]).map(({ mount }) => mount.mountPath);
  const options = omitEmptyFields({
    ...process.options,
    ...restart,
    devices: pathsOf("isDevice"),
    fillFromImage: pathsOf("isFilled"),
  });
  // A pod must not reference the same claim twice.
  const volumeNameOf = ({ source, copyName }: ConvertedMount, index: number) =>
    copyName ?? (source.persistentVolumeClaim ? `claim-${shortHash(source)}` : `volume-${index}`);
  const held = [...attachments, ...placement.followedClaims];
  const volumes = new Map(held.map((each, index) => [volumeNameOf(each, index), each.source]));
  const image = target.images?.resolve(process.container.image!) ?? process.container.image!;
  const container = omitEmptyFields({
    ...process.container,
    image,
    ports: [...exposure.hostPorts],
    volumeMounts: attachments.map((each, index) => ({ name: volumeNameOf(each, index), ...each.mount })),
  });
  const hostAliases = hostAliasesOf(context);
  const annotations = omitEmptyFields({
    ...annotationsOf(context),
    ...dnsAnnotationsOf(context),
    ...sharedNetworkAnnotationsOf(context),
    [imageIdsAnnotation]: target.images?.unpinnedIdsOf(image),
    [nodeAliasesAnnotation]: hostAliases.find(({ ip }) => !isIp(ip))?.hostnames!.join(),
    [composeLabels.service]: context.name,
    [containerOptionsPrefix + container.name]: JSON.stringify(options),
  }) as Record<string, string>;
  const spec: PodSpec = omitEmptyFields({
    containers: [container],
    volumes: Array.from(volumes, ([name, source]) => ({ name, ...source })),
    ...namespacesOf(context),
    ...hostnameOf(context, isExclusive && replicasOf(context) === 1),
    hostAliases: hostAliases.filter(({ ip }) => isIp(ip)),
    dnsConfig: omitEmptyFields({
      searches: service.dns_search?.filter((domain) => domain !== "."),
      options: service.dns_opt?.map((option) =>
        omitEmptyFields({ name: option.split(":")[0], value: option.split(":")[1] }),
      ),
    }),
    securityContext: omitEmptyFields({ supplementalGroups: service.group_add?.filter(isNumericId).map(Number) }),
    nodeSelector: service.platform?.includes("/")
      ? { "kubernetes.io/arch": architectureOf(service.platform) }
      : undefined,
    affinity: affinityOf(context, placement) ?? (exposure.isLocal ? sameNodeAffinityOf(context) : undefined),
    runtimeClassName: service.runtime === "runc" ? undefined : service.runtime,
    os: service.stop_signal === undefined ? undefined : { name: "linux" },
    terminationGracePeriodSeconds: durationSecondsOf(service.stop_grace_period) ?? 10,
    // A Service named `redis` would set REDIS_PORT=tcp://…, which many images mistake for their own setting.
    enableServiceLinks: false,
    automountServiceAccountToken: false,
  });
  const isFirewalled = exposure.hostPorts.some(({ hostIP }) => isOutsideAddress(hostIP));
  const labels = {
    ...serviceSelectorOf(context),
    ...networkLabelsOf(context),
    ...(isFirewalled && { [firewalledLabel]: "true" }),
  };
  return { metadata: { labels, annotations }, spec };
}

function architectureOf(platform: string): string {
  const name = platform.split("/")[1]!;
  return name === "x86_64" ? "amd64" : name === "aarch64" ? "arm64" : name;
}

/** Docker labels become annotations, because both may have any value. */
function annotationsOf(context: ServiceContext): Readonly<Record<string, string>> {
  const { service, notes, at } = context;
  const entries = Object.entries({ ...visibleLabelsOf(context), ...service.annotations });
  const isKept = ([key]: readonly [string, string]): boolean => {
    if (isProxyLabel(key)) return false;
    if (checkQualifiedName(key).length === 0) return true;
    notes.warn(at("labels", key), "has no effect, because it is not a valid annotation name");
    return false;
  };
  return Object.fromEntries(entries.filter(isKept));
}

function namespacesOf({ service, notes, at }: ServiceContext): Partial<PodSpec> {
  const ordinary = { network_mode: ["bridge", "default", "none"], pid: [""], ipc: ["private", "shareable", "none"] };
  for (const key of ["network_mode", "pid", "ipc"] as const) {
    const mode = service[key];
    if (!mode || mode === "host" || ordinary[key].includes(mode)) continue;
    if (key !== "network_mode")
      notes.reject(
        at(key),
        `${mode} cannot work, because each service is a separate pod, and only containers in the same pod can share this`,
      );
    else if (networkOwnerOf(service) === undefined)
      notes.reject(
        at(key),
        mode.startsWith("container:")
          ? "move that container into this project, and write service:NAME"
          : `to use the network ${mode}, list it under networks instead`,
      );
  }
  return {
    ...(service.network_mode === "host" && { hostNetwork: true }),
    ...(service.pid === "host" && { hostPID: true }),
    ...(service.ipc === "host" && { hostIPC: true }),
    // The pause process becomes PID 1 and reaps orphans, and the application gets normal signal handling.
    ...(service.init && service.pid !== "host" && { shareProcessNamespace: true }),
  };
}

/**
 * A service's only pod gets the service name as its host name, so it can resolve itself through /etc/hosts from the
 * start.
 */
function hostnameOf({ service, name, notes, at }: ServiceContext, isSingle: boolean): Partial<PodSpec> {
  const { hostname } = service;
  if (!hostname) return isSingle && service.network_mode !== "host" ? { hostname: toDnsLabel(name) } : {};
  if (service.network_mode === "host")
    notes.warn(at("hostname"), "has no effect, because the service uses its node's host name");
  else if (checkDns1123Label(hostname).length === 0) return { hostname };
  else if (checkDns1123Subdomain(hostname).length === 0 && hostname.length <= 64) return { hostnameOverride: hostname };
  else {
    notes.warn(
      at("hostname"),
      `the pod's host name will be ${toDnsLabel(hostname)}, because only a-z, 0-9, - and . are allowed`,
    );
    return { hostname: toDnsLabel(hostname) };
  }
  return {};
}

/** The `ip` of an entry may be `host-gateway`, which the pod's node resolves. */
function hostAliasesOf({ service, notes, at }: ServiceContext): HostAlias[] {
  const entries = (service.extra_hosts ?? []).flatMap((entry, index) => {
    const [hostname = "", ip = ""] = entry.split("=");
    if ((isIp(ip) || ip === "host-gateway") && checkDns1123Subdomain(hostname.toLowerCase()).length === 0)
      return [{ ip, hostname: hostname.toLowerCase() }];
    notes.reject(at("extra_hosts", index), "use a host name and an IP address, as in db.example.com=192.0.2.7");
    return [];
  });
  return Array.from(
    Map.groupBy(entries, ({ ip }) => ip),
    ([ip, own]) => ({ ip, hostnames: own.map(({ hostname }) => hostname) }),
  );
}

/** Keeps a single container on its node through updates, because its clients know that node's address. */
function sameNodeAffinityOf(context: ServiceContext): Affinity | undefined {
  if (replicasOf(context) > 1 || context.service.deploy?.mode === "global") return undefined;
  const podAffinityTerm = {
    labelSelector: { matchLabels: serviceSelectorOf(context) },
    topologyKey: "kubernetes.io/hostname",
  };
  return { podAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm }] } };
}

function affinityOf({ project }: ServiceContext, { node, companions }: Placement): Affinity | undefined {
  if (node !== undefined) {
    const matchFields = [{ key: "metadata.name", operator: "In" as const, values: [node] }];
    return {
      nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchFields }] } },
    };
  }
  if (companions.length === 0) return undefined;
  const labelSelector = {
    matchLabels: { [composeLabels.project]: projectLabel(project.name) },
    matchExpressions: [{ key: composeLabels.service, operator: "In", values: companions.map(toDnsLabel) }],
  };
  return {
    podAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [{ labelSelector, topologyKey: "kubernetes.io/hostname" }],
    },
  };
}
