/** Diagnoses containers that cannot start or have exited, from their statuses. */
import { abbreviateByteQuantity, containersOf } from "#api/index.ts";
import { killCauseOf, shutdownReason } from "#api/kubun/index.ts";
import { eventLastSeen, type RuleContext } from "#api/problems/index.ts";
import type { ContainerStateTerminated, ContainerStatus, Pod } from "#api/types/core.v1.ts";
import { isRegistryRateLimit, lookupTable } from "#lib/base/index.ts";
import {
  type Cause,
  classify,
  type MessagePatterns,
  probeHostCause,
  specOf,
  statusesOf,
  unreadySince,
} from "./cause.ts";

/**
 * How long a restarted container counts as crashing after its last exit. The kubelet resets its backoff after the same
 * period.
 */
const recentMs = 600_000;
/** The kubelet's maximum restart backoff. */
const backOffMsMax = 300_000;
/** A running container with fewer restarts is not considered to be in a crash loop. */
const loopRestarts = 3;

/** The kubelet's messages for environment variables and volumes. */
export const configErrors: MessagePatterns = [
  [/\bconfigmap "(?<configMap>[^"]+)" not found/, "ConfigMapMissing"],
  [/\bsecret "(?<secret>[^"]+)" not found/, "SecretMissing"],
  [/(couldn't find key|non-existent \w+ key:) (?<key>[\w.-]+)/, "ConfigKeyMissing"],
  [/has runAsNonRoot|breaks non-root policy/, "ContainerMayRunAsRoot"],
];

/** The messages of the embedded runtime and of runc. */
const startErrors: MessagePatterns = [
  [/exec: "(?<command>-[^"]*|[^"\s]*\s.*?)": /s, "CommandMalformed"],
  [/\bexec:? \S+: (stat \S+ )?permission denied/, "CommandNotExecutable"],
  [/exec format error/, "CommandFormatUnknown"],
  // Without quotes, the error is from execve, so the runtime has already found the file itself.
  [/\bexec [./]\S*: no such file/, "InterpreterMissing"],
  [/\bexec(: "| (?=[./]))(?<command>[^":]*)/, "ContainerNotStarted"],
  [/mount.*(not|is) a directory/i, "MountPathConflict"],
  [/set the ulimit (?<name>\w+)/, "UlimitTooHigh"],
];

export function containerCause(pod: Pod, context: RuleContext): Cause | undefined {
  for (const status of statusesOf(pod)) {
    const cause = waitingCause(pod, status) ?? restartCause(pod, status, context);
    if (cause) return cause;
  }
  return undefined;
}

/** Returns why a pod has failed, or undefined if only its log can tell. */
export function recordedFailureOf(pod: Pod): Cause | undefined {
  const { reason, message: detail } = pod.status ?? {};
  if (reason) return { code: "PodStoppedByKubelet", detail, parameters: { reason } };

  const exits = statusesOf(pod).map((each) => each.state?.terminated && exitCause(pod, each, each.state.terminated));
  return memoryUnitCause(pod, "limits") ?? exits.find((each) => each !== undefined);
}

const smallUnits = lookupTable<number>({ m: 0.001, k: 1000, Ki: 1024 });
const plausibleBytesMin = 1_000_000;

/** Detects amounts such as `128m`, which is 0.128 bytes. Runtimes fail on such a limit in many different ways. */
export function memoryUnitCause(pod: Pod, field: "limits" | "requests"): Cause | undefined {
  for (const { name: container, resources } of containersOf(pod.spec)) {
    const amount = String(resources?.[field]?.memory);
    const [, digits, unit = ""] = /^([1-9]\d*)(m|k|Ki)?$/.exec(amount) ?? [];
    if (digits === undefined || Number(digits) * (smallUnits[unit] ?? 1) >= plausibleBytesMin) continue;

    // The API server stores `2000m` as `2`.
    const suggestion = `${digits}${Number(digits) < 10 ? "Gi" : "Mi"}`;
    return {
      code: "MemoryUnitWrong",
      severity: field === "limits" ? "critical" : "warning",
      since: pod.metadata.creationTimestamp,
      part: container,
      parameters: { container, field, amount, suggestion },
    };
  }
  return undefined;
}

