/** What a write to `pods/resize` may change: amounts of CPU and memory, within the pod's QoS class (KEP-1287). */
import { semanticallyEqual } from "#api/meta/equality.ts";
import type { Draft } from "#api/meta/object.ts";
import { type FieldError, forbiddenField, invalidValue } from "#api/meta/status.ts";
import type { Container, Pod, PodSpec, ResourceRequirements } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { isMirrorPod } from "./annotations.ts";
import { qosClass, type ResourceList } from "./resources.ts";
import { isSidecar } from "./sidecar.ts";

const lists = ["containers", "initContainers"] as const;

export function validateResize(next: Draft<Pod>, old: Draft<Pod>): FieldError[] {
  const after = next.spec!;
  const before = old.spec!;
  if (isMirrorPod(old)) return [forbiddenField("", "static pods cannot be resized")];
  if (before.os?.name === "windows") return [forbiddenField("", "windows pods cannot be resized")];
  const errors = lists.flatMap((list) => validateSameNames(after[list] ?? [], before[list] ?? [], list));
  if (errors.length > 0) return errors;
  const qos = old.status?.qosClass ?? qosClass(before);
  if (qosClass(after) !== qos) {
    errors.push(invalidValue("spec", qos, "Pod QOS Class may not change as a result of resizing"));
  }
  errors.push(...validatePodLevel(after, before));
  for (const list of lists) {
    for (const [index, container] of (after[list] ?? []).entries()) {
      const validate = list === "containers" ? validateAppContainer : validateInitContainer;
      const was = before[list]![index]!;
      const path = `spec.${list}[${index}]`;
      errors.push(...validateNoneRemoved(container.resources, was.resources, `${path}.resources`, "resource"));
      errors.push(...validate(container, was, path));
    }
  }
  return errors;
}

function validateSameNames(after: readonly Container[], before: readonly Container[], list: string): FieldError[] {
  if (after.length !== before.length) {
    return [forbiddenField(`spec.${list}`, `${list} may not be added or removed on resize`)];
  }
  return after.flatMap(({ name }, index) =>
    name === before[index]!.name
      ? []
      : [forbiddenField(`spec.${list}[${index}].name`, `${list} may not be renamed or reordered on resize`)],
  );
}

function validatePodLevel({ resources: after }: PodSpec, { resources: before }: PodSpec): FieldError[] {
  const errors = validateNoneRemoved(after, before, "spec.resources", "pod-level resource");
  if (semanticallyEqual(fixedPart(after), fixedPart(before))) return errors;
  return [...errors, forbiddenField("spec", "only cpu and memory resources are mutable at pod-level")];
}

function validateAppContainer(after: Container, before: Container): FieldError[] {
  return isOnlyResized(after, before) ? [] : [forbiddenField("spec", "only cpu and memory resources are mutable")];
}

function validateInitContainer(after: Container, before: Container, path: string): FieldError[] {
  if (!isOnlyResized(after, before)) {
    return [forbiddenField(path, "only cpu and memory resources for init or sidecar containers are mutable")];
  }
  const restarts = after.resizePolicy?.some(({ restartPolicy }) => restartPolicy === "RestartContainer");
  if (!restarts || isSidecar(after) || semanticallyEqual(after, before)) return [];
  return [
    forbiddenField(path, "non-sidecar init containers with a resize policy of RestartContainer cannot be resized"),
  ];
}

function validateNoneRemoved(
  after: ResourceRequirements | undefined,
  before: ResourceRequirements | undefined,
  path: string,
  what: string,
): FieldError[] {
  return (["requests", "limits"] as const)
    .filter((kind) => Object.keys(before?.[kind] ?? {}).some((name) => getKey(after?.[kind], name) === undefined))
    .map((kind) => forbiddenField(`${path}.${kind}`, `${what} ${kind} cannot be removed`));
}

const isOnlyResized = (after: Container, before: Container): boolean =>
  semanticallyEqual(
    { ...after, resources: fixedPart(after.resources) },
    { ...before, resources: fixedPart(before.resources) },
  );

/** Returns everything but the amounts of CPU and memory. */
function fixedPart(resources: ResourceRequirements | undefined): ResourceRequirements {
  const others = ({ cpu: _cpu, memory: _memory, ...rest }: ResourceList = {}) => rest;
  return { requests: others(resources?.requests), limits: others(resources?.limits), claims: resources?.claims ?? [] };
}
