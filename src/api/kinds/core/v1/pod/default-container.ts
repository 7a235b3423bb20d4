import { allContainersOf } from "#api/meta/workloads.ts";
import type { Pod } from "#api/types/core.v1.ts";

/** Returns the container that the pod's annotation names for `logs` and `exec`, if the pod has it. */
export function annotatedContainerOf({ metadata, spec }: Pod): string | undefined {
  const name = metadata.annotations?.["kubectl.kubernetes.io/default-container"];
  return allContainersOf(spec).find((each) => each.name === name)?.name;
}
