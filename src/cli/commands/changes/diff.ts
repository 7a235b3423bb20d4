/**
 * `agent diff`: shows what `apply` would change. As in kubectl, the server does a dry run and the `diff` command
 * compares the results.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { undefinedIfNotFound } from "#api/client/index.ts";
import type { Draft, KubeObject } from "#api/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { manifestFlags, readManifests } from "../../arguments/manifests.ts";
import { applyManifestObject, type ApplySettings, lastAppliedAnnotationKey } from "../../changes/apply-object.ts";
import { openSession } from "../../connection/session.ts";
import { describeError } from "../../errors.ts";
import { formatObject } from "../../output/format.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

const syntax = defineCommand(
  "diff",
  "show what apply would change",
  "Show what apply would change. Exits with 0 if there are no differences, 1 if there are, and more on an error. " +
    "Set $KUBECTL_EXTERNAL_DIFF to use a command other than diff -u -N.",
)
  .with(manifestFlags)
  .option("--server-side", "use server-side apply")
  .option("--force-conflicts", "with --server-side: take over fields that other managers own")
  .option("--field-manager <name>", "name of the field manager")
  .kubectlConnected()
  .examples("agent diff -f examples/web.yaml");

type Options = OptionsOf<typeof syntax, keyof Omit<ApplySettings, "dryRun" | "validate"> | "recursive">;

export const diffCommand = syntax.runs("non-destructive", diff);

/** Returns the exit code: 0 for no differences, 1 for differences, 2 for an error. */
async function diff(io: Io, options: Options): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), "kubun-diff-"));
  try {
    await writeVersions(io, directory, options);
    const program = process.env["KUBECTL_EXTERNAL_DIFF"] || "diff -u -N";
    const command = ["sh", "-c", `${program} LIVE MERGED`];
    return await Bun.spawn(command, { cwd: directory, stdio: ["inherit", "inherit", "inherit"] }).exited;
  } catch (error) {
    io.error(`${describeError(error)}\n`);
    return 2;
  } finally {
    rmSync(directory, { recursive: true });
  }
}

async function writeVersions(io: Io, directory: string, options: Options): Promise<void> {
  const manifests = await readManifests(io, options);
  const session = await openSession(io, options);
  const catalogue = await session.catalogue();
  for (const side of ["LIVE", "MERGED"]) mkdirSync(join(directory, side));
  for (const manifest of manifests) {
    const resource = catalogue.forKind(manifest.apiVersion ?? "", manifest.kind ?? "");
    const { object: merged } = await applyManifestObject(session, resource, manifest, { ...options, dryRun: "server" });
    const { name = "", namespace } = merged.metadata;
    const live = await undefinedIfNotFound(session.client.get(resource, { name, namespace }));
    const file = [resource.group, resource.version, resource.kind, namespace, name].filter(Boolean).join(".");
    const write = (side: string, object: KubeObject) =>
      writeFileSync(join(directory, side, file.replaceAll("/", "_").slice(-255)), formatObject(object, "yaml"));
    if (live) write("LIVE", comparable(live, merged, "before"));
    write("MERGED", comparable(merged, live, "after"));
  }
}

/**
 * Strips the last-applied annotation, and masks Secret values so that they show only whether they differ from `other`.
 */
function comparable(object: KubeObject, other: KubeObject | undefined, side: "before" | "after"): KubeObject {
  const { annotations: { [lastAppliedAnnotationKey]: _, ...annotations } = {}, ...rest } = object.metadata;
  const metadata = Object.keys(annotations).length > 0 ? { annotations, ...rest } : rest;
  const { data } = object as Draft<Secret>;
  if (object.kind !== "Secret" || data === undefined) return { ...object, metadata };
  const mask = (key: string) =>
    (getKey((other as Draft<Secret> | undefined)?.data, key) ?? data[key]) === data[key] ? "***" : `*** (${side})`;
  return {
    ...object,
    metadata,
    data: Object.fromEntries(Object.keys(data).map((key) => [key, mask(key)])),
  } as Draft<Secret>;
}
