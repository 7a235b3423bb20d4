/**
 * Shared by `label`, `annotate`, `taint`, `cordon`, `set` and `patch`: selects objects, patches each one, and prints the
 * result.
 */
import { objectPath, type PatchType } from "#api/client/index.ts";
import { applyPatch, isReason, type KubeObject, typeOfKind } from "#api/index.ts";
import { readJson } from "#lib/base/index.ts";
import { type SelectedObject, selectObjects, type TargetOptions } from "../arguments/targets.ts";
import type { ConnectionOptions, Session } from "../connection/session.ts";
import { tryEach } from "../errors.ts";
import { createResultPrinter, type ResultOptions } from "../output/result-printer.ts";
import type { Io } from "../terminal/io.ts";

export interface PatchObjectsOptions extends ConnectionOptions, TargetOptions, ResultOptions {
  readonly fieldManager?: string;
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
  const print = await createResultPrinter(io, request.options);
  await tryEach(request.objects, async (chosen) => {
    const { result, outcome } = await changeOne(session, chosen, request);
    print(result, outcome);
  });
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

/** Like `selectObjects`, but tells the user if nothing matches. */
export async function objectsToPatch(
  io: Io,
  session: Session,
  words: readonly string[],
  options: PatchObjectsOptions,
): Promise<readonly SelectedObject[]> {
  const objects = await selectObjects(io, session, words, options);
  if (objects.length === 0) io.error("No resources found\n");
  return objects;
}
