/**
 * Translates pod and container specs into the runtime's sandbox and container configuration.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/kuberuntime
 * @see k8s.io/kubernetes/pkg/kubelet/qos
 */
import {
  aggregateRequests,
  containerOptionsOf,
  controllerOf,
  fenceTimeoutMsOf,
  isSidecar,
  quantityValue,
  zeroQuantity,
} from "#api/index.ts";
import { bandwidthAnnotations, parseBandwidth } from "#api/kubun/index.ts";
import type { AppArmorProfile, Container, Pod, SeccompProfile, SecurityContext } from "#api/types/core.v1.ts";
import type {
  ContainerConfig,
  ContainerSecurity,
  DnsConfig,
  ImageMount,
  ImageStatus,
  Mount,
  SandboxConfig,
} from "#node/runtime/index.ts";
import type { DeviceInjection } from "../devices/cdi.ts";
import { isCriticalPod } from "../eviction/ranking.ts";
import { stopAnnotationOf } from "../shutdown/stop-annotation.ts";
import { type ClusterDnsSettings, dnsConfigOf, dockerDnsOf, fqdnOf, hostnameOf } from "./dns.ts";
import { ContainerConfigError } from "./container-config-error.ts";
import type { EnvironmentVariable } from "./environment.ts";
import { VariableExpander } from "./expansion.ts";
import { appArmorProfileOf } from "../pod/apparmor.ts";
import { noAppArmorMessage } from "../pod/supported-fields.ts";
import { containerHashAnnotation } from "../pod/plan.ts";
import type { MachineInfo } from "../host.ts";
import { hugePageLimits } from "../node/huge-pages.ts";
import {
  containerHash,
  describePod,
  isStaticPod,
  qosClassOf,
  configSourceAnnotation,
  specOf,
  parseQuantityValue,
} from "../pod/pod-spec.ts";
import { restartRoundAnnotation } from "../pod/rounds.ts";
import {
  containerCgroupOf,
  containerAllocationOf,
  podCgroupOf,
  initialResourcesAnnotation,
  podAllocationOf,
} from "../resize/sizes.ts";

/** Labels by which a restarted kubelet finds a pod's containers. */
export const podLabels = (pod: Pod): Record<string, string> => ({
  "io.kubernetes.pod.name": pod.metadata.name,
  "io.kubernetes.pod.namespace": pod.metadata.namespace,
  "io.kubernetes.pod.uid": pod.metadata.uid,
});

export const podLogDirectory = (root: string, pod: Pod): string =>
  `${root}/${pod.metadata.namespace}_${pod.metadata.name}_${pod.metadata.uid}`;

export interface SandboxConfigInput {
  readonly pod: Pod;
  readonly attempt: number;
  readonly names: ClusterDnsSettings;
  readonly machineDns: DnsConfig;
  readonly logRoot: string;
  /** Process limit for the whole pod. */
  readonly pidsLimit: number;
}

