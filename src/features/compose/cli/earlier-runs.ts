/** Docker keeps one log across a container's restarts. Here each run has its own, and `restart` replaces the pod. */
import { isReason } from "#api/index.ts";
import { logLimits, type LogRecord, readLogHistory } from "#features/monitoring/api/index.ts";
import { describeMissingLogs } from "#features/monitoring/cli/public.ts";
import { errorMessage } from "#lib/base/index.ts";
import { composeServiceOf, type ProjectHandle, type ProjectSnapshot, workloadsOf } from "../api/index.ts";

type EarlierRecord = Extract<LogRecord, { type: "line" | "exit" }> & { readonly service: string };

/**
 * Yields the lines and exits that `pods/log` does not return, and warns about missing logs.
 *
 * @param query the parameters of `pods/log`; `tailLines` counts the current runs' lines too
 */
export async function* readEarlierRuns(
  handle: ProjectHandle,
  snapshot: ProjectSnapshot,
  services: readonly string[],
  query: URLSearchParams,
): AsyncGenerator<EarlierRecord> {
  const { sinceSeconds, tailLines: tail } = Object.fromEntries(query);
  const sinceMs = sinceSeconds ? Math.max(0, snapshot.nowMs - 1000 * Number(sinceSeconds)) : undefined;
  const tailLines = Number(tail) <= logLimits.tailLinesMax ? Number(tail) : undefined;
  // As in Docker, the logs from before a `down` are not shown.
  const createdMs = Math.min(...snapshot.workloads.map(({ metadata }) => Date.parse(metadata.creationTimestamp!)));
  const serviceByObject = new Map(
    workloadsOf(snapshot, services).map((each) => [`${each.kind}/${each.metadata.name}`, composeServiceOf(each)!]),
  );
  if (serviceByObject.size === 0 || tailLines === 0) return;
  const all = [...serviceByObject.keys()];
  const warnings = new Set<string>();
  try {
    for (const objects of tailLines === undefined ? [all] : all.map((each) => [each])) {
      for await (const record of readLogHistory(
        handle.client,
        { namespace: handle.namespace, objects, sinceMs, tailLines },
        handle.signal,
      )) {
        if (
          record.type !== "unavailable" &&
          Date.parse(record.type === "gap" ? record.endTime : record.time) < createdMs
        )
          continue;
        if (record.type === "gap" || record.type === "unavailable") warnings.add(describeMissingLogs(record));
        else if (!isCurrent(snapshot, record))
          yield { ...record, service: serviceByObject.get(record.object) ?? record.pod };
      }
    }
  } catch (error) {
    // A simulated cluster has no log history.
    if (!handle.signal.aborted && !isReason(error, "NotFound"))
      warnings.add(`cannot read the logs of earlier runs: ${errorMessage(error)}`);
  }
  for (const warning of warnings) handle.warn(warning);
}

function isCurrent(
  { pods }: ProjectSnapshot,
  { pod, container, restartCount }: Omit<EarlierRecord, "service">,
): boolean {
  const status = pods.find(({ metadata }) => metadata.name === pod)?.status?.containerStatuses?.[0];
  return status?.name === container && restartCount >= (status.restartCount ?? 0);
}
