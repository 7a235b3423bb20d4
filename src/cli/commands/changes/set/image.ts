import type { KubeObject } from "#api/index.ts";
import { type ObjectPatchPlan, patchSelectedObjects, objectsToPatch } from "#cli/changes/change-objects.ts";
import { type MetadataUpdates, parseMetadataUpdates } from "#cli/changes/metadata.ts";
import { changeContainers, matchContainers } from "#cli/changes/pod-template.ts";
import { openSession } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { setFlags } from "../flags.ts";

const syntax = defineCommand("image [resource...]", "change container images")
  .usage("TYPE NAME CONTAINER=IMAGE... [flags]")
  .with(setFlags)
  .examples("agent set image deploy/web nginx=nginx:1.29", "agent set image deploy/web '*=nginx:1.29'");

export const setImageCommand = syntax.runs("destructive", setImage);

async function setImage(io: Io, words: readonly string[], options: OptionsOf<typeof syntax, "all">): Promise<void> {
  const { targets, pairs } = parseMetadataUpdates(words);
  if (pairs.size === 0 || [...pairs.values()].some((image) => !image))
    throw new UsageError("specify CONTAINER=IMAGE, as in: agent set image deploy/web nginx=nginx:1.29");
  const session = await openSession(io, options);
  const objects = await objectsToPatch(io, session, targets, options);
  const decide = (object: KubeObject) => changeImages(object, pairs);
  await patchSelectedObjects(io, session, { objects, options, manager: "kubectl-set", decide });
}

function changeImages(object: KubeObject, pairs: MetadataUpdates): ObjectPatchPlan {
  const images = new Map(
    [...pairs].flatMap(([pattern, image]) =>
      matchContainers(object, pattern).map(({ name }) => [name, image!] as const),
    ),
  );
  return changeContainers(object, "image updated", (each) => ({ ...each, image: images.get(each.name) ?? each.image }));
}
