/**
 * The checks of the Pod Security Standards, with upstream's messages. Pure.
 *
 * @see k8s.io/pod-security-admission/policy
 */
import { allContainersOf, containerOptionsOf } from "#api/index.ts";
import type { Container, PodSpec } from "#api/types/core.v1.ts";
import type { ObjectMeta } from "#api/types/meta.v1.ts";

export interface PodSecurityViolation {
  readonly reason: string;
  readonly detail: string;
}

export interface PodSecuritySubject {
  readonly metadata: Pick<ObjectMeta, "annotations">;
  readonly spec: PodSpec;
}

/** A pod and the minor version of the standards to check it against. `latest` is Infinity. */
type Subject = PodSecuritySubject & { readonly minor: number };

export interface PodSecurityCheck {
  readonly id: string;
  readonly level: "baseline" | "restricted";
  /** The ID of a weaker check that this check replaces. */
  readonly overrides?: string;
  /** The minor version that introduced the check. Defaults to 0. */
  readonly since?: number;
  find(pod: Subject): PodSecurityViolation | undefined;
}

/** Sorted by ID, which determines the order of violations in messages. */
export const podSecurityChecks: readonly PodSecurityCheck[] = [
  { id: "allowPrivilegeEscalation", level: "restricted", since: 8, find: findPrivilegeEscalation },
  { id: "appArmorProfile", level: "baseline", find: findAppArmor },
  { id: "capabilities_baseline", level: "baseline", find: findAddedCapabilities },
  {
    id: "capabilities_restricted",
    level: "restricted",
    since: 22,
    overrides: "capabilities_baseline",
    find: findUnrestrictedCapabilities,
  },
  { id: "containerOptions", level: "baseline", find: findContainerOptions },
  { id: "hostNamespaces", level: "baseline", find: findHostNamespaces },
  { id: "hostPathVolumes", level: "baseline", find: findHostPaths },
  { id: "hostPorts", level: "baseline", find: findHostPorts },
  { id: "hostProbesAndHostLifecycle", level: "baseline", since: 34, find: findProbeHosts },
  { id: "privileged", level: "baseline", find: findPrivileged },
  { id: "procMount", level: "baseline", find: findProcMountOfHostUsers },
  { id: "procMount_restricted", level: "restricted", since: 35, overrides: "procMount", find: findProcMount },
  { id: "restrictedVolumes", level: "restricted", overrides: "hostPathVolumes", find: findVolumeTypes },
  { id: "runAsNonRoot", level: "restricted", find: findRoot },
  { id: "runAsUser", level: "restricted", since: 23, find: findUserZero },
  { id: "seLinuxOptions", level: "baseline", find: findSeLinux },
  { id: "seccompProfile_baseline", level: "baseline", find: findUnconfinedSeccomp },
  {
    id: "seccompProfile_restricted",
    level: "restricted",
    since: 19,
    overrides: "seccompProfile_baseline",
    find: findNoSeccomp,
  },
  { id: "sysctls", level: "baseline", find: findSysctls },
  { id: "windowsHostProcess", level: "baseline", find: findHostProcess },
];

const quote = (names: Iterable<string>): string => [...names].map((name) => JSON.stringify(name)).join(", ");
const named = (names: readonly string[]): string => `${plural("container", names.length)} ${quote(names)}`;
const plural = (word: string, count: number): string => (count === 1 ? word : `${word}s`);
const sorted = (values: Iterable<string>): string[] => [...new Set(values)].sort();
const isWindows = ({ spec, minor }: Subject): boolean => minor >= 25 && spec.os?.name === "windows";
const hasOwnUsers = ({ spec, minor }: Subject): boolean => minor >= 35 && spec.hostUsers === false;

const containers = ({ spec }: PodSecuritySubject) => allContainersOf(spec);

/** Returns the names of the containers that satisfy `isSo`. */
function names(pod: PodSecuritySubject, isSo: (container: Container) => boolean): string[] {
  return containers(pod).flatMap((container) => (isSo(container) ? [container.name ?? ""] : []));
}

