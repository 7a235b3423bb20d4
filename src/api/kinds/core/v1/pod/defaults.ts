/** Defaults for pods and pod templates. `setPodDefaults` applies only to pods. */
import type { Draft } from "#api/meta/object.ts";
import type {
  Container,
  EphemeralContainer,
  Pod,
  PodSpec,
  PodTemplateSpec,
  Probe,
  ProbeHandler,
  LifecycleHandler,
  ResourceRequirements,
  Volume,
  PersistentVolumeSource,
  VolumeProjection,
  VolumeSource,
  DownwardAPIVolumeFile,
} from "#api/types/core.v1.ts";
import { setPvcSpecDefaults } from "../claim.ts";
import { normalizeQuantityField, normalizeResourceList } from "./resources.ts";

const defaultSchedulerName = "default-scheduler";
const defaultGracePeriodSeconds = 30;
const defaultFileMode = 0o644;
const defaultTokenExpirationSeconds = 3600;

/** Idempotent, like all defaulting. */
export function setPodDefaults(pod: Draft<Pod>): void {
  const spec = (pod.spec ??= { containers: [] } as unknown as PodSpec);
  defaultPodSpec(spec);
  if (spec.terminationGracePeriodSeconds! < 0) spec.terminationGracePeriodSeconds = 1;
  for (const container of [...(spec.containers ?? []), ...(spec.initContainers ?? [])]) {
    requestsFromLimits(container.resources);
    if (spec.hostNetwork) hostPortsFromContainerPorts(container);
  }
  spec.enableServiceLinks ??= true;
}

export function setPodTemplateDefaults(template: PodTemplateSpec | undefined): void {
  if (template) defaultPodSpec((template.spec ??= { containers: [] } as unknown as PodSpec));
}

function defaultPodSpec(spec: PodSpec): void {
  spec.dnsPolicy ||= "ClusterFirst";
  spec.restartPolicy ||= "Always";
  spec.securityContext ??= {};
  spec.terminationGracePeriodSeconds ??= defaultGracePeriodSeconds;
  spec.schedulerName ||= defaultSchedulerName;
  // `serviceAccount` is the old name of `serviceAccountName`. Both are always set.
  if (spec.serviceAccountName || spec.serviceAccount) {
    spec.serviceAccountName ||= spec.serviceAccount ?? "";
    spec.serviceAccount = spec.serviceAccountName;
  }
  normalizeResourceList(spec.overhead);
  normalizeResources(spec.resources);
  for (const volume of spec.volumes ?? []) defaultVolume(volume);
  for (const container of spec.initContainers ?? []) defaultContainer(container);
  for (const container of spec.containers ?? []) defaultContainer(container);
  for (const container of spec.ephemeralContainers ?? []) defaultContainer(container);
}

function defaultContainer(container: Container | EphemeralContainer): void {
  container.imagePullPolicy ||= defaultPullPolicy(container.image ?? "");
  container.terminationMessagePath ||= "/dev/termination-log";
  container.terminationMessagePolicy ||= "File";
  container.resources ??= {};
  normalizeResources(container.resources);
  for (const port of container.ports ?? []) port.protocol ||= "TCP";
  for (const variable of container.env ?? []) {
    defaultFieldRef(variable.valueFrom?.fieldRef);
    defaultDivisor(variable.valueFrom?.resourceFieldRef);
  }
  for (const probe of [container.livenessProbe, container.readinessProbe, container.startupProbe]) {
    if (probe) defaultProbe(probe);
  }
  defaultHandler(container.lifecycle?.postStart);
  defaultHandler(container.lifecycle?.preStop);
}

/** Returns `Always` for valid names with the tag `latest` or without tag, unless they have a digest. */
export function defaultPullPolicy(image: string): "Always" | "IfNotPresent" {
  const [, registry, path, written, digest] = imagePattern.exec(image) ?? [];
  if (path === undefined || /^[a-f0-9]{64}$/.test(image)) return "IfNotPresent";
  const repository = registry === undefined && !path.includes("/") ? `library/${path}` : path;
  if (repository.length > 255 || !repositoryPattern.test(repository)) return "IfNotPresent";
  const tag = written ?? (digest === undefined ? "latest" : "");
  return tag === "latest" ? "Always" : "IfNotPresent";
}

