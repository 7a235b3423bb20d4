import { backendsOf, formatTime, keyOf } from "#api/index.ts";
import { agentCommandFor, type ProblemReport } from "#api/problems/index.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { historyOwnerOf } from "../api/query.ts";
import type { MonitoringState } from "./state.ts";

export function* routeErrorProblems(state: MonitoringState): Iterable<ProblemReport<"RouteErrorRateHigh">> {
  for (const { sinceMs, percent, ...object } of state.routeErrors ?? []) {
    const key = `${object.namespace}/${object.name}`;
    const ingress = object.kind === "Ingress" ? state.ingresses?.find((each) => keyOf(each) === key) : undefined;
    const workload = ingress && onlyWorkloadOf(ingress, state);
    yield {
      code: "RouteErrorRateHigh",
      object,
      severity: percent < 50 ? "warning" : "critical",
      since: formatTime(sinceMs),
      parameters: { site: ingress?.spec?.rules?.[0]?.host ?? `${object.kind} ${object.name}`, percent },
      command: agentCommandFor(
        object,
        workload ? `logs ${workload} --history --since ${formatTime(sinceMs)}` : "top routes",
      ),
    };
  }
}

/** Returns `kind/name` if one workload serves the whole Ingress. */
function onlyWorkloadOf(ingress: Ingress, { services = [], pods = [] }: MonitoringState): string | undefined {
  const { namespace } = ingress.metadata;
  const keys = new Set(Array.from(backendsOf(ingress), ({ name }) => `${namespace}/${name}`));
  const selectors = services
    .filter((each) => keys.has(keyOf(each)))
    .flatMap(({ spec }) => (spec?.selector ? [spec.selector] : []));
  const backends = pods.filter(
    ({ metadata }) =>
      metadata.namespace === namespace &&
      selectors.some((selector) => Object.entries(selector).every(([key, value]) => metadata.labels?.[key] === value)),
  );
  const [first, second] = new Set(backends.map((pod) => historyOwnerOf(pod).toLowerCase()));
  return second === undefined ? first : undefined;
}