/** Returns the subject of a violation message: the pod, its containers, or both. */
function setters(onPod: boolean, inContainers: readonly string[]): string[] {
  return [...(onPod ? ["pod"] : []), ...(inContainers.length > 0 ? [named(inContainers)] : [])];
}

function findPrivilegeEscalation(pod: Subject): PodSecurityViolation | undefined {
  if (isWindows(pod)) return undefined;
  const bad = names(pod, ({ securityContext }) => securityContext?.allowPrivilegeEscalation !== false);
  if (bad.length === 0) return undefined;
  const detail = `${named(bad)} must set securityContext.allowPrivilegeEscalation=false`;
  return { reason: "allowPrivilegeEscalation != false", detail };
}

const appArmorPrefix = "container.apparmor.security.beta.kubernetes.io/";

function findAppArmor(pod: Subject): PodSecurityViolation | undefined {
  const isBad = (type: string | undefined) => type !== undefined && type !== "RuntimeDefault" && type !== "Localhost";
  const onPod = pod.spec.securityContext?.appArmorProfile?.type;
  const inContainers = names(pod, ({ securityContext }) => isBad(securityContext?.appArmorProfile?.type));
  const types = containers(pod).flatMap(({ securityContext }) => securityContext?.appArmorProfile?.type ?? []);
  const details: string[] = [];
  const who = setters(isBad(onPod), inContainers);
  if (who.length > 0) {
    const values = sorted([...(onPod ? [onPod] : []), ...types].filter(isBad));
    details.push(`${who.join(" and ")} must not set AppArmor profile type to ${quote(values)}`);
  }
  const annotations = Object.entries(pod.metadata.annotations ?? {})
    .filter(([key, value]) => key.startsWith(appArmorPrefix) && !isAppArmorAllowed(value))
    .map(([key, value]) => `${key}=${JSON.stringify(value)}`)
    .sort();
  if (annotations.length > 0) details.push(`${plural("annotation", annotations.length)} ${annotations.join(", ")}`);
  if (details.length === 0) return undefined;
  const count = who.length + annotations.length;
  return { reason: `forbidden AppArmor ${plural("profile", count)}`, detail: details.join(" and ") };
}

const isAppArmorAllowed = (profile: string): boolean =>
  profile === "" || profile === "runtime/default" || profile.startsWith("localhost/");

const baselineCapabilities: ReadonlySet<string> = new Set(
  "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE SETFCAP SETGID SETPCAP SETUID SYS_CHROOT".split(
    " ",
  ),
);

function findAddedCapabilities(pod: Subject): PodSecurityViolation | undefined {
  return forbiddenCapabilities(pod, "non-default capabilities", (name) => baselineCapabilities.has(name));
}

function forbiddenCapabilities(pod: PodSecuritySubject, reason: string, isAllowed: (name: string) => boolean) {
  const added = (container: Container) =>
    (container.securityContext?.capabilities?.add ?? []).filter((name) => !isAllowed(name));
  const bad = names(pod, (container) => added(container).length > 0);
  if (bad.length === 0) return undefined;
  const list = quote(sorted(containers(pod).flatMap(added)));
  return { reason, detail: `${named(bad)} must not include ${list} in securityContext.capabilities.add` };
}

function findUnrestrictedCapabilities(pod: Subject): PodSecurityViolation | undefined {
  if (isWindows(pod)) return undefined;
  const reason = "unrestricted capabilities";
  const keeping = names(pod, ({ securityContext }) => !(securityContext?.capabilities?.drop ?? []).includes("ALL"));
  const details = keeping.length === 0 ? [] : [`${named(keeping)} must set securityContext.capabilities.drop=["ALL"]`];
  const added = forbiddenCapabilities(pod, reason, (name) => name === "NET_BIND_SERVICE");
  if (added) details.push(added.detail);
  return details.length === 0 ? undefined : { reason, detail: details.join("; ") };
}

/** Raising these limits does not let a process use host resources beyond its cgroup. */
const harmlessUlimits: ReadonlySet<string> = new Set("as core cpu data fsize locks nofile nproc rss stack".split(" "));