export function sandboxConfigOf(input: SandboxConfigInput): SandboxConfig {
  const { pod, attempt, names, machineDns, logRoot, pidsLimit } = input;
  const spec = specOf(pod);
  const containers = [...spec.containers, ...(spec.initContainers ?? [])];
  const portMappings = containers.flatMap(({ ports = [] }) =>
    ports.flatMap(({ hostPort, containerPort, protocol, hostIP }) =>
      hostPort && !spec.hostNetwork && protocol !== "SCTP"
        ? [
            {
              protocol: protocol === "UDP" ? ("UDP" as const) : ("TCP" as const),
              containerPort,
              hostPort,
              hostIp: hostIP ?? "",
            },
          ]
        : [],
    ),
  );
  const sysctls = [
    ...containers.flatMap(({ name }) => Object.entries(containerOptionsOf(pod, name)?.sysctls ?? {})),
    ...(spec.securityContext?.sysctls ?? []).map(({ name, value }) => [name, value] as const),
  ];
  return {
    podNamespace: pod.metadata.namespace,
    podName: pod.metadata.name,
    podUid: pod.metadata.uid,
    attempt,
    hostname: kernelHostnameOf(pod, names),
    dns: dnsConfigOf(pod, names, machineDns),
    ...dockerDnsOf(pod, names),
    portMappings,
    ...bandwidthOf(pod),
    labels: { ...pod.metadata.labels, ...podLabels(pod) },
    annotations: {
      ...sizeAnnotations(pod, podAllocationOf(pod)),
      ...(isStaticPod(pod) ? { [configSourceAnnotation]: "file" } : {}),
    },
    hostNetwork: spec.hostNetwork ?? false,
    hostPid: spec.hostPID ?? false,
    hostIpc: spec.hostIPC ?? false,
    hostUsers: spec.hostUsers ?? true,
    shareProcessNamespace: spec.shareProcessNamespace ?? false,
    hasPrivilegedContainer: containers.some(({ securityContext }) => securityContext?.privileged === true),
    cgroupParent: cgroupParentOf(pod),
    resources: podCgroupOf(pod),
    pidsLimit,
    sysctls: Object.fromEntries(sysctls),
    isFenced: fenceTimeoutMsOf(pod) !== undefined,
    logDirectory: podLogDirectory(logRoot, pod),
  };
}

function bandwidthOf({ metadata: { annotations = {} } }: Pod): Pick<SandboxConfig, "bandwidth"> {
  const ingress = parseBandwidth(annotations[bandwidthAnnotations.ingress]);
  const egress = parseBandwidth(annotations[bandwidthAnnotations.egress]);
  return ingress === undefined && egress === undefined ? {} : { bandwidth: { ingress, egress } };
}

function runsToCompletion(pod: Pod, containerName: string): boolean {
  const initContainer = specOf(pod).initContainers?.find(({ name }) => name === containerName);
  return initContainer ? !isSidecar(initContainer) : controllerOf(pod)?.kind === "Job";
}

const kernelHostnameMax = 64;

function kernelHostnameOf(pod: Pod, names: ClusterDnsSettings): string {
  const fqdn = specOf(pod).setHostnameAsFQDN ? fqdnOf(pod, names) : undefined;
  if (fqdn === undefined || fqdn.length <= kernelHostnameMax) return fqdn ?? hostnameOf(pod);
  throw new Error(
    `failed to construct FQDN from pod hostname and cluster domain, FQDN ${fqdn} is too long ` +
      `(${kernelHostnameMax} characters is the max, ${fqdn.length} characters requested)`,
  );
}

/** BestEffort pods get no annotation, because they cannot be resized. */
const sizeAnnotations = (pod: Pod, size: unknown): Record<string, string> =>
  qosClassOf(pod) === "BestEffort" ? {} : { [initialResourcesAnnotation]: JSON.stringify(size) };

/** As upstream, Guaranteed pods have no QoS-level cgroup. */
function cgroupParentOf(pod: Pod): string {
  const qos = qosClassOf(pod);
  const parent = qos === "Guaranteed" ? "kubepods" : `kubepods/${qos.toLowerCase()}`;
  return `${parent}/pod${pod.metadata.uid}`;
}

export interface ContainerConfigInput {
  readonly pod: Pod;
  readonly container: Container;
  readonly attempt: number;
  /** See `pod/rounds.ts`. */
  readonly round: number;
  readonly image: ImageStatus;
  readonly env: readonly EnvironmentVariable[];
  readonly mounts: readonly Mount[];
  readonly imageMounts: readonly ImageMount[];
  readonly targetContainerId: string | undefined;
  /** What the container's devices need. Their mounts are already in `mounts`. */
  readonly injection: Omit<DeviceInjection, "mounts">;
  readonly machine: Pick<MachineInfo, "memoryBytes" | "hugePages" | "thermalThrottlePaths">;
  readonly seccomp: NodeSeccomp;
  readonly hasAppArmor?: boolean | undefined;
}

export interface NodeSeccomp {
  /** Whether containers without a profile get `RuntimeDefault`. */
  readonly isDefault: boolean;
  /** Directory of the `Localhost` profiles. */
  readonly directory: string;
}