function waitingCause(pod: Pod, status: ContainerStatus): Cause | undefined {
  const { name: container = "", state } = status;
  if (!state?.waiting) return undefined;

  const { reason, message: detail } = state.waiting;
  const image = specOf(pod, status)?.image ?? status.image ?? "";
  const common = { since: unreadySince(pod), detail, part: container, parameters: { container } };
  const ofImage = { ...common, part: image, parameters: { image } };
  switch (reason) {
    case "ErrImagePull":
    case "ImagePullBackOff":
      return { ...ofImage, code: isRegistryRateLimit(detail) ? "ImagePullRateLimited" : "ImageNotPulled" };
    case "ErrImageNeverPull":
      return { ...ofImage, code: "ImageNotPresent" };
    case "InvalidImageName":
      return { ...ofImage, code: "ImageNameInvalid" };
    case "CreateContainerConfigError":
      return { ...common, code: "ContainerConfigInvalid", ...classify(detail, configErrors) };
    case "CreateContainerError":
    case "RunContainerError":
      return { ...common, ...startErrorCause(pod, status, detail) };
    case "PostStartHookError":
      return { ...common, code: "PostStartHookFailed" };
    default:
      return undefined;
  }
}

function startErrorCause(pod: Pod, status: ContainerStatus, message = ""): Cause {
  const path = missingHostPathOf(pod, message);
  if (path) return { code: "HostPathMissing", part: path, parameters: { path, node: pod.spec?.nodeName ?? "" } };
  if (/cannot allocate memory|OOM-killed/i.test(message)) return outOfMemoryCause(pod, status);

  const container = status.name;
  const { code = "ContainerNotCreated", parameters } = classify(message, startErrors) ?? {};
  const mount = specOf(pod, status)?.volumeMounts?.find(({ mountPath }) =>
    `${parameters?.command}/`.startsWith(mountPath.replace(/\/?$/, "/")),
  );
  if (code === "ContainerNotStarted" && mount)
    return { code: "CommandInVolume", parameters: { container, volume: mount.name } };

  const setsPath = specOf(pod, status)?.env?.some(({ name }) => name === "PATH");
  if (code === "ContainerNotStarted" && setsPath && message.includes("not found in $PATH"))
    return { code: "CommandNotInPath", parameters: { container } };
  return { code, parameters: { ...parameters, container } };
}

/** Detects a host path that disappeared under a running pod. The runtime reports this only in its error message. */
function missingHostPathOf({ spec }: Pod, message: string): string | undefined {
  const paths = (spec?.volumes ?? []).map(({ hostPath }) => hostPath?.path);
  // Accept only plain paths, because the path appears in a command that an administrator may paste into a shell.
  return paths.find((each) => each && /^[\w./-]+$/.test(each) && message.includes(`${each}: no such file`));
}

function outOfMemoryCause(pod: Pod, status: ContainerStatus): Cause {
  const { name: container, restartCount: restarts = 0 } = status;
  const limit = abbreviateByteQuantity(specOf(pod, status)?.resources?.limits?.memory ?? "-");
  return { code: "PodOutOfMemory", parameters: { container, limit, restarts } };
}

/** Returns undefined if the program exited by itself. */
function exitCause(pod: Pod, status: ContainerStatus, ended: ContainerStateTerminated): Cause | undefined {
  const { name: container, restartCount: restarts = 0 } = status;
  const common = { detail: ended.message, part: container };
  if (ended.reason === "OOMKilled") return { ...common, ...outOfMemoryCause(pod, status) };
  if (ended.reason === "StartError") return { ...common, ...startErrorCause(pod, status, ended.message) };

  const killCause = killCauseOf(ended);
  if (killCause === undefined) return undefined;
  if (killCause === "postStart hook") return { ...common, code: "PostStartHookFailed", parameters: { container } };
  return {
    ...common,
    code: "ContainerKilledByProbe",
    parameters: { container, probe: killCause, restarts },
    ...probeHostCause(pod, status, killCause),
  };
}

