/** Preallocated huge pages, as node resources and as container limits. */
import { formatQuantity, quantityFromValue } from "#api/index.ts";
import type { Container, Pod } from "#api/types/core.v1.ts";
import type { HugePages } from "#node/runtime/index.ts";
import { containersOf, specOf, parseQuantityValue } from "../pod/pod-spec.ts";

const prefix = "hugepages-";
const format = (bytes: number): string => formatQuantity(quantityFromValue(bytes, "BinarySI"));

/** Returns, for example, `{ "hugepages-2Mi": "1Gi" }`. */
export const hugePageCapacity = (pools: readonly HugePages[]): Readonly<Record<string, string>> =>
  Object.fromEntries(pools.map(({ pageBytes, bytes }) => [prefix + format(pageBytes), format(bytes)]));

/** Subtracts huge pages from `memory`, because they cannot be used as regular memory. */
export function withoutHugePages(resources: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  const taken = Object.keys(resources).reduce(
    (sum, name) => sum + (name.startsWith(prefix) ? parseQuantityValue(resources[name]) : 0),
    0,
  );
  return taken === 0
    ? resources
    : { ...resources, memory: format(Math.max(0, parseQuantityValue(resources["memory"]) - taken)) };
}

/** A container without a limit inherits the pod's limit, or else gets no huge pages. */
export function hugePageLimits(pod: Pod, container: Container, pools: readonly HugePages[]): readonly HugePages[] {
  const limits = { ...specOf(pod).resources?.limits, ...container.resources?.limits };
  return pools
    .filter(({ bytes }) => bytes > 0)
    .map(({ pageBytes }) => ({ pageBytes, bytes: parseQuantityValue(limits[prefix + format(pageBytes)]) }));
}

/**
 * Returns the page size of an emptyDir with the medium `HugePages` or `HugePages-<size>`. Throws if the pod has no
 * limit for that size.
 */
export function hugePageBytesOf(pod: Pod, medium: string): number {
  const all = [specOf(pod), ...containersOf(pod).map(({ container }) => container)];
  const names = all.flatMap(({ resources }) => Object.keys(resources?.limits ?? {}));
  const sizes = new Set(
    names.filter((name) => name.startsWith(prefix)).map((name) => parseQuantityValue(name.slice(prefix.length))),
  );
  const named = medium.slice("HugePages-".length);
  if (named === "" && sizes.size > 1)
    throw new Error("the pod has huge pages of several sizes: use the medium HugePages-<size>");
  const pageBytes = named === "" ? [...sizes][0] : parseQuantityValue(named);
  if (pageBytes !== undefined && sizes.has(pageBytes)) return pageBytes;
  throw new Error(`the medium ${medium} needs a limit of ${prefix}${named || "<size>"} in a container of the pod`);
}
