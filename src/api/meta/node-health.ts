/** A node reports each of its components that does not work in a condition of its Node. */
import { formatTime } from "./time.ts";
import type { NodeCondition } from "../types/core.v1.ts";

export const componentConditionPrefix = "component.kubun.dev/";

/** The condition of this component is also there while it is healthy. Other nodes know by it that they can try the probe. */
export const probeComponent = "pod network";

/** The problems of these components have codes of their own. */
export const diskComponent = "disk";
export const routesComponent = "routes";

/** This component reports what the kubelet, drivers, device plugins and log collectors cannot do on a node that still runs pods. */
export const nodeAgentsComponent = "node-agents";

export const componentConditionOf = (component: string): string =>
  componentConditionPrefix + component.replaceAll(" ", "-");

export interface ComponentHealth {
  readonly name: string;
  readonly problem?: string | undefined;
}

const messageLengthMax = 2_000;

/** Returns the conditions for a strategic merge patch of the status. The list is empty if the present ones are right. */
export function planComponentConditions(
  present: readonly NodeCondition[],
  components: readonly ComponentHealth[],
  nowMs: number,
): readonly (NodeCondition | { readonly type: string; readonly $patch: "delete" })[] {
  const now = formatTime(nowMs);
  const wanted = components
    .filter(({ name, problem }) => problem !== undefined || name === probeComponent)
    .map(({ name, problem }) => ({
      type: componentConditionOf(name),
      status: problem === undefined ? ("True" as const) : ("False" as const),
      reason: problem === undefined ? "Healthy" : "Unhealthy",
      message: problem?.slice(0, messageLengthMax) ?? "all probes pass",
    }));
  const changed = wanted.flatMap((condition) => {
    const before = present.find(({ type }) => type === condition.type);
    if (before?.status === condition.status && before.message === condition.message) return [];
    const lastTransitionTime = before?.status === condition.status ? before.lastTransitionTime : now;
    return [{ ...condition, lastHeartbeatTime: now, lastTransitionTime }];
  });
  const ended = present
    .filter(({ type }) => type.startsWith(componentConditionPrefix) && !wanted.some((each) => each.type === type))
    .map(({ type }) => ({ type, $patch: "delete" as const }));
  return [...changed, ...ended];
}
