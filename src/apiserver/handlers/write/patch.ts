/** PATCH. The body is read once and applied to the current object, and reapplied after each conflict. */
import { cloneJson } from "#lib/base/index.ts";
import {
  applyPatch,
  type DecodeResult,
  type KubeObject,
  type ResourceDefinition,
  type TypeReference,
} from "#api/index.ts";
import { readAuditedBody } from "../../audit/bodies.ts";
import type { RequestContext } from "../../context.ts";
import { reportFieldValidation } from "./decode.ts";
import { stripManagedFields } from "../../registry/copy.ts";
import { checkPatchOptions } from "./field-manager.ts";

/** `bytes` is the size of the current object. Returns a promise if the object or the patch is large. */
type Change<T> = (current: T, bytes: number) => T | Promise<T>;

/** The returned function does not mutate its argument. It returns a new object with defaults applied. */
export async function readPatch(context: RequestContext, definition: ResourceDefinition): Promise<Change<KubeObject>> {
  const apply = await readPatchOf<KubeObject>(context, definition.type, { definition });
  const finish = (next: KubeObject): KubeObject => {
    next.metadata ??= {};
    definition.defaults?.(next);
    return next;
  };
  return (current, bytes) => thenDo(apply(current, bytes), finish);
}

const thenDo = <T>(value: T | Promise<T>, next: (value: T) => T): T | Promise<T> =>
  value instanceof Promise ? value.then(next) : next(value);

/**
 * Reads a status patch. The patched object shares every part that the patch does not touch with the current one, so
 * those parts must not be mutated.
 */
export async function readStatusPatch(
  context: RequestContext,
  definition: ResourceDefinition,
): Promise<Change<KubeObject>> {
  const { type, defaults } = definition;
  const apply = await readPatchOf<KubeObject>(context, type, { definition, sharesRest: true });
  return (current, bytes) =>
    thenDo(apply(current, bytes), (next) => {
      next.metadata = { ...next.metadata };
      if (defaults === undefined) return next;
      // Defaults may change any part of the object.
      const whole = cloneJson(next);
      defaults(whole);
      return { ...whole, ...sharedMembers(next, current) };
    });
}

function sharedMembers(next: KubeObject, current: KubeObject): Partial<KubeObject> {
  const present = current as unknown as Record<string, unknown>;
  return Object.fromEntries(Object.entries(next).filter(([name, value]) => value === present[name]));
}

/** Reads a patch for a kind that is not stored (Scale). Sets no defaults. */
export async function readPatchOf<T extends Partial<KubeObject>>(
  context: RequestContext,
  type: TypeReference,
  { definition, ...options }: { readonly sharesRest?: boolean; readonly definition?: ResourceDefinition } = {},
): Promise<Change<T>> {
  const contentType = context.request.headers.get("content-type");
  checkPatchOptions(context);
  const { item, audit } = context;
  const patch = item === undefined ? await readAuditedBody(context) : { parsed: item.content };
  if (item !== undefined) audit?.noteRequest(() => item.content);
  // managedFields are large and rarely patched. A patch that does not mention them is applied without them.
  const isAboutOwners = mentionsManagedFields(patch);
  const finish = ({ object, problems }: DecodeResult<T>): T => {
    reportFieldValidation(context, problems);
    return object;
  };
  return (current, bytes) => {
    const original = isAboutOwners ? current : stripManagedFields(current);
    const { offloader, size } = context;
    if (definition && offloader.isLarge(Math.max(bytes, size.bytes), definition)) {
      return offloader
        .run("patch", definition, { contentType, original, patch })
        .then((made) => finish(made as DecodeResult<T>));
    }
    return finish(applyPatch<T>({ contentType, original, patch, type, ...options }));
  };
}

function mentionsManagedFields(patch: Parameters<typeof applyPatch>[0]["patch"]): boolean {
  if (patch instanceof Uint8Array) return new TextDecoder().decode(patch).includes(owners);
  const { metadata } = (patch.parsed ?? {}) as { readonly metadata?: object };
  // A JSON patch names the field in its paths, and strategic merge directives name it in their keys.
  return Array.isArray(patch.parsed)
    ? JSON.stringify(patch.parsed).includes(owners)
    : Object.keys(metadata ?? {}).some((name) => name.includes(owners));
}

const owners = "managedFields";