export function containerConfigOf(input: ContainerConfigInput): ContainerConfig {
  const { pod, container, attempt, env, injection } = input;
  const size = containerAllocationOf(pod, container);
  const values = new Map(env.map(({ name, value }) => [name, value]));
  const expander = new VariableExpander();
  const expanded = (texts: readonly string[] | undefined) =>
    (texts ?? []).map((text) => expander.expand(text, (name) => values.get(name)));
  return {
    name: container.name,
    attempt,
    image: container.image!,
    command: expanded(container.command),
    args: expanded(container.args),
    workingDirectory: container.workingDir ?? "",
    env: [...env, ...injection.env],
    mounts: input.mounts,
    imageMounts: input.imageMounts,
    targetContainerId: input.targetContainerId,
    stopSignal: container.lifecycle?.stopSignal,
    devices: injection.devices,
    hooks: injection.hooks,
    ...(runsToCompletion(pod, container.name) && { runsToCompletion: true }),
    labels: { ...podLabels(pod), "io.kubernetes.container.name": container.name },
    annotations: {
      [containerHashAnnotation]: containerHash(container),
      "io.kubernetes.container.restartCount": String(attempt),
      ...(input.round > 0 ? { [restartRoundAnnotation]: String(input.round) } : {}),
      ...sizeAnnotations(pod, size),
      ...stopAnnotationOf(pod, container),
    },
    resources: {
      ...containerCgroupOf(size),
      oomScoreAdj: oomScoreAdj(input),
      pidsLimit: 0,
      hugePages: hugePageLimits(pod, container, input.machine.hugePages),
    },
    security: containerSecurity(pod, container, input),
    stdin: container.stdin ?? false,
    stdinOnce: container.stdinOnce ?? false,
    tty: container.tty ?? false,
    logPath: `${container.name}/${attempt}.log`,
  };
}

/**
 * The OOM killer picks BestEffort containers first and Guaranteed ones last. Among Burstable containers, a larger
 * memory request gives more protection.
 */
function oomScoreAdj({ pod, container, machine }: ContainerConfigInput): number {
  if (isCriticalPod(pod) && specOf(pod).priorityClassName === "system-node-critical") return -997;
  const qos = qosClassOf(pod);
  if (qos === "Guaranteed") return -997;
  if (qos === "BestEffort") return 1000;
  const adjust = 1000 - Math.floor((1000 * protectedBytes(pod, container)) / Math.max(1, machine.memoryBytes));
  return Math.min(999, Math.max(3, adjust));
}

/**
 * Returns the container's memory request, plus its share of the pod-level request that no container claims. A sidecar
 * gets at least the smallest app container's request, so that it is not killed first.
 */
function protectedBytes(pod: Pod, container: Container): number {
  const spec = specOf(pod);
  const requestOf = ({ resources }: Pick<Container, "resources">) => parseQuantityValue(resources?.requests?.memory);
  const isInit = spec.initContainers?.some(({ name }) => name === container.name);
  const least = isInit && isSidecar(container) ? Math.min(...spec.containers.map(requestOf)) : 0;
  const claimed = Number(quantityValue(aggregateRequests(spec).get("memory") ?? zeroQuantity));
  const count = spec.containers.length + (spec.initContainers?.length ?? 0);
  return Math.max(requestOf(container), least) + Math.floor(Math.max(0, requestOf(spec) - claimed) / count);
}

const defaultMaskedPaths = [
  "/proc/asound",
  "/proc/acpi",
  "/proc/interrupts",
  "/proc/kcore",
  "/proc/keys",
  "/proc/latency_stats",
  "/proc/timer_list",
  "/proc/timer_stats",
  "/proc/sched_debug",
  "/proc/scsi",
  "/sys/firmware",
  "/sys/devices/virtual/powercap",
];
const defaultReadonlyPaths = ["/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"];

