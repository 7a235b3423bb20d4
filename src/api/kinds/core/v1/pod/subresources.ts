/** The two subresources that change an existing pod's spec: `ephemeralcontainers` and `resize`. */
import type { Draft } from "#api/meta/object.ts";
import { cloneJson } from "#lib/base/index.ts";
import { describeDifferences, semanticallyEqual } from "#api/meta/equality.ts";
import { type FieldError, forbiddenField } from "#api/meta/status.ts";
import type { Container, Pod, PodSpec } from "#api/types/core.v1.ts";
import { keepField, statusVerbs, type Subresource } from "#api/kinds/resource-definition.ts";
import { isMirrorPod } from "./annotations.ts";
import { setPodDefaults } from "./defaults.ts";
import { setPodLevelResourceDefaults } from "./pod-level-resources.ts";
import { validateResize } from "./validate-resize.ts";

type ValidatePod = (pod: Draft<Pod>) => FieldError[];
/**
 * Copies the fields that the subresource may change from the requested spec. May mutate `kept`, a copy of the old spec.
 */
type Merge = (given: PodSpec, kept: PodSpec) => PodSpec;

export const ephemeralContainersSubresource = (validate: ValidatePod): Subresource => ({
  ...specSubresource("ephemeralcontainers", withEphemeralContainers),
  validateUpdate: (next, old) => [...validate(next), ...validateEphemeralUpdate(next, old)],
});

export const resizeSubresource = (validate: ValidatePod): Subresource => ({
  ...specSubresource("resize", withResources),
  validateUpdate: (next, old) => [...validate(next), ...validateResize(next, old)],
});

const specSubresource = (name: string, merge: Merge): Subresource => ({
  name,
  kind: "Pod",
  verbs: statusVerbs,
  prepareForUpdate: (next, old) => keepAllButSpec(next, old, merge),
  resetFields: ["status", ...keptMetadata.map((field) => `metadata.${field}`)],
});

const keptMetadata = ["annotations", "finalizers", "labels", "ownerReferences"] as const;

function keepAllButSpec(next: Draft<Pod>, old: Draft<Pod>, merge: Merge): void {
  // Mutating admission may have added fields without their defaults.
  setPodDefaults(next);
  next.spec = merge(next.spec!, cloneJson(old.spec!));
  keepField(next, old, "status");
  for (const field of keptMetadata) keepField(next.metadata, old.metadata, field);
}

function withEphemeralContainers(given: PodSpec, kept: PodSpec): PodSpec {
  keepField(kept, given, "ephemeralContainers");
  return kept;
}

/** Ephemeral containers can only be added (KEP-277). */
function validateEphemeralUpdate(next: Draft<Pod>, old: Draft<Pod>): FieldError[] {
  if (isMirrorPod(old)) return [forbiddenField("", "static pods do not support ephemeral containers")];
  const path = "spec.ephemeralContainers";
  const byName = new Map(next.spec?.ephemeralContainers?.map((each) => [each.name, each]));
  return (old.spec?.ephemeralContainers ?? []).flatMap((before) => {
    const after = byName.get(before.name);
    const existing = `existing ephemeral containers ${JSON.stringify(before.name)}`;
    if (!after) return [forbiddenField(path, `${existing} may not be removed`)];
    if (semanticallyEqual(after, before)) return [];
    const differences = describeDifferences(before, after, path).join("\n");
    return [forbiddenField(path, `${existing} may not be changed\n${differences}`)];
  });
}

function withResources(given: PodSpec, kept: PodSpec): PodSpec {
  kept.containers = resized(given.containers ?? [], kept.containers);
  if (given.initContainers?.length || kept.initContainers?.length) {
    kept.initContainers = resized(given.initContainers ?? [], kept.initContainers ?? []);
  }
  if (given.resources) kept.resources = given.resources;
  setPodLevelResourceDefaults(kept);
  return kept;
}

/** A list with different container names is returned unchanged, for validation to reject. */
function resized(given: Container[], kept: Container[]): Container[] {
  if (given.length !== kept.length || given.some(({ name }, index) => name !== kept[index]!.name)) return given;
  for (const [index, container] of kept.entries()) {
    keepField(container, given[index]!, "resources");
    keepField(container, given[index]!, "resizePolicy");
  }
  return kept;
}