/** The first component is a registry if it cannot be part of a Docker Hub repository name. */
const imagePattern = /^(localhost\/|(?=[^/]*[.:A-Z])[\w[][^/@]*\/)?([^:@]+)(?::(\w[\w.-]{0,127}))?(@.+)?$/;
const repositoryPattern = /^[a-z0-9]+(?:(?:[._/]|__|-+)[a-z0-9]+)*$/;

function defaultProbe(probe: Probe): void {
  defaultHandler(probe);
  probe.timeoutSeconds ||= 1;
  probe.periodSeconds ||= 10;
  probe.successThreshold ||= 1;
  probe.failureThreshold ||= 3;
  if (probe.grpc) probe.grpc.service ??= "";
}

function defaultHandler(handler: ProbeHandler | LifecycleHandler | undefined): void {
  if (!handler?.httpGet) return;
  handler.httpGet.path ||= "/";
  handler.httpGet.scheme ||= "HTTP";
}

function defaultVolume(volume: Volume): void {
  if (Object.keys(volume).every((key) => key === "name")) volume.emptyDir = {};
  if (volume.secret) volume.secret.defaultMode ??= defaultFileMode;
  if (volume.configMap) volume.configMap.defaultMode ??= defaultFileMode;
  if (volume.image) volume.image.pullPolicy ||= defaultPullPolicy(volume.image.reference ?? "");
  normalizeQuantityField(volume.emptyDir, "sizeLimit");
  if (volume.downwardAPI) {
    volume.downwardAPI.defaultMode ??= defaultFileMode;
    defaultDownwardFiles(volume.downwardAPI.items);
  }
  if (volume.projected) {
    volume.projected.defaultMode ??= defaultFileMode;
    for (const source of volume.projected.sources ?? []) defaultProjection(source);
  }
  if (volume.ephemeral?.volumeClaimTemplate?.spec) setPvcSpecDefaults(volume.ephemeral.volumeClaimTemplate.spec);
  setVolumeSourceDefaults(volume);
}

/** Also applies to PersistentVolumes. */
export function setVolumeSourceDefaults(source: Sources): void {
  if (source.hostPath) source.hostPath.type ??= "";
  if (source.iscsi) source.iscsi.iscsiInterface ||= "default";
  if (source.rbd) {
    source.rbd.pool ||= "rbd";
    source.rbd.user ||= "admin";
    source.rbd.keyring ||= "/etc/ceph/keyring";
  }
  if (source.azureDisk) {
    source.azureDisk.cachingMode ??= "ReadWrite";
    source.azureDisk.kind ??= "Shared";
    source.azureDisk.fsType ??= "ext4";
    source.azureDisk.readOnly ??= false;
  }
  if (source.scaleIO) {
    source.scaleIO.storageMode ||= "ThinProvisioned";
    source.scaleIO.fsType ||= "xfs";
  }
}

type Sources = Pick<VolumeSource | PersistentVolumeSource, "hostPath" | "iscsi" | "rbd" | "azureDisk" | "scaleIO">;

function defaultProjection(source: VolumeProjection): void {
  if (source.serviceAccountToken) source.serviceAccountToken.expirationSeconds ??= defaultTokenExpirationSeconds;
  defaultDownwardFiles(source.downwardAPI?.items);
}

function defaultDownwardFiles(files: readonly DownwardAPIVolumeFile[] | undefined): void {
  for (const file of files ?? []) {
    defaultFieldRef(file.fieldRef);
    defaultDivisor(file.resourceFieldRef);
  }
}

function defaultFieldRef(reference: { apiVersion?: string } | undefined): void {
  if (reference) reference.apiVersion ||= "v1";
}

/** The divisor is not a pointer in Go, so an unset one is written as 0, which means 1. */
function defaultDivisor(reference: { divisor?: string } | undefined): void {
  if (!reference) return;
  reference.divisor ??= "0";
  normalizeQuantityField(reference, "divisor");
}

function normalizeResources(resources: ResourceRequirements | undefined): void {
  normalizeResourceList(resources?.limits);
  normalizeResourceList(resources?.requests);
}

function requestsFromLimits(resources: ResourceRequirements | undefined): void {
  if (!resources?.limits) return;
  resources.requests = { ...resources.limits, ...resources.requests };
}

/** With host networking, the host port equals the container port. */
function hostPortsFromContainerPorts(container: Container): void {
  for (const port of container.ports ?? []) port.hostPort ||= port.containerPort;
}