function containerSecurity(
  pod: Pod,
  container: Container,
  { image, injection, seccomp, machine, hasAppArmor }: ContainerConfigInput,
): ContainerSecurity {
  const own: SecurityContext = container.securityContext ?? {};
  const ofPod = specOf(pod).securityContext ?? {};
  const privileged = own.privileged ?? false;
  const isUnmasked = privileged || own.procMount === "Unmasked";
  const runAsUser = own.runAsUser ?? ofPod.runAsUser;
  const runAsGroup = own.runAsGroup ?? ofPod.runAsGroup;
  if (own.runAsNonRoot ?? ofPod.runAsNonRoot) {
    verifyNonRoot(pod, container, runAsUser, { user: containerOptionsOf(pod, container.name)?.user ?? image.user });
  }
  const ofVolumes = ofPod.fsGroup === undefined ? [] : [ofPod.fsGroup];
  const groups = [...(ofPod.supplementalGroups ?? []), ...ofVolumes, ...injection.groups];
  return {
    privileged,
    allowPrivilegeEscalation: own.allowPrivilegeEscalation ?? true,
    readOnlyRootFilesystem: own.readOnlyRootFilesystem ?? false,
    ...(runAsUser === undefined ? {} : { runAsUser }),
    ...(runAsGroup === undefined ? {} : { runAsGroup }),
    supplementalGroups: [...new Set(groups)],
    ...(ofPod.supplementalGroupsPolicy === "Strict" ? { hasStrictGroups: true } : {}),
    addCapabilities: (own.capabilities?.add ?? []).map(bareCapability),
    dropCapabilities: (own.capabilities?.drop ?? []).map(bareCapability),
    seccomp: privileged ? "unconfined" : seccompOf(own.seccompProfile ?? ofPod.seccompProfile, seccomp),
    ...appArmorOf(appArmorProfileOf(pod, container), hasAppArmor),
    maskedPaths: isUnmasked ? [] : [...defaultMaskedPaths, ...(machine.thermalThrottlePaths ?? [])],
    readonlyPaths: isUnmasked ? [] : defaultReadonlyPaths,
  };
}

function appArmorOf(profile: AppArmorProfile | undefined, hasAppArmor = false): Pick<ContainerSecurity, "appArmor"> {
  if (profile?.type === "Unconfined") return { appArmor: "unconfined" };
  if (profile?.type !== "Localhost") return {};
  // Ephemeral containers bypass kubelet admission, so check again here.
  if (!hasAppArmor) throw new ContainerConfigError(noAppArmorMessage);
  return { appArmor: { profile: profile.localhostProfile! } };
}

/** API validation guarantees that `localhostProfile` stays inside the directory. */
function seccompOf(profile: SeccompProfile | undefined, node: NodeSeccomp): ContainerSecurity["seccomp"] {
  if (profile === undefined) return node.isDefault ? "runtimeDefault" : "unconfined";
  if (profile.type === "Localhost") return { path: `${node.directory}/${profile.localhostProfile}` };
  return profile.type === "RuntimeDefault" ? "runtimeDefault" : "unconfined";
}

const bareCapability = (name: string): string => name.toUpperCase().replace(/^CAP_/, "");

function verifyNonRoot(
  pod: Pod,
  container: Container,
  runAsUser: number | undefined,
  image: Pick<ImageStatus, "user">,
): void {
  const where = `(pod: ${JSON.stringify(describePod(pod))}, container: ${container.name})`;
  if (runAsUser === 0) throw new ContainerConfigError(`container's runAsUser breaks non-root policy ${where}`);
  if (runAsUser !== undefined) return;
  const user = image.user.split(":")[0];
  if (/^(0*|root)$/.test(user)) {
    throw new ContainerConfigError(`container has runAsNonRoot and image will run as root ${where}`);
  }
  // Runtimes truncate larger IDs to 32 bits.
  if (/^\d+$/.test(user) && Number(user) < 2 ** 31) return;
  throw new ContainerConfigError(
    `container has runAsNonRoot and image has non-numeric user (${user}), cannot verify user is non-root ${where}`,
  );
}
