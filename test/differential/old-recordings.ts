/** Allowances for recordings of Kubernetes 1.34. Recordings of any other version are compared in full. */
import { mapValues } from "#lib/base/index.ts";
import type { Trace } from "./trace.ts";

/** Later versions add the PVC condition, and clear the start time of a suspended Job. */
const changedFields = new Set(["status.conditions[Unused]", "status.startTime"]);

/** Later versions behave differently in these scenarios, from the first rollout on. */
const changedRollouts = /^statefulset-(on-delete|parallel-.*unready)$/;

/** Returns the part of a scenario's trace that can be compared with the text of its recording. */
export function comparablePart(trace: Trace, of: { readonly name: string; readonly recording: string }): Trace {
  if (!of.recording.startsWith("# Kubernetes v1.34.")) return trace;
  const end = changedRollouts.test(of.name)
    ? trace.findIndex(({ action }) => action.startsWith("set image"))
    : undefined;
  return trace.slice(0, end).map(({ action, state }) => ({
    action,
    state: mapValues(state, (fields) =>
      Object.fromEntries(Object.entries(fields).filter(([path]) => !changedFields.has(path))),
    ),
  }));
}
