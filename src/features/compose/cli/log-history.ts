/** Docker keeps one log across a container's restarts. Here each run has its own, and `restart` replaces the pod. */
import { isReason } from "#api/index.ts";
import { logLimits, type LogRecord, readLogHistory } from "#features/monitoring/api/index.ts";
import { describeMissingLogs } from "#features/monitoring/cli/public.ts";
import { errorMessage } from "#lib/base/index.ts";
import {
  composeServiceOf,
  type ProjectHandle,
  type ProjectSnapshot,
  servicePodsOf,
  workloadsOf,
} from "../api/index.ts";

type ServiceRecord = Extract<LogRecord, { type: "line" | "exit" }> & { readonly service: string };

/**
 * Yields the lines and exits of all runs up to now, and warns about missing logs.
 *
 * @param query the parameters of `pods/log`
 */
export async function* readProjectLogHistory(
  handle: ProjectHandle,
  snapshot: ProjectSnapshot,
  services: readonly string[],
  query: URLSearchParams,
): AsyncGenerator<ServiceRecord> {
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
  // Each replica has its own last lines.
  const tails = [...serviceByObject].flatMap(([object, service]) => {
    const pods = servicePodsOf(snapshot, service);
    return pods.length > 1 ? pods.map(({ metadata }) => [`Pod/${metadata.name}`]) : [[object]];
  });
  const currentPods = new Set(snapshot.pods.map(({ metadata }) => metadata.name));
  const warnings = new Set<string>();
  try {
    for (const objects of tailLines === undefined ? [all] : tails) {
      for await (const record of readLogHistory(
        handle.client,
        { namespace: handle.namespace, objects, sinceMs, tailLines },
        handle.signal,
      )) {
        if (record.type === "gap" && Date.parse(record.endTime) < createdMs) continue;
        if (record.type === "gap" || record.type === "unavailable") warnings.add(describeMissingLogs(record));
        else if (currentPods.has(record.pod) || Date.parse(record.time) >= createdMs)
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
