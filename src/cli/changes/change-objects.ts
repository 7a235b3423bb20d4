/**
 * Shared by `label`, `annotate`, `taint`, `cordon`, `set` and `patch`: selects objects, patches each one, and prints the
 * result.
 */
import { objectPath, type PatchType } from "#api/client/index.ts";
import { applyPatch, isReason, type KubeObject, typeOfKind } from "#api/index.ts";
import { readJson } from "#lib/base/index.ts";
import { readManifests } from "../arguments/manifests.ts";
import { type SelectedObject, selectObjects, type SelectorOptions, singularObjectName } from "../arguments/targets.ts";
import type { ConnectionOptions, Session } from "../connection/session.ts";
import { throwIfAnyErrors, UsageError } from "../errors.ts";
import { type DryRun, dryRunNote, formatObject, isDataFormat } from "../output/format.ts";
import type { Io } from "../terminal/io.ts";

export interface PatchObjectsOptions extends ConnectionOptions, SelectorOptions {
  readonly filename?: readonly string[];
  readonly dryRun?: DryRun;
  readonly output?: "json" | "yaml" | "name";
  readonly fieldManager?: string;
  readonly subresource?: string;
}

export interface ObjectPatchPlan {
  /** Absent if the object needs no change. */
  readonly patch?: unknown;
  /** The default is a merge patch. */
  readonly type?: Exclude<PatchType, "apply">;
  /** The patch is valid only for the version that was read, for example because it replaces a list. */
  readonly needsSameVersion?: boolean;
  /** The text printed after the object's name, such as `labeled`. If undefined, the object is not mentioned. */
  readonly outcome: string | ((result: KubeObject) => string) | undefined;
}

export interface PatchObjectsRequest {
  readonly objects: readonly SelectedObject[];
  readonly options: PatchObjectsOptions;
  /** Default for --field-manager. */
  readonly manager: string;
  /** Called again after a conflict with another writer. */
  readonly decide: (object: KubeObject) => ObjectPatchPlan;
}

const attemptsMax = 5;

/** Continues past objects that fail, and reports all errors at the end. */
export async function patchSelectedObjects(io: Io, session: Session, request: PatchObjectsRequest): Promise<void> {
  const { output, dryRun } = request.options;
  const errors: unknown[] = [];
  let separator = "";
  for (const chosen of request.objects) {
    try {
      const { result, outcome } = await changeOne(session, chosen, request);
      if (isDataFormat(output)) io.out(separator + formatObject(result, output));
      else if (outcome !== undefined)
        io.out(`${singularObjectName(chosen)}${output === "name" ? "" : ` ${outcome}${dryRunNote(dryRun)}`}\n`);
      if (output === "yaml") separator = "---\n";
    } catch (error) {
      errors.push(error);
    }
  }
  throwIfAnyErrors(errors);
}

async function changeOne(session: Session, chosen: SelectedObject, { options, manager, decide }: PatchObjectsRequest) {
  const { dryRun, fieldManager = manager, subresource } = options;
  for (let attempt = 1; ; attempt += 1) {
    const object = await readObject(session, chosen, subresource);
    const { patch, type = "merge", needsSameVersion, outcome } = decide(object);
    const report = (result: KubeObject) => ({
      result,
      outcome: typeof outcome === "function" ? outcome(result) : outcome,
    });
    if (patch === undefined) return report(object);
    if (dryRun === "client") {
      const contentType = `application/${type === "strategic" ? "strategic-merge" : type}-patch+json`;
      const known = subresource === "scale" ? undefined : typeOfKind(chosen.resource)?.name;
      return report(applyPatch({ contentType, original: object, patch: { parsed: patch }, type: known }).object);
    }
    const { resourceVersion } = object.metadata;
    const body = needsSameVersion ? { ...patch, metadata: { resourceVersion } } : patch;
    const write = { type, fieldManager, subresource, dryRun: dryRun === "server" };
    try {
      return report(await session.client.patch(chosen.resource, chosen.name, body, write));
    } catch (error) {
      if (!needsSameVersion || !isReason(error, "Conflict") || attempt === attemptsMax) throw error;
    }
  }
}

export async function readObject(
  { client }: Session,
  chosen: SelectedObject,
  subresource?: string,
): Promise<KubeObject> {
  return (await readJson(await client.raw(objectPath(chosen.resource, chosen.name, subresource)))) as KubeObject;
}

/** Returns the objects from `-f`, or else those selected by the arguments and selectors. */
export async function objectsToPatch(
  io: Io,
  session: Session,
  words: readonly string[],
  options: PatchObjectsOptions,
): Promise<readonly SelectedObject[]> {
  const { filename = [] } = options;
  if (filename.length > 0) {
    if (words.length > 0) throw new UsageError("specify objects by name, or files with -f; do not use both");
    const catalogue = await session.catalogue();
    return (await readManifests(io, { filename })).map(({ apiVersion = "", kind = "", metadata }) => {
      const resource = catalogue.forKind(apiVersion, kind);
      const { name = "", namespace = session.namespace } = metadata;
      return { resource, name: resource.namespaced ? { name, namespace } : { name } };
    });
  }
  const objects = await selectObjects(session, words, options);
  if (objects.length === 0) io.error("No resources found\n");
  return objects;
}
