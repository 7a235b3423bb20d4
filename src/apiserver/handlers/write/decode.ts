/** Decodes request bodies, as strictly as `fieldValidation` requires. */
import { cloneJson } from "#lib/base/index.ts";
import {
  badRequest,
  decodeBody,
  decodeParsedObject,
  notSupported,
  invalid,
  type DecodeResult,
  type KubeObject,
  type ResourceDefinition,
  type TypeReference,
} from "#api/index.ts";
import type { DeleteOptions } from "#api/types/meta.v1.ts";
import { readAuditedBody } from "../../audit/bodies.ts";
import { addWarning, queryParametersOf, type RequestContext } from "../../context.ts";
import { parseBooleanParam } from "../../request-info.ts";

export type FieldValidation = "Ignore" | "Warn" | "Strict";

export function fieldValidationOf(context: RequestContext): FieldValidation {
  const asked = queryParametersOf(context).get("fieldValidation") ?? "";
  if (asked === "") return "Warn";
  if (asked === "Ignore" || asked === "Warn" || asked === "Strict") return asked;
  const error = notSupported("fieldValidation", asked, ["Ignore", "Strict", "Warn"]);
  throw invalid({ group: "meta.k8s.io", kind: optionsKind(context), name: "" }, [error]);
}

export const optionsKind = (context: RequestContext): string =>
  ({ POST: "CreateOptions", PUT: "UpdateOptions" })[context.request.method] ?? "PatchOptions";

/** Reports unknown and duplicate fields: as an error, as warnings, or not at all. */
export function reportFieldValidation(context: RequestContext, problems: readonly string[]): void {
  const validation = fieldValidationOf(context);
  if (problems.length === 0) return;
  switch (validation) {
    case "Ignore":
      return;
    case "Warn":
      for (const problem of problems) addWarning(context, problem);
      return;
    case "Strict":
      throw badRequest(`strict decoding error: ${problems.join(", ")}`);
  }
}

/** Returns the object of a POST or PUT with defaults, in the version of the path. */
export async function decodeObject(context: RequestContext, definition: ResourceDefinition): Promise<KubeObject> {
  const object = await decodeKind<KubeObject>(context, definition.type, definition);
  definition.defaults?.(object);
  return object;
}

/** Pass `definition` for objects that may be large. */
export async function decodeKind<T extends KubeObject>(
  context: RequestContext,
  type: TypeReference,
  definition?: ResourceDefinition,
): Promise<T> {
  const { object, problems, warning } = await readObject<T>(context, type, definition);
  if (warning !== undefined) addWarning(context, warning);
  reportFieldValidation(context, problems);
  object.metadata ??= {};
  context.audit?.noteObject(object.metadata);
  return object;
}

async function readObject<T extends KubeObject>(
  context: RequestContext,
  type: TypeReference,
  definition: ResourceDefinition | undefined,
): Promise<DecodeResult<T>> {
  const { eventLoop, offloader, size, item, audit } = context;
  const content = item?.content;
  if (content !== undefined) {
    if (!definition || !offloader.isLarge(size.bytes, definition)) {
      audit?.noteRequest(() => content);
      return decodeParsedObject<T>(cloneJson(content), type);
    }
    await eventLoop.yield();
  }
  const bytes = await readAuditedBody(context);
  const body = { bytes, contentType: context.request.headers.get("content-type") };
  if (definition && offloader.isLarge(bytes.length, definition))
    return (await offloader.run("decode", definition, body)) as DecodeResult<T>;
  return decodeBody<T>({ ...body, type });
}

/** See `delete-unreadable.ts`. */
export const unsafeDeleteOption = "ignoreStoreReadErrorWithClusterBreakingPotential";

/** Reads the options from the body, falling back to the query for those that it omits. */
export async function decodeDeleteOptions(context: RequestContext): Promise<DeleteOptions> {
  const bytes = await readAuditedBody(context);
  const contentType = context.request.headers.get("content-type");
  const parameters = queryParametersOf(context);
  const options: DeleteOptions =
    bytes.length === 0 ? {} : decodeBody<DeleteOptions>({ bytes, contentType, type: "meta/v1.DeleteOptions" }).object;
  const grace = parameters.get("gracePeriodSeconds");
  if (options.gracePeriodSeconds === undefined && grace !== null) options.gracePeriodSeconds = Number(grace);
  options.propagationPolicy ??= parameters.get("propagationPolicy") ?? undefined;
  const orphan = parameters.get("orphanDependents");
  if (options.orphanDependents === undefined && orphan !== null) options.orphanDependents = parseBooleanParam(orphan);
  if (parseBooleanParam(parameters.get(unsafeDeleteOption))) options[unsafeDeleteOption] = true;
  if (parameters.has("dryRun")) options.dryRun = [...(options.dryRun ?? []), ...parameters.getAll("dryRun")];
  return options;
}

/** `All` is the only valid value. */
export function isDryRun(context: RequestContext, directives: readonly string[] = []): boolean {
  const all = [...queryParametersOf(context).getAll("dryRun"), ...directives].filter((each) => each !== "");
  const wrong = all.find((each) => each !== "All");
  if (wrong !== undefined) {
    const kind = context.request.method === "DELETE" ? "DeleteOptions" : optionsKind(context);
    throw invalid({ group: "meta.k8s.io", kind, name: "" }, [notSupported("dryRun", wrong, ["All"])]);
  }
  return all.length > 0;
}
