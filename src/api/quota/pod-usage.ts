/** What a pod uses of a ResourceQuota, and which requests and limits a quota requires. */
import type { Draft } from "#api/meta/object.ts";
import { isDeviceResource } from "../kinds/core/v1/pod/device-resources.ts";
import { aggregateResources, hasPodLevelResources, type ResourceList } from "../kinds/core/v1/pod/resources.ts";
import { parseQuantity, type Quantity } from "../meta/quantity.ts";
import { parseTime } from "../meta/time.ts";
import type { Container, ContainerStatus, Pod, PodSpec } from "../types/core.v1.ts";
import {
  addAmounts,
  type ResourceAmounts,
  maxAmounts,
  maskAmounts,
  parseAmounts,
  withoutZeroAmounts,
} from "./amounts.ts";

const one = parseQuantity(1);
const compute = ["cpu", "memory", "ephemeral-storage"];

/** Finished pods, and pods that should have terminated by now, count only as `count/pods`. */
export function podUsage(pod: Draft<Pod>, nowMs: number): ResourceAmounts {
  const usage = new Map([["count/pods", one]]);
  if (hasEnded(pod, nowMs)) return usage;
  usage.set("pods", one);
  return addAmounts(usage, named(heldAmounts(pod, "requests"), heldAmounts(pod, "limits")));
}

type AmountKind = "requests" | "limits";

/**
 * During a resize, a pod holds the largest of its desired, allocated and actual totals. Comparing totals makes it free
 * to move resources between containers.
 */
function heldAmounts({ spec, status }: Draft<Pod>, kind: AmountKind): ResourceAmounts {
  if (spec === undefined) return new Map();
  const isInfeasible = status?.conditions?.some(
    ({ type, reason }) => type === "PodResizePending" && reason === "Infeasible",
  );
  const statuses = new Map(
    [...(status?.containerStatuses ?? []), ...(status?.initContainerStatuses ?? [])].map((each) => [each.name, each]),
  );
  const total = (reported: (of?: ContainerStatus) => ResourceList | undefined) =>
    aggregateResources(
      spec,
      ({ name, resources }) => reported(statuses.get(name)) ?? (isInfeasible ? undefined : resources?.[kind]),
    );
  const desired = () => undefined;
  const allocated = (of?: ContainerStatus) => (kind === "requests" ? of?.allocatedResources : undefined);
  const actual = (of?: ContainerStatus) => of?.resources?.[kind] ?? allocated(of);
  return withPodLevel(spec, kind, maxAmounts([desired, allocated, actual].map(total)));
}

function hasEnded({ metadata, status }: Draft<Pod>, nowMs: number): boolean {
  if (status?.phase === "Failed" || status?.phase === "Succeeded") return true;
  const { deletionTimestamp, deletionGracePeriodSeconds } = metadata;
  if (deletionTimestamp === undefined || deletionGracePeriodSeconds === undefined) return false;
  return nowMs > (parseTime(deletionTimestamp) ?? nowMs) + Number(deletionGracePeriodSeconds) * 1000;
}

/** Returns the pod-level resources or the sum over containers, plus the RuntimeClass overhead. */
export function podResourceAmounts({ spec }: Draft<Pod>, kind: AmountKind): ResourceAmounts {
  if (spec === undefined) return new Map();
  return withPodLevel(
    spec,
    kind,
    aggregateResources(spec, (container) => container.resources?.[kind]),
  );
}

function withPodLevel(spec: PodSpec, kind: AmountKind, ofContainers: ResourceAmounts): ResourceAmounts {
  const own = new Map([...ofContainers, ...parseAmounts(spec.resources?.[kind])]);
  const overhead = parseAmounts(spec.overhead);
  // The overhead raises only the limits that the pod has.
  return addAmounts(own, kind === "requests" ? overhead : maskAmounts(overhead, withoutZeroAmounts(own)));
}

/** Converts to quota resource names: `cpu` and `requests.cpu` for requests, `limits.cpu` for limits. */
function named(requests: ResourceAmounts, limits: ResourceAmounts): ResourceAmounts {
  const usage = new Map<string, Quantity>();
  for (const [name, quantity] of requests) {
    if (compute.includes(name) || name.startsWith("hugepages-")) usage.set(name, quantity);
    if (compute.includes(name) || name.startsWith("hugepages-") || isDeviceResource(name)) {
      usage.set(`requests.${name}`, quantity);
    }
  }
  for (const [name, quantity] of limits) if (compute.includes(name)) usage.set(`limits.${name}`, quantity);
  return usage;
}

/** If a quota limits one of these, each container must specify it, unless the pod has pod-level resources. */
const requiredAmounts: ReadonlySet<string> = new Set([
  "cpu",
  "memory",
  "requests.cpu",
  "requests.memory",
  "limits.cpu",
  "limits.memory",
]);

/** Returns the error for containers that do not specify required amounts, or undefined if there are none. */
export function missingPodQuotaResources({ spec }: Draft<Pod>, limited: Iterable<string>): string | undefined {
  if (spec !== undefined && hasPodLevelResources(spec)) return undefined;
  const wanted = [...limited].filter((name) => requiredAmounts.has(name)).sort();
  const containers = [...(spec?.containers ?? []), ...(spec?.initContainers ?? [])];
  const texts = wanted.flatMap((name) => {
    const silent = containers.filter((container) => !namedIn(container).has(name)).map(({ name: own }) => own);
    return silent.length === 0 ? [] : [`${name} for: ${[...new Set(silent)].sort().join(",")}`];
  });
  return texts.length === 0 ? undefined : `must specify ${texts.join("; ")}`;
}

function namedIn({ resources }: Pick<Container, "resources">): ResourceAmounts {
  return named(parseAmounts(resources?.requests), parseAmounts(resources?.limits));
}