/** A kubun-specific check. Devices need `hostPath` volumes, which another check forbids. */
function findContainerOptions(pod: Subject): PodSecurityViolation | undefined {
  const settingsOf = ({ name }: Container): readonly string[] => {
    const { ulimits = {}, sysctls = {} } = containerOptionsOf(pod, name) ?? {};
    return [
      ...Object.keys(ulimits).filter((each) => !harmlessUlimits.has(each)),
      ...Object.keys(sysctls).filter((each) => !isSafeSysctl(each, pod)),
    ];
  };
  const bad = names(pod, (container) => settingsOf(container).length > 0);
  if (bad.length === 0) return undefined;
  const detail = `${named(bad)} must not set ${quote(sorted(containers(pod).flatMap(settingsOf)))}`;
  return { reason: "forbidden ulimits or sysctls", detail };
}

function findHostNamespaces({ spec }: Subject): PodSecurityViolation | undefined {
  const used = (["hostNetwork", "hostPID", "hostIPC"] as const).filter((field) => spec[field]);
  if (used.length === 0) return undefined;
  return { reason: "host namespaces", detail: used.map((field) => `${field}=true`).join(", ") };
}

function findHostPaths({ spec }: Subject): PodSecurityViolation | undefined {
  const bad = (spec.volumes ?? []).flatMap(({ name, hostPath }) => (hostPath ? [name] : []));
  if (bad.length === 0) return undefined;
  return { reason: "hostPath volumes", detail: `${plural("volume", bad.length)} ${quote(bad)}` };
}

function findHostPorts(pod: Subject): PodSecurityViolation | undefined {
  const portsOf = ({ ports }: Container) =>
    (ports ?? []).flatMap(({ hostPort }) => (hostPort ? [String(hostPort)] : []));
  const bad = names(pod, (container) => portsOf(container).length > 0);
  if (bad.length === 0) return undefined;
  const ports = sorted(containers(pod).flatMap(portsOf));
  const verb = bad.length === 1 ? "uses" : "use";
  return {
    reason: "hostPort",
    detail: `${named(bad)} ${verb} ${plural("hostPort", ports.length)} ${ports.join(", ")}`,
  };
}

function findProbeHosts(pod: Subject): PodSecurityViolation | undefined {
  const hostsOf = (container: Container): string[] => {
    const { livenessProbe, readinessProbe, startupProbe, lifecycle } = container;
    const handlers = [livenessProbe, readinessProbe, startupProbe, lifecycle?.postStart, lifecycle?.preStop];
    // The kubelet connects from the node, so 127.0.0.1 is the node too.
    return handlers.flatMap((each) => [each?.httpGet?.host, each?.tcpSocket?.host].flatMap((host) => host || []));
  };
  const bad = names(pod, (container) => hostsOf(container).length > 0);
  if (bad.length === 0) return undefined;
  const hosts = quote(sorted(containers(pod).flatMap(hostsOf)));
  const verb = bad.length === 1 ? "uses" : "use";
  return { reason: "probe or lifecycle host", detail: `${named(bad)} ${verb} probe or lifecycle hosts ${hosts}` };
}

function findPrivileged(pod: Subject): PodSecurityViolation | undefined {
  const bad = names(pod, ({ securityContext }) => securityContext?.privileged === true);
  if (bad.length === 0) return undefined;
  return { reason: "privileged", detail: `${named(bad)} must not set securityContext.privileged=true` };
}

/** The masked parts of /proc are of little use to a pod in its own user namespace. */
function findProcMountOfHostUsers(pod: Subject): PodSecurityViolation | undefined {
  return hasOwnUsers(pod) ? undefined : findProcMount(pod);
}

function findProcMount(pod: Subject): PodSecurityViolation | undefined {
  const mountOf = ({ securityContext }: Container) => securityContext?.procMount ?? "Default";
  const bad = names(pod, (container) => mountOf(container) !== "Default");
  if (bad.length === 0) return undefined;
  const values = quote(
    sorted(
      containers(pod)
        .map(mountOf)
        .filter((mount) => mount !== "Default"),
    ),
  );
  return { reason: "procMount", detail: `${named(bad)} must not set securityContext.procMount to ${values}` };
}

