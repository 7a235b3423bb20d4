/** `agent patch`: updates individual fields of objects. */
import { type KubeObject, parseYamlDocuments } from "#api/index.ts";
import { equalJson, errorMessage } from "#lib/base/index.ts";
import { type ObjectPatchPlan, patchSelectedObjects, objectsToPatch } from "../../changes/change-objects.ts";
import { openSession } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { mutationOutputFlags } from "./flags.ts";
import { manifestFlags } from "../../arguments/manifests.ts";

const syntax = defineCommand("patch [resource...]", "update individual fields of objects")
  .option("-p, --patch <patch>", "the patch, as JSON or YAML")
  .option("--patch-file <file>", "a file with the patch")
  .choice("--type <type>", "strategic, merge or json (default: strategic)", ["strategic", "merge", "json"])
  .choice("--subresource <name>", "status, scale or resize", ["status", "scale", "resize"])
  .with(manifestFlags)
  .with(mutationOutputFlags)
  .examples(
    `agent patch deploy/web -p '{"spec":{"minReadySeconds":5}}'`,
    `agent patch pod web-1 --type json -p '[{"op":"remove","path":"/metadata/finalizers"}]'`,
  );

type Options = OptionsOf<typeof syntax, "filename" | "subresource">;

export const patchCommand = syntax.runs("destructive", patchObjects);

async function patchObjects(io: Io, words: readonly string[], options: Options): Promise<void> {
  const patch = await readPatch(io, options);
  const session = await openSession(io, options);
  const objects = await objectsToPatch(io, session, words, options);
  const decide = (object: KubeObject): ObjectPatchPlan => ({
    patch,
    type: options.type ?? "strategic",
    outcome: (result) => (equalJson(result, object) ? "patched (no change)" : "patched"),
  });
  await patchSelectedObjects(io, session, { objects, options, manager: "kubectl-patch", decide });
}

async function readPatch(io: Io, { patch, patchFile }: Options): Promise<unknown> {
  if ((patch === undefined) === (patchFile === undefined)) {
    throw new UsageError(`specify the patch with either -p or --patch-file, as in: -p '{"spec":{"replicas":2}}'`);
  }
  try {
    const [document, ...more] = parseYamlDocuments(patch ?? (await io.files.readText(patchFile!, io.signal)));
    if (typeof document === "object" && document !== null && more.length === 0) return document;
  } catch (error) {
    throw new UsageError(`the patch cannot be read: ${errorMessage(error)}`, { cause: error });
  }
  throw new UsageError("the patch must be one object, or with --type json one list");
}
