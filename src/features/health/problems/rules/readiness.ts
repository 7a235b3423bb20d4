/**
 * Diagnoses a pod that is not ready although none of its containers has failed. The status shows which step the pod is
 * stuck in, and only that step's Events can add detail.
 */
import { containerOptionsOf, findCondition, isSidecar } from "#api/index.ts";
import { eventLastSeen, type RuleContext } from "#api/problems/index.ts";
import type { ContainerStatus, Pod } from "#api/types/core.v1.ts";
import { type Cause, classify, probeHostCause, specOf, statusesOf } from "./cause.ts";
import { configErrors } from "./containers.ts";

export function unreadyCause(pod: Pod, context: RuleContext): Cause {
  const running = statusesOf(pod).find(({ state, ready }) => state?.running && !ready);
  if (running) return runningCause(pod, running, context);

  // After a reboot, the phase stays Running while the sandbox fails or a volume is missing.
  const { phase, conditions, containerStatuses = [] } = pod.status ?? {};
  const lacksSandbox = findCondition(conditions, "PodReadyToStartContainers")?.status === "False";
  if (phase !== "Running" || lacksSandbox || containerStatuses.some(({ state }) => state?.waiting)) {
    const recorded = statusesOf(pod).find(({ state }) => state?.waiting?.message)?.state?.waiting?.message;
    // The status of an exited container does not record every error that delays its restart.
    const reasons = phase === "Running" ? ["FailedMount"] : [];
    if (lacksSandbox) reasons.push("FailedCreatePodSandBox");
    const detail = recorded ?? context.warningOf(pod.metadata, reasons)?.message;
    return { code: "PodNotStarted", detail, ...classify(detail, configErrors) };
  }

  const exited = containerStatuses.find(({ state }) => state?.terminated?.exitCode);
  if (exited === undefined) return { code: "PodNotReady", detail: findCondition(conditions, "Ready")?.message };
  const detail = `container ${exited.name} exited with code ${exited.state?.terminated?.exitCode}`;
  return { code: "PodNotReady", detail, next: `logs ${pod.metadata.name} -c ${exited.name}` };
}

function runningCause(pod: Pod, status: ContainerStatus, context: RuleContext): Cause {
  const { name: container, started, state } = status;
  const spec = specOf(pod, status);
  if (pod.status?.initContainerStatuses?.includes(status) && !(spec && isSidecar(spec)))
    return {
      code: "InitContainerRunning",
      parameters: { container },
      next: `logs ${pod.metadata.name} -c ${container}`,
    };

  const field = started === false ? "startupProbe" : "readinessProbe";
  const probe = spec?.[field];
  const detail = probeOutputOf(pod, status, started === false ? "Startup" : "Readiness", context);
  if (started === false && spec?.lifecycle?.postStart && detail === undefined)
    return { code: "PodNotReady", detail: `the postStart hook of container ${container} has not finished` };

  const delaySeconds = probe?.initialDelaySeconds ?? 0;
  if (context.ageMs(state?.running?.startedAt) < delaySeconds * 1000)
    return { code: "PodNotReady", detail: `the ${field} of ${container} has initialDelaySeconds: ${delaySeconds}` };

  const isCommand = probe ? probe.exec : containerOptionsOf(pod, container)?.healthcheck?.fromImage;
  if (isCommand) return { code: "HealthCheckFailing", detail, parameters: { container } };
  if (!probe) return { code: "PodNotReady" };
  return {
    code: "ProbeFailing",
    detail,
    parameters: { container, probe: field },
    ...probeHostCause(pod, status, field),
  };
}

/** Ignores the Events of other containers, other probes and earlier runs. */
function probeOutputOf(pod: Pod, { name, state }: ContainerStatus, probe: string, context: RuleContext) {
  return context
    .warningsOf(pod.metadata)
    .filter(({ reason, message }) => reason === "Unhealthy" && message?.startsWith(probe))
    .filter(({ involvedObject }) => involvedObject?.fieldPath?.endsWith(`{${name}}`))
    .find((event) => context.ageMs(eventLastSeen(event)) <= context.ageMs(state?.running?.startedAt))?.message;
}
