/** PATCH with `application/apply-patch+yaml`: server-side apply. Creates the object if it does not exist. */
import {
  badRequest,
  conflict,
  groupVersion,
  isReason,
  parseApplyConfiguration,
  type ParsedApplyConfiguration,
  type KubeObject,
} from "#api/index.ts";
import { accessDeniedError, requiredAttributes } from "../../authz/attributes.ts";
import { readAuditedBody } from "../../audit/bodies.ts";
import { addWarning, type RequestContext } from "../../context.ts";
import type { StoredObject } from "../../registry/object-store.ts";
import { resourceName } from "../../registry/keys.ts";
import type { UpdateStrategy } from "../../registry/update-strategy.ts";
import type { DeepReadonly } from "#lib/base/index.ts";
import { fieldValidationOf, isDryRun } from "./decode.ts";
import { checkPatchOptions } from "./field-manager.ts";
import {
  type ClientWriteRequest,
  checkNotTerminating,
  checkName,
  setNamespace,
  writeRequest,
  type ResourceRequest,
} from "../request.ts";
import { isCrdRequest, replacesPlaceholder } from "../placeholders.ts";

/** Maximum number of attempts if the object is created or deleted concurrently. */
const triesMax = 5;

interface ApplyBody {
  readonly configuration: ParsedApplyConfiguration["object"];
  readonly write: ClientWriteRequest & { readonly force: boolean };
  /** Reports duplicate keys according to `fieldValidation`. Called last, because other errors take precedence. */
  readonly checkStrictly: () => void;
}

export async function readApplyBody(request: ResourceRequest): Promise<ApplyBody> {
  const { context, definition } = request;
  const { offloader } = context;
  const force = checkPatchOptions(context);
  const write = { ...writeRequest(request, isDryRun(context)), force };
  const bytes = await readAuditedBody(context);
  const { object, problem, warning } = offloader.isLarge(bytes.length, definition)
    ? await offloader.run("readConfiguration", definition, { bytes })
    : parseApplyConfiguration(bytes);
  if (warning !== undefined) addWarning(context, warning);
  return {
    configuration: object,
    write,
    checkStrictly() {
      if (problem !== undefined) reportDuplicate(context, problem);
    },
  };
}

export async function applyPatchTo(
  request: ResourceRequest,
  strategy: UpdateStrategy,
): Promise<{ readonly stored: StoredObject; readonly isCreated: boolean }> {
  const { parts, definition, info } = request;
  const { registry } = parts;
  const { configuration, write, checkStrictly } = await readApplyBody(request);
  const { offloader, size } = request.context;
  const merge = (live: DeepReadonly<KubeObject>, bytes: number): Promise<KubeObject> => {
    if (!offloader.isLarge(Math.max(bytes, size.bytes), definition)) {
      return parts.fieldOwners.apply(definition, live, configuration, write);
    }
    const { manager, nowMs, subresource, force } = write;
    const plain = { manager, nowMs, subresource, force };
    return offloader.run("apply", definition, { live: live as KubeObject, configuration, write: plain });
  };
  const apply = async (live: DeepReadonly<KubeObject>, bytes: number): Promise<KubeObject> => {
    const next = await merge(live, bytes);
    checkStrictly();
    checkName(next, info.name);
    setNamespace(next, definition, info.namespace);
    definition.defaults?.(next);
    return next;
  };
  // `apply` has set managedFields.
  const owned = { ...write, manager: undefined };
  for (let tries = 1; ; tries++) {
    try {
      const isThere = info.subresource !== "" || (await registry.find(definition, info)) !== undefined;
      const isReplacement = isCrdRequest(request) && (await replacesPlaceholder(request, configuration));
      if (isThere && !isReplacement) {
        return { stored: await registry.update(definition, info, apply, { ...owned, strategy }), isCreated: false };
      }
      const creation = { ...request, info: { ...info, verb: "create" } };
      await authorizeCreation(request);
      checkNotTerminating(definition);
      const names = { apiVersion: groupVersion(definition), kind: definition.kind, metadata: {} };
      const object = await apply(names, 0);
      checkNoUid(request, object);
      const { client } = writeRequest(creation, write.dryRun);
      const stored = await registry.create(definition, object, { ...owned, client, isReplacement });
      return { stored, isCreated: true };
    } catch (error) {
      // The object was created or deleted since `find`.
      const isRace = info.subresource === "" && isReason(error, "AlreadyExists", "NotFound");
      if (!isRace || tries === triesMax) throw error;
    }
  }
}

function reportDuplicate(context: RequestContext, problem: string): void {
  const validation = fieldValidationOf(context);
  if (validation === "Strict") throw badRequest(`error strict decoding YAML: ${problem}`);
  if (validation === "Warn") addWarning(context, problem);
}

/** The chain authorized only the patch or update, not the creation. */
export async function authorizeCreation({ parts, context, info }: ResourceRequest): Promise<void> {
  for (const attributes of requiredAttributes({ ...info, verb: "create" }, context.url)) {
    const { allowed, reason } = await parts.authorizer.authorize(context.user, attributes);
    if (!allowed) throw accessDeniedError(context.user, attributes, reason);
  }
}

/** A configuration with a uid refers to an object that no longer exists. */
function checkNoUid({ definition, info }: ResourceRequest, { metadata }: KubeObject): void {
  if (!metadata.uid) return;
  const why = `uid mismatch: the provided object specified uid ${metadata.uid}, and no existing object was found`;
  throw conflict(resourceName(definition), info.name, why);
}
