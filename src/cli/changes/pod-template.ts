/** Reads and changes the containers of a pod, or of any workload that has a pod template. */
import { type KubeObject, podSpecOf, podSpecPatch } from "#api/index.ts";
import type { Container } from "#api/types/core.v1.ts";
import { equalJson } from "#lib/base/index.ts";
import { UsageError } from "../errors.ts";
import { kindAndNameOf } from "../output/format.ts";
import type { ObjectPatchPlan } from "./change-objects.ts";

/**
 * Returns the init containers and containers whose name matches `pattern`, in which `*` matches any text. Throws a
 * UsageError if there are none.
 */
export function matchContainers(object: KubeObject, pattern: string): readonly Container[] {
  const { initContainers = [], containers = [] } = podSpecOf(object) ?? {};
  const all = [...containers, ...initContainers];
  if (all.length === 0) throw new UsageError(`${kindAndNameOf(object)} has no containers; specify a workload`);
  const glob = new RegExp(`^${pattern.replaceAll(/[^\w*-]/g, "\\$&").replaceAll(/\*+/g, ".*")}$`);
  const matching = all.filter(({ name }) => glob.test(name));
  if (matching.length > 0) return matching;
  const names = all.map(({ name }) => name).join(", ");
  throw new UsageError(
    `unable to find container named ${JSON.stringify(pattern)}; ${kindAndNameOf(object)} has ${names}`,
  );
}

/** Applies `update` to every container and init container. As in kubectl, an unchanged object is not printed. */
export function changeContainers(
  object: KubeObject,
  outcome: string,
  update: (each: Container) => Container,
): ObjectPatchPlan {
  const { initContainers, containers } = podSpecOf(object)!;
  const before = { containers, ...(initContainers && { initContainers }) };
  const after = Object.fromEntries(Object.entries(before).map(([field, list]) => [field, list.map(update)]));
  if (equalJson(before, after)) return { outcome: undefined };
  return { patch: podSpecPatch(object, after), needsSameVersion: true, outcome };
}
