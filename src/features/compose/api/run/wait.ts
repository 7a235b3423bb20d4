/** Waits for a service, and explains why it failed. */
import type { Pod } from "#api/types/core.v1.ts";
import { errorMessage } from "#lib/base/index.ts";
import type { Workload } from "../convert/workload.ts";
import { ComposeError } from "../diagnostics.ts";
import { type ConditionResult, isUpToDate, revisionOf } from "./conditions.ts";
import { podContainerState, type ProjectHandle, type ProjectSnapshot, servicePodsOf } from "./observer.ts";
import { type ComposeOperation, workloadsOf } from "./workloads.ts";
import { serviceTemplateOf } from "../convert/pod-template.ts";

const logLinesMax = 20;

/**
 * Polls until `evaluate` has a result, and returns the snapshot that met the condition.
 *
 * @param applied the workload that the service must still have, so that someone else's pods are not taken for success
 * @throws ComposeError with the end of the failed container's log
 */
export async function waitForService(
  { handle, observer, nodePatienceMs = 0 }: ComposeOperation & { readonly nodePatienceMs?: number },
  service: string,
  evaluate: (snapshot: ProjectSnapshot) => ConditionResult,
  applied?: Workload,
): Promise<ProjectSnapshot> {
  let lostMs: number | undefined;
  const [result, snapshot] = await observer.until((now) => {
    const [live] = workloadsOf(now, [service]);
    const isReplaced =
      applied && live && revisionOf(serviceTemplateOf(live)) !== revisionOf(serviceTemplateOf(applied));
    if (isReplaced) throw new ComposeError(`${service}: it was rolled back or changed while it was being deployed`);
    const found = evaluate(now);
    const isLost = typeof found === "object" && found.isNodeLost;
    if (isLost && now.nowMs - (lostMs ??= now.nowMs) < nodePatienceMs) return undefined;
    return found && ([found, now] as const);
  });
  if (result === "met") return snapshot;

  const pods = workloadsOf(snapshot, [service]).flatMap((workload) =>
    servicePodsOf(snapshot, service).filter((pod) => isUpToDate(pod, workload)),
  );
  const failed = pods.findLast((pod) =>
    ["exited", "restarting", "unhealthy"].includes(podContainerState(snapshot, pod).type),
  );
  const log = failed ? await readLogTail(handle, failed) : [];
  const advice = handle.diagnose?.(pods, snapshot.nowMs) ?? [];
  throw new ComposeError(
    [`${service}: ${result.failure}`, ...log.map((line) => `  ${service} | ${line}`), ...advice].join("\n"),
  );
}

async function readLogTail({ client, namespace }: ProjectHandle, { metadata }: Pod): Promise<readonly string[]> {
  const path = `/api/v1/namespaces/${namespace}/pods/${metadata.name}/log?tailLines=${logLinesMax}&limitBytes=16384`;
  try {
    return (await (await client.raw(path)).text()).split("\n").filter(Boolean);
  } catch (error) {
    return [`(cannot read the log: ${errorMessage(error)})`];
  }
}
