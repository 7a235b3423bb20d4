/** Converts a service's process settings into a container and its options. */
import { type ContainerOptions, isNamespacedSysctl, type Manifest, ulimitNames } from "#api/index.ts";
import type { Container, Probe, ResourceRequirements, Secret, SecurityContext, Signal } from "#api/types/core.v1.ts";
import { parseComposeDuration } from "../load/short-forms.ts";
import { toDnsLabel } from "../names.ts";
import { omitEmptyFields, type ServiceContext } from "./context.ts";
import { gpuLimitsOf } from "./gpus.ts";
import { SecretValues } from "./secret-values.ts";

export interface ConvertedContainer {
  readonly container: Container;
  readonly options: ContainerOptions;
  /** Holds the environment variables, because Compose files often put passwords in them. */
  readonly secret: Manifest<Secret> | undefined;
}

/** For a service with `build` but no `image`, returns the name that Docker Compose would give the image. */
export const serviceImageOf = ({
  project,
  name,
  service,
}: Pick<ServiceContext, "project" | "name" | "service">): string =>
  service.image ?? `${project.name}-${name}`.toLowerCase();

export const durationSecondsOf = (duration: string | undefined): number | undefined =>
  duration === undefined ? undefined : Math.ceil(parseComposeDuration(duration) / 1000);

/**
 * `routedPort` is the port that an Ingress routes to. With `isBalanced`, the pod delays its shutdown so that proxies
 * can stop sending to it.
 */
export function convertContainer(
  context: ServiceContext,
  { routedPort, isBalanced }: { routedPort: number | undefined; isBalanced: boolean },
): ConvertedContainer {
  const { service, name } = context;
  const { entrypoint, command } = service;
  const entries = Object.entries(service.environment ?? {}).filter(
    (entry): entry is [string, string] => entry[1] !== null,
  );
  const isKey = ([key]: readonly [string, string]) => /^[\w-][\w.-]*$/.test(key);
  const values = new SecretValues(context, entries.filter(isKey));
  const env = entries
    .filter((each) => !isKey(each))
    .map(([key, value]) => ({ name: key, value: `$(${values.add(key, value)})` }));
  const process = { command: values.expanded(entrypoint), args: values.expanded(command) };
  const { readinessProbe, healthcheck } = healthOf(context, routedPort, values);
  const lifecycle = lifecycleOf(context, isBalanced, values);
  const secret = values.toSecret();
  const { securityContext, user } = securityOf(context);
  const container: Container = omitEmptyFields({
    name: toDnsLabel(name),
    image: serviceImageOf(context),
    imagePullPolicy: service.pull_policy === "never" ? "Never" : "IfNotPresent",
    ...process,
    workingDir: service.working_dir,
    envFrom: secret && [{ secretRef: { name: secret.metadata.name } }],
    env: env.sort((a, b) => (a.name < b.name ? -1 : 1)),
    resources: resourcesOf(context),
    readinessProbe,
    lifecycle,
    securityContext,
    stdin: service.stdin_open || undefined,
    tty: service.tty || undefined,
  });
  const pids = service.pids_limit ?? service.deploy?.resources?.limits?.pids ?? 0;
  const options: ContainerOptions = omitEmptyFields({
    user,
    groups: service.group_add?.filter((group) => !isNumericId(group)),
    // Any entrypoint, even an empty one, drops the image's command.
    without:
      entrypoint?.length === 0
        ? (["entrypoint", "cmd"] as const)
        : !entrypoint && command?.length === 0
          ? (["cmd"] as const)
          : undefined,
    ulimits: ulimitsOf(context),
    pidsLimit: pids > 0 ? pids : undefined,
    sysctls: sysctlsOf(context),
    healthcheck,
  });
  return { container, options, secret };
}

export const isNumericId = (text: string): boolean => /^\d+$/.test(text);

/** Does not know the image's `HEALTHCHECK`. */
export const hasHealthcheck = (context: ServiceContext): boolean =>
  healthOf(context, undefined).readinessProbe !== undefined;

/** A health check becomes a readiness probe, so a failing check withholds traffic but never restarts the container. */
function healthOf(
  { service }: ServiceContext,
  routedPort: number | undefined,
  values?: SecretValues,
): { readinessProbe?: Probe | undefined; healthcheck?: ContainerOptions["healthcheck"] } {
  const {
    test: [kind, ...words] = [],
    disable,
    interval,
    timeout,
    retries,
    start_period: startPeriod,
  } = service.healthcheck ?? {};
  const isOff = disable === true || kind === "NONE";
  const startPeriodSeconds = durationSecondsOf(startPeriod);
  if (!isOff && words.length > 0) {
    const readinessProbe = {
      exec: { command: values?.[kind === "CMD" ? "executed" : "script"](words) ?? words },
      periodSeconds: durationSecondsOf(interval) || 30,
      timeoutSeconds: durationSecondsOf(timeout) || 30,
      failureThreshold: retries || 3,
    };
    return { readinessProbe, healthcheck: { startPeriodSeconds: startPeriodSeconds ?? 0 } };
  }
  // An application may be slow to open its port, and Docker would not mark it unhealthy for that.
  const readinessProbe =
    routedPort === undefined ? undefined : { tcpSocket: { port: routedPort }, periodSeconds: 5, failureThreshold: 60 };
  const fromImage = omitEmptyFields({
    fromImage: true,
    startPeriodSeconds,
    intervalSeconds: durationSecondsOf(interval),
    timeoutSeconds: durationSecondsOf(timeout),
    retries,
  });
  return { readinessProbe, healthcheck: isOff ? readinessProbe && { fromImage: false } : fromImage };
}

/**
 * Sets explicit zero requests. Kubernetes would otherwise default the requests to the limits, whereas a Docker limit
 * reserves nothing.
 */
