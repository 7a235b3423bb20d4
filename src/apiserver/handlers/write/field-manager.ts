/** The field manager of a request, which becomes the owner of the fields that it writes. */
import { parse as parseContentType } from "content-type";
import { forbiddenField, invalid, required, validateFieldManager } from "#api/index.ts";
import { queryParametersOf, type RequestContext } from "../../context.ts";
import { parseBooleanParam } from "../../request-info.ts";
import { optionsKind } from "./decode.ts";

const managerBytesMax = 128;

/**
 * Returns `fieldManager` of the query, or the program of the user agent: `kubectl` for
 * `kubectl/v1.36.0 (linux/amd64) …`.
 */
export function fieldManagerOf(context: RequestContext): string {
  const given = queryParametersOf(context).get("fieldManager") ?? "";
  if (given === "") return programOf(context.request.headers.get("user-agent") ?? "");
  const errors = validateFieldManager(given, "fieldManager");
  if (errors.length > 0) throw invalidOptions(context, errors);
  return given;
}

function programOf(userAgent: string): string {
  const slash = userAgent.indexOf("/");
  const name = slash < 0 ? userAgent : userAgent.slice(0, slash);
  // Each character of a header is one byte.
  return name.replaceAll(/[^\x20-\x7e]/g, "").slice(0, managerBytesMax);
}

export function isApply(context: RequestContext): boolean {
  const { type } = parseContentType(context.request.headers.get("content-type") ?? "");
  return type === "application/apply-patch+yaml";
}

/**
 * Throws for parameters that are invalid for this patch type. Returns whether to force ownership of other managers'
 * fields.
 */
export function checkPatchOptions(context: RequestContext): boolean {
  const { searchParams } = context.url;
  const force = searchParams.get("force");
  if (isApply(context)) {
    if (searchParams.get("fieldManager")) return force !== null && parseBooleanParam(force);
    throw invalidOptions(context, [required("fieldManager", "is required for apply patch")]);
  }
  if (force === null) return false;
  throw invalidOptions(context, [forbiddenField("force", "may not be specified for non-apply patch")]);
}

const invalidOptions = (context: RequestContext, errors: Parameters<typeof invalid>[1]): Error =>
  invalid({ group: "meta.k8s.io", kind: optionsKind(context), name: "" }, errors);
