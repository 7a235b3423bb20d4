/** The flags and the code that `agent label` and `agent annotate` share. */
import type { KubeObject } from "#api/index.ts";
import { getKey } from "#lib/base/index.ts";
import { patchSelectedObjects, objectsToPatch, readObject } from "../../changes/change-objects.ts";
import { changeMetadata, type MetadataField, parseMetadataUpdates } from "../../changes/metadata.ts";
import { openSession } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import { oneLine } from "../../output/text.ts";
import { defineFlags, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { mutationOutputFlags } from "./flags.ts";
import { manifestFlags } from "../../arguments/manifests.ts";

export const metadataFlags = (field: MetadataField) =>
  defineFlags()
    .usage("TYPE NAME KEY=VALUE... KEY-... [flags]")
    .option("--overwrite", "overwrite existing values")
    .option("--list", `print the ${field}`)
    .option("--resource-version <version>", "only update if the object has this resource version")
    .with(manifestFlags)
    .option("--field-selector <selector>", "select objects by field")
    .option("--all", "select all objects of the kind in the namespace")
    .option("-A, --all-namespaces", "in all namespaces, with --all or a selector")
    .with(mutationOutputFlags);

type MetadataOptions = OptionsOf<
  ReturnType<typeof metadataFlags>,
  "overwrite" | "resourceVersion" | "filename" | "fieldSelector" | "all" | "allNamespaces"
>;

export async function setMetadata(io: Io, field: MetadataField, words: readonly string[], options: MetadataOptions) {
  const command = field === "labels" ? "label" : "annotate";
  const { targets, pairs } = parseMetadataUpdates(words);
  if (options.list && pairs.size > 0) throw new UsageError("--list does not change anything; omit KEY=VALUE");
  if (!options.list && pairs.size === 0)
    throw new UsageError(`specify a change, as in: agent ${command} pod web-1 tier=front`);
  const session = await openSession(io, options);
  const objects = await objectsToPatch(io, session, targets, options);
  if (!options.list) {
    const change = { ...options, field, pairs };
    const decide = (object: KubeObject) => {
      const absent = [...pairs].filter(
        ([key, value]) => value === null && getKey(object.metadata[field], key) === undefined,
      );
      if (field === "labels" && !options.output) for (const [key] of absent) io.out(`label "${key}" not found.\n`);
      return changeMetadata(object, change);
    };
    return patchSelectedObjects(io, session, { objects, options, manager: `kubectl-${command}`, decide });
  }
  for (const chosen of objects) {
    const { metadata, kind } = await readObject(session, chosen);
    const indent = objects.length > 1 ? " " : "";
    if (objects.length > 1) io.error(`Listing ${field} for ${kind}/${metadata.name}:\n`);
    for (const [key, value] of Object.entries(metadata[field] ?? {})) io.out(`${indent}${key}=${oneLine(value)}\n`);
  }
}