const freeVolumes: ReadonlySet<string> = new Set(
  "configMap csi downwardAPI emptyDir ephemeral image persistentVolumeClaim projected secret".split(" "),
);

function findVolumeTypes({ spec }: Subject): PodSecurityViolation | undefined {
  const typesOf = (volume: object) => Object.keys(volume).filter((key) => key !== "name" && !freeVolumes.has(key));
  const bad = (spec.volumes ?? []).filter((volume) => typesOf(volume).length > 0);
  if (bad.length === 0) return undefined;
  const types = sorted(bad.flatMap(typesOf));
  const who = `${plural("volume", bad.length)} ${quote(bad.map(({ name }) => name))}`;
  const what = `restricted volume ${plural("type", types.length)} ${quote(types)}`;
  return { reason: "restricted volume types", detail: `${who} ${bad.length === 1 ? "uses" : "use"} ${what}` };
}

function findRoot(pod: Subject): PodSecurityViolation | undefined {
  if (hasOwnUsers(pod)) return undefined;
  const reason = "runAsNonRoot != true";
  const onPod = pod.spec.securityContext?.runAsNonRoot;
  const explicit = names(pod, ({ securityContext }) => securityContext?.runAsNonRoot === false);
  const who = setters(onPod === false, explicit);
  if (who.length > 0) {
    return { reason, detail: `${who.join(" and ")} must not set securityContext.runAsNonRoot=false` };
  }
  if (onPod === true) return undefined;
  const silent = names(pod, ({ securityContext }) => securityContext?.runAsNonRoot === undefined);
  if (silent.length === 0) return undefined;
  return { reason, detail: `pod or ${named(silent)} must set securityContext.runAsNonRoot=true` };
}

function findUserZero(pod: Subject): PodSecurityViolation | undefined {
  if (hasOwnUsers(pod)) return undefined;
  const inContainers = names(pod, ({ securityContext }) => securityContext?.runAsUser === 0);
  const who = setters(pod.spec.securityContext?.runAsUser === 0, inContainers);
  return who.length === 0
    ? undefined
    : { reason: "runAsUser=0", detail: `${who.join(" and ")} must not set runAsUser=0` };
}

function findSeLinux(pod: Subject): PodSecurityViolation | undefined {
  type Options = NonNullable<NonNullable<Container["securityContext"]>["seLinuxOptions"]>;
  const seLinuxTypes = new Set(["", "container_t", "container_init_t", "container_kvm_t"]);
  if (pod.minor >= 31) seLinuxTypes.add("container_engine_t");
  const isBad = (options: Options | undefined) =>
    options !== undefined && (!seLinuxTypes.has(options.type ?? "") || Boolean(options.user) || Boolean(options.role));
  const onPod = pod.spec.securityContext?.seLinuxOptions;
  const inContainers = names(pod, ({ securityContext }) => isBad(securityContext?.seLinuxOptions));
  const who = setters(isBad(onPod), inContainers);
  if (who.length === 0) return undefined;
  const all = [onPod, ...containers(pod).map(({ securityContext }) => securityContext?.seLinuxOptions)];
  const types = sorted(all.flatMap((options) => options?.type ?? []).filter((type) => !seLinuxTypes.has(type)));
  const data = [
    ...(types.length > 0 ? [`${plural("type", types.length)} ${quote(types)}`] : []),
    ...(all.some((options) => options?.user) ? ["user may not be set"] : []),
    ...(all.some((options) => options?.role) ? ["role may not be set"] : []),
  ];
  const detail = `${who.join(" and ")} set forbidden securityContext.seLinuxOptions: ${data.join("; ")}`;
  return { reason: "seLinuxOptions", detail };
}

const isConfined = (type: string | undefined): boolean => type === "RuntimeDefault" || type === "Localhost";

