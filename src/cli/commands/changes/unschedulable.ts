/** Marks nodes as unschedulable, and as schedulable again. */
import type { Draft } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { SelectedObject } from "../../arguments/targets.ts";
import {
  type ObjectPatchPlan,
  patchSelectedObjects,
  type PatchObjectsOptions,
  objectsToPatch,
} from "../../changes/change-objects.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import type { Io } from "../../terminal/io.ts";

/** Cordons the named or selected nodes, or uncordons them if `wanted` is false. */
export async function cordon(
  io: Io,
  words: readonly string[],
  options: PatchObjectsOptions,
  wanted: boolean,
): Promise<void> {
  const session = await openSession(io, options);
  await setUnschedulable(io, session, await resolveTargetNodes(io, session, words, options), options, wanted);
}

export async function resolveTargetNodes(
  io: Io,
  session: Session,
  words: readonly string[],
  options: PatchObjectsOptions,
) {
  if (words.length === 0 && !options.selector) throw new UsageError("specify a node, or select several with -l");
  const names = words.map((word) => word.replace(/^(no|nodes?)\//, ""));
  return objectsToPatch(io, session, ["nodes", ...names], options);
}

export function setUnschedulable(
  io: Io,
  session: Session,
  objects: readonly SelectedObject[],
  options: PatchObjectsOptions,
  wanted: boolean,
) {
  const outcome = wanted ? "cordoned" : "uncordoned";
  const decide = ({ spec }: Draft<Node>): ObjectPatchPlan =>
    (spec?.unschedulable ?? false) === wanted
      ? { outcome: `already ${outcome}` }
      : { patch: { spec: { unschedulable: wanted || null } }, outcome };
  return patchSelectedObjects(io, session, { objects, options, manager: "kubectl", decide });
}
