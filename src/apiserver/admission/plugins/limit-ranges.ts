/** LimitRange rules for pods and PVCs: container defaults and range checks. */
import {
  compareQuantities,
  type Draft,
  formatQuantity,
  parseAmounts,
  podResourceAmounts,
  tryParseQuantity,
  type ResourceAmounts,
  type Quantity,
} from "#api/index.ts";
import type { Container, LimitRange, LimitRangeItem, PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";

const annotation = "kubernetes.io/limit-ranger";

/** Sets missing container requests and limits, and lists them in an annotation. Mutates the pod. */
export function applyLimitDefaults(pod: Draft<Pod>, range: Draft<LimitRange>): void {
  const { requests, limits } = defaultsOf(range);
  const texts: string[] = [];
  const fill = (container: Container, what: string) => {
    const set = { request: fillIn(container, "requests", requests), limit: fillIn(container, "limits", limits) };
    for (const [kind, names] of Object.entries(set)) {
      if (names.length > 0) texts.push(`${names.join(", ")} ${kind} for ${what} ${container.name}`);
    }
  };
  for (const container of pod.spec?.containers ?? []) fill(container, "container");
  for (const container of pod.spec?.initContainers ?? []) fill(container, "init container");
  if (texts.length === 0) return;
  const { metadata } = pod;
  metadata.annotations = { ...metadata.annotations, [annotation]: `LimitRanger plugin set: ${texts.join("; ")}` };
}

type List = Readonly<Record<string, string>>;

function defaultsOf({ spec }: Draft<LimitRange>): { readonly requests: List; readonly limits: List } {
  const items = (spec?.limits ?? []).filter(({ type }) => type === "Container");
  return {
    requests: Object.assign({}, ...items.map((item) => item.defaultRequest ?? {})) as List,
    limits: Object.assign({}, ...items.map((item) => item.default ?? {})) as List,
  };
}

/** Returns the names of the resources that were set, sorted. */
function fillIn(container: Container, field: "requests" | "limits", defaults: List): string[] {
  const present = container.resources?.[field] ?? {};
  const missing = Object.keys(defaults)
    .filter((name) => !Object.hasOwn(present, name))
    .sort();
  if (missing.length === 0) return [];
  const added = Object.fromEntries(missing.map((name) => [name, defaults[name]!]));
  container.resources = { ...container.resources, [field]: { ...present, ...added } };
  return missing;
}

/** Returns one message for each rule that the pod breaks. */
export function podLimitViolations(pod: Draft<Pod>, range: Draft<LimitRange>): string[] {
  return (range.spec?.limits ?? []).flatMap((item) => {
    if (item.type === "Pod") {
      // The overhead belongs to the RuntimeClass, so the pod's author cannot reduce it.
      const own = { ...pod, spec: pod.spec && { ...pod.spec, overhead: undefined } };
      return problems(item, {
        requests: podResourceAmounts(own, "requests"),
        limits: podResourceAmounts(own, "limits"),
      });
    }
    if (item.type !== "Container") return [];
    return [...(pod.spec?.containers ?? []), ...(pod.spec?.initContainers ?? [])].flatMap(({ resources }) =>
      problems(item, { requests: parseAmounts(resources?.requests), limits: parseAmounts(resources?.limits) }),
    );
  });
}

/** A claim has requests for storage, but no limits. */
export function pvcLimitViolations({ spec }: Draft<PersistentVolumeClaim>, range: Draft<LimitRange>): string[] {
  const requests = parseAmounts(spec?.resources?.requests);
  return (range.spec?.limits ?? []).flatMap((item) => {
    if (item.type !== "PersistentVolumeClaim") return [];
    return [
      ...entries(item.min).flatMap(([name, least]) =>
        minProblem({ name, type: item.type, bound: least, request: requests.get(name), limit: undefined }),
      ),
      ...entries(item.max).flatMap(([name, most]) => {
        const request = requests.get(name);
        const text = `maximum ${name} usage per ${item.type} is ${formatQuantity(most)}`;
        if (request === undefined) return [`${text}.  No request is specified`];
        return compareQuantities(request, most) > 0 ? [`${text}, but request is ${formatQuantity(request)}`] : [];
      }),
    ];
  });
}

interface Bounded {
  readonly name: string;
  readonly type: string;
  readonly bound: Quantity;
  readonly request: Quantity | undefined;
  readonly limit: Quantity | undefined;
}

function problems(
  item: LimitRangeItem,
  of: { readonly requests: ResourceAmounts; readonly limits: ResourceAmounts },
): string[] {
  const each = (list: List | undefined, check: (bounded: Bounded) => string[]): string[] =>
    entries(list).flatMap(([name, bound]) => {
      return check({ name, type: item.type, bound, request: of.requests.get(name), limit: of.limits.get(name) });
    });
  return [
    ...each(item.min, minProblem),
    ...each(item.max, maxProblem),
    ...each(item.maxLimitRequestRatio, ratioProblem),
  ];
}

function minProblem({ name, type, bound, request, limit }: Bounded): string[] {
  const text = `minimum ${name} usage per ${type} is ${formatQuantity(bound)}`;
  if (request === undefined) return [`${text}.  No request is specified`];
  if (compareQuantities(request, bound) < 0) return [`${text}, but request is ${formatQuantity(request)}`];
  if (limit !== undefined && compareQuantities(limit, bound) < 0) {
    return [`${text}, but limit is ${formatQuantity(limit)}`];
  }
  return [];
}

function maxProblem({ name, type, bound, request, limit }: Bounded): string[] {
  const text = `maximum ${name} usage per ${type} is ${formatQuantity(bound)}`;
  if (limit === undefined) return [`${text}.  No limit is specified`];
  if (compareQuantities(limit, bound) > 0) return [`${text}, but limit is ${formatQuantity(limit)}`];
  if (request !== undefined && compareQuantities(request, bound) > 0) {
    return [`${text}, but request is ${formatQuantity(request)}`];
  }
  return [];
}

function ratioProblem({ name, type, bound, request, limit }: Bounded): string[] {
  const text = `${name} max limit to request ratio per ${type} is ${formatQuantity(bound)}`;
  if (!request?.nanos) return [`${text}, but no request is specified or request is 0`];
  if (!limit?.nanos) return [`${text}, but no limit is specified or limit is 0`];
  const ratio = Number(limit.nanos) / Number(request.nanos);
  if (ratio <= Number(bound.nanos) / nanosPerUnit) return [];
  return [`${text}, but provided ratio is ${ratio.toFixed(6)}`];
}

const nanosPerUnit = 1e9;

function entries(list: List | undefined): (readonly [string, Quantity])[] {
  return Object.entries(list ?? {})
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([name, text]) => {
      const quantity = tryParseQuantity(text);
      return quantity ? [[name, quantity] as const] : [];
    });
}