function findUnconfinedSeccomp(pod: Subject): PodSecurityViolation | undefined {
  const isBad = (type: string | undefined) => type !== undefined && !isConfined(type);
  const onPod = pod.spec.securityContext?.seccompProfile?.type;
  const inContainers = names(pod, ({ securityContext }) => isBad(securityContext?.seccompProfile?.type));
  const who = setters(isBad(onPod), inContainers);
  if (who.length === 0) return pod.minor < 19 ? findSeccompAnnotations(pod) : undefined;
  const types = [onPod, ...containers(pod).map(({ securityContext }) => securityContext?.seccompProfile?.type)];
  const values = quote(sorted(types.filter(isBad) as string[]));
  const detail = `${who.join(" and ")} must not set securityContext.seccompProfile.type to ${values}`;
  return { reason: "seccompProfile", detail };
}

/**
 * For versions before 1.19, upstream checks only these annotations. kubun also checks the field in every version,
 * because only the field has an effect today.
 */
function findSeccompAnnotations(pod: Subject): PodSecurityViolation | undefined {
  const domain = "seccomp.security.alpha.kubernetes.io";
  const keys = [`${domain}/pod`, ...containers(pod).map(({ name }) => `container.${domain}/${name}`)];
  const bad = Object.entries(pod.metadata.annotations ?? {})
    .filter(([key, value]) => keys.includes(key) && !/^((runtime|docker)\/default$|localhost\/)/.test(value))
    .map(([key, value]) => `${key}=${JSON.stringify(value)}`);
  if (bad.length === 0) return undefined;
  return {
    reason: "seccompProfile",
    detail: `forbidden ${plural("annotation", bad.length)} ${sorted(bad).join(", ")}`,
  };
}

function findNoSeccomp(pod: Subject): PodSecurityViolation | undefined {
  if (isWindows(pod)) return undefined;
  const explicit = findUnconfinedSeccomp(pod);
  if (explicit || isConfined(pod.spec.securityContext?.seccompProfile?.type)) return explicit;
  const silent = names(pod, ({ securityContext }) => securityContext?.seccompProfile === undefined);
  if (silent.length === 0) return undefined;
  const detail = `pod or ${named(silent)} must set securityContext.seccompProfile.type to "RuntimeDefault" or "Localhost"`;
  return { reason: "seccompProfile", detail };
}

/** Maps each sysctl to the minor version from which it is allowed. */
const safeSysctls: ReadonlyMap<string, number> = new Map([
  ["kernel.shm_rmid_forced", 0],
  ...Object.entries({
    ip_local_port_range: 0,
    ip_unprivileged_port_start: 0,
    ping_group_range: 0,
    tcp_syncookies: 0,
    ip_local_reserved_ports: 27,
    tcp_fin_timeout: 29,
    tcp_keepalive_intvl: 29,
    tcp_keepalive_probes: 29,
    tcp_keepalive_time: 29,
    tcp_rmem: 32,
    tcp_wmem: 32,
    tcp_notsent_lowat: 37,
    tcp_slow_start_after_idle: 37,
  }).map(([name, since]) => [`net.ipv4.${name}`, since] as const),
]);

const isSafeSysctl = (name: string, { minor }: Subject): boolean =>
  safeSysctls.has(name) && safeSysctls.get(name)! <= minor;

function findSysctls(pod: Subject): PodSecurityViolation | undefined {
  const bad = (pod.spec.securityContext?.sysctls ?? []).flatMap(({ name }) => (isSafeSysctl(name, pod) ? [] : [name]));
  return bad.length === 0 ? undefined : { reason: "forbidden sysctls", detail: bad.join(", ") };
}

function findHostProcess(pod: Subject): PodSecurityViolation | undefined {
  const inContainers = names(pod, ({ securityContext }) => securityContext?.windowsOptions?.hostProcess === true);
  const who = setters(pod.spec.securityContext?.windowsOptions?.hostProcess === true, inContainers);
  if (who.length === 0) return undefined;
  const detail = `${who.join(" and ")} must not set securityContext.windowsOptions.hostProcess=true`;
  return { reason: "hostProcess", detail };
}