function restartCause(pod: Pod, status: ContainerStatus, context: RuleContext): Cause | undefined {
  const { name: container = "", state, lastState, restartCount: restarts = 0 } = status;
  const ended = state?.terminated ?? lastState?.terminated;
  if (ended === undefined || !isRecentFault(pod, status, ended, context)) return undefined;

  const faultAt = status.ready ? (ended.finishedAt ?? state?.running?.startedAt) : unreadySince(pod);
  const [since] = [faultAt, ...backOffsSince(pod, container, context)].sort(
    (a, b) => context.ageMs(b) - context.ageMs(a),
  );
  const isLooping = isBackingOff(status) || restarts >= (state?.running ? loopRestarts : 1);

  const recorded = exitCause(pod, status, ended);
  if (recorded) {
    const persists = isLooping || !state?.running || ended.reason === "OOMKilled" || mayRecur(status, ended, context);
    return persists ? { ...recorded, since } : undefined;
  }
  if (!isLooping) return undefined;

  const { exitCode = 0, message: detail } = ended;
  return {
    code: exitCode === 0 ? "PodExiting" : "PodCrashing",
    since,
    detail,
    part: container,
    parameters: { container, exitCode, restarts },
    next: `logs ${pod.metadata.name} -c ${container} --history`,
  };
}

function isRecentFault(pod: Pod, status: ContainerStatus, ended: ContainerStateTerminated, context: RuleContext) {
  const { running, terminated } = status.state ?? {};
  const { exitCode = 0, reason = "" } = ended;
  // Fencing stopped the container, which is reported as a node problem.
  if (reason === "Fenced") return false;
  if (isBackingOff(status)) return true;
  // The container stopped with its machine, or its record was lost with a disk. Both count as restarts.
  if (["Unknown", "ContainerStatusUnknown", shutdownReason].includes(reason)) return false;
  if (reason === "StartError" && running) return false;
  // Init containers and Job containers are expected to exit.
  if (terminated) return exitCode !== 0 || mustKeepRunning(pod, status);
  // The time of an exit is optional, but a container that runs again exited before it started.
  return context.ageMs(ended.finishedAt ?? running?.startedAt) < recentMs;
}

/** A wrong probe ends every run after the same short time, so a kill counts until the next run has clearly outlived it. */
function mayRecur({ state }: ContainerStatus, ended: ContainerStateTerminated, context: RuleContext): boolean {
  const ranMs = context.ageMs(ended.startedAt) - context.ageMs(ended.finishedAt);
  return ranMs < recentMs && context.ageMs(state?.running?.startedAt) < 2 * ranMs;
}

const isBackingOff = ({ state }: ContainerStatus): boolean => state?.waiting?.reason === "CrashLoopBackOff";

/** A pod can become ready after each restart, so only Events show when a crash loop began. */
function backOffsSince({ metadata }: Pod, container: string, context: RuleContext): readonly (string | undefined)[] {
  return context
    .warningsOf(metadata)
    .filter(
      ({ reason, involvedObject }) => reason === "BackOff" && involvedObject?.fieldPath?.endsWith(`{${container}}`),
    )
    .filter((event) => context.ageMs(eventLastSeen(event)) < backOffMsMax + recentMs)
    .map(({ firstTimestamp, eventTime }) => firstTimestamp ?? eventTime);
}

export function mustKeepRunning({ spec }: Pod, { name }: ContainerStatus): boolean {
  const isMain = spec?.containers?.some((each) => each.name === name) ?? false;
  return isMain && (spec?.restartPolicy ?? "Always") === "Always";
}