function resourcesOf(context: ServiceContext): ResourceRequirements {
  const { service } = context;
  const { limits = {}, reservations = {} } = service.deploy?.resources ?? {};
  const ofQuota = service.cpu_quota === undefined ? undefined : service.cpu_quota / (service.cpu_period || 100_000);
  const cpu = (cpus: number | undefined) => (cpus !== undefined && cpus > 0 ? `${Math.ceil(cpus * 1000)}m` : undefined);
  const memory = (bytes: string | undefined) => (Number(bytes) > 0 ? bytes : undefined);
  const most = omitEmptyFields({
    cpu: cpu(service.cpus ?? limits.cpus ?? ofQuota),
    memory: memory(service.mem_limit ?? limits.memory),
  });
  const least = omitEmptyFields({
    cpu: cpu(reservations.cpus) ?? (most.cpu && "0"),
    memory: memory(service.mem_reservation ?? reservations.memory) ?? (most.memory && "0"),
  });
  return omitEmptyFields({ limits: { ...most, ...gpuLimitsOf(context) }, requests: least }) as ResourceRequirements;
}

function lifecycleOf(
  { service, notes, at }: ServiceContext,
  isBalanced: boolean,
  values: SecretValues,
): Container["lifecycle"] {
  const hookOf = (key: "post_start" | "pre_stop") => {
    const [first, ...more] = service[key] ?? [];
    if (more.length > 0) notes.reject(at(key), "only one such hook is supported; combine the commands with sh -c");
    return first && { exec: { command: values.executed(first.command) } };
  };
  const signal = service.stop_signal?.toUpperCase();
  if (signal !== undefined && isNumericId(signal))
    notes.reject(at("stop_signal"), "use the signal name, such as SIGINT");
  // The API rejects a delay that is longer than the grace period.
  const delaysStop = isBalanced && durationSecondsOf(service.stop_grace_period) !== 0;
  return omitEmptyFields({
    postStart: hookOf("post_start"),
    preStop: hookOf("pre_stop") ?? (delaysStop ? { sleep: { seconds: 1 } } : undefined),
    stopSignal: signal?.replace(/^(SIG)?/, "SIG") as Signal | undefined,
  });
}

function securityOf({ service, notes, at }: ServiceContext): {
  securityContext: SecurityContext;
  user: string | undefined;
} {
  const [user = "", group] = service.user?.split(":") ?? [];
  const isNumeric = isNumericId(user) && (group === undefined || isNumericId(group));
  const capabilities = (names: readonly string[] | undefined) =>
    names?.map((each) => each.toUpperCase().replace(/^CAP_/, ""));
  const settings = (service.security_opt ?? []).map((each) => each.replace("=", ":"));
  for (const [index, setting] of settings.entries()) {
    const path = at("security_opt", index);
    if (/^(no-new-privileges(:true|:false)?|seccomp:unconfined|apparmor:.+|label:disable)$/.test(setting)) continue;
    if (/^(seccomp|apparmor):/.test(setting))
      notes.reject(path, "kubun cannot apply this profile, and will not run the container without it");
    else notes.warn(path, "has no effect, because kubun has no such setting");
  }
  const hasNoNewPrivileges = settings.some((each) => /^no-new-privileges(:true)?$/.test(each));
  if (hasNoNewPrivileges && service.privileged)
    notes.warn(at("security_opt"), "no-new-privileges has no effect in a privileged container");
  const securityContext = omitEmptyFields<SecurityContext>({
    privileged: service.privileged || undefined,
    allowPrivilegeEscalation: hasNoNewPrivileges && !service.privileged ? false : undefined,
    readOnlyRootFilesystem: service.read_only || undefined,
    capabilities: omitEmptyFields({ add: capabilities(service.cap_add), drop: capabilities(service.cap_drop) }),
    runAsUser: isNumeric ? Number(user) : undefined,
    runAsGroup: isNumeric && group !== undefined ? Number(group) : undefined,
    seccompProfile: { type: settings.includes("seccomp:unconfined") ? "Unconfined" : "RuntimeDefault" },
    appArmorProfile: appArmorProfileOf(settings),
  });
  // With unset variables, `${UID}:${GID}` leaves only the colon, which Docker treats as root.
  return { securityContext, user: isNumeric ? undefined : service.user || undefined };
}

function appArmorProfileOf(settings: readonly string[]): SecurityContext["appArmorProfile"] {
  const name = settings.findLast((each) => each.startsWith("apparmor:"))?.slice("apparmor:".length);
  if (name === undefined || name === "docker-default") return undefined;
  return name === "unconfined" ? { type: "Unconfined" } : { type: "Localhost", localhostProfile: name };
}

function ulimitsOf({ service, notes, at }: ServiceContext): ContainerOptions["ulimits"] {
  const entries = Object.entries(service.ulimits ?? {}).map(([name, value]) => {
    if (!ulimitNames.includes(name))
      notes.reject(at("ulimits", name), `Linux has no such limit; valid names are ${ulimitNames.join(", ")}`);
    return [name, typeof value === "number" ? { soft: value, hard: value } : { soft: value.soft, hard: value.hard }];
  });
  return Object.fromEntries(entries) as ContainerOptions["ulimits"];
}

function sysctlsOf({ service, notes, at }: ServiceContext): ContainerOptions["sysctls"] {
  for (const name of Object.keys(service.sysctls ?? {})) {
    const isOfNode =
      !isNamespacedSysctl(name) || (name.startsWith("net.") ? service.network_mode : service.ipc) === "host";
    if (isOfNode) notes.reject(at("sysctls", name), "this sysctl affects the whole host; set it on the nodes");
  }
  return service.sysctls;
}
