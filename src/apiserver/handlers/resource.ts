/** Requests for resources: one handler per verb for all kinds, and the subresources that return their parent. */
import {
  type KubeObject,
  methodNotAllowed,
  unknownPath,
  acceptsInProcessObjects,
  type ResourceDefinition,
  type Subresource,
  badRequest,
} from "#api/index.ts";
import { lookupTable } from "#lib/base/index.ts";
import type { AuditRecord } from "../audit/record.ts";
import { addWarning, type RequestContext } from "../context.ts";
import type { ApiServerMetrics } from "../metrics.ts";
import type { StoredObject } from "../registry/object-store.ts";
import { resourceName } from "../registry/keys.ts";
import { httpExchangeOf } from "../remote-address.ts";
import { checkPathSegments, type ResourceRequestInfo } from "../request-info.ts";
import { mainStrategy, statusStrategy, subresourceStrategy, type UpdateStrategy } from "../registry/update-strategy.ts";
import { applyPatchTo } from "./write/apply.ts";
import { readComponentStatuses } from "./component-statuses.ts";
import { handleCreate } from "./write/create.ts";
import { isDryRun } from "./write/decode.ts";
import { deleteCollection, deleteObject } from "./write/delete.ts";
import { inProcessEncoders, protobufType, watchEncoders } from "./response/encoders.ts";
import { isApply } from "./write/field-manager.ts";
import { updateResource } from "./write/update.ts";
import { listCacheEntries } from "./read/list.ts";
import { negotiateEncoding, negotiateStream, streamContentTypes } from "./response/negotiate.ts";
import { historyHandler } from "./read/history.ts";
import { readPatch, readStatusPatch } from "./write/patch.ts";
import {
  checkNotTerminating,
  checkName,
  selectionPredicateOf,
  setNamespace,
  writeRequest,
  type ResourceRequest,
} from "./request.ts";
import {
  includeObjectOf,
  listResponse,
  inProcessListResponse,
  negotiateObjectFormat,
  objectResponse,
} from "./response/responses.ts";
import type { ApiServerDependencies } from "./api-server-dependencies.ts";
import { subresourceHandlers } from "./subresources.ts";
import { findVirtualResource } from "./unstored-kinds.ts";
import { openWatchStream } from "./read/watch.ts";
import { hidePlaceholderFromHelm, isCrdRequest } from "./placeholders.ts";

export async function handleResource(
  parts: ApiServerDependencies,
  context: RequestContext,
  info: ResourceRequestInfo,
): Promise<Response> {
  const definition = parts.versions.find(info) ?? (await findNew(parts, info));
  if (definition === undefined) throw unknownPath();
  const { custom } = definition;
  if (custom?.deprecation !== undefined) {
    addWarning(context, custom.deprecation);
    context.audit?.annotate("k8s.io/deprecated", "true");
  }
  if (info.verb === "create") checkNotTerminating(definition);
  checkScope(definition, info);
  checkPathSegments(info);
  // `requestInfo` sets namespace and name for the path of a Namespace; its key has no namespace.
  const own = definition.namespaced ? info : { ...info, namespace: "" };
  const request: ResourceRequest = { parts, context, info: own, definition };
  checkAccept(request);
  if (isCrdRequest(request)) await hidePlaceholderFromHelm(request);
  const readHistory = historyHandler(request);
  if (readHistory !== undefined) return readHistory(request);
  return info.subresource === "" ? handleMain(request) : handleSubresource(request);
}

/**
 * Waits for the cache to catch up, then looks again. Another server may already serve a custom resource that this
 * server's cache lacks.
 */
async function findNew(
  { versions, cache }: ApiServerDependencies,
  info: ResourceRequestInfo,
): Promise<ResourceDefinition | undefined> {
  // Custom resource groups always contain a dot.
  if (!info.group.includes(".")) return undefined;
  await cache.fresh();
  return versions.find(info);
}

function checkScope(definition: ResourceDefinition, info: ResourceRequestInfo): void {
  const isNamespaceItself = definition.group === "" && definition.plural === "namespaces";
  if (!definition.namespaced && info.namespace !== "" && !isNamespaceItself) throw unknownPath();
  if (definition.namespaced && info.namespace === "" && info.name !== "") throw unknownPath();
}

/** Throws NotAcceptable before the write, because a client must not get 406 for a write that succeeded. */
function checkAccept({ context, info, definition }: ResourceRequest): void {
  if (!writes.has(info.verb)) return;
  const accept = context.request.headers.get("accept");
  if (Object.hasOwn(subresourceHandlers, info.subresource) || findVirtualResource(definition))
    negotiateEncoding(accept);
  else negotiateObjectFormat(context, definition, info.verb === "deletecollection");
}

const writes: ReadonlySet<string> = new Set(["create", "update", "patch", "delete", "deletecollection"]);

function handleMain(request: ResourceRequest): Promise<Response> {
  const { context, info, definition } = request;
  const handler = findVirtualResource(definition)?.answer ?? handlerOf(definition, info.verb);
  const isOnName = info.name !== "";
  const wantsName = info.verb !== "create" && info.verb !== "list" && info.verb !== "deletecollection";
  const isAllNamespacesWrite = definition.namespaced && info.namespace === "" && info.verb === "create";
  if (handler === undefined || (isOnName !== wantsName && info.verb !== "watch") || isAllNamespacesWrite) {
    throw methodNotAllowed(resourceName(definition), context.request.method.toLowerCase());
  }
  if (!definition.verbs.some((verb) => verb === info.verb)) {
    throw methodNotAllowed(resourceName(definition), info.verb);
  }
  return handler(request);
}

const handlerOf = ({ group, plural }: ResourceDefinition, verb: string) =>
  group === "" && plural === "componentstatuses" ? readComponentStatuses : mainHandlers[verb];

const mainHandlers = lookupTable<(request: ResourceRequest) => Promise<Response>>({
  create: handleCreate,
  get,
  list: listObjects,
  watch: watchObjects,
  update: (request) => put(request, mainStrategy),
  patch: (request) => patch(request, mainStrategy),
  delete: deleteObject,
  deletecollection: deleteCollection,
});

function handleSubresource(request: ResourceRequest): Promise<Response> {
  const { context, info, definition } = request;
  const subresource = definition.subresources.find((each) => each.name === info.subresource);
  if (subresource === undefined || (info.rest !== "" && subresource.name !== "proxy")) throw unknownPath();
  const own = subresourceHandlers[subresource.name];
  if (own !== undefined) return own(request, subresource);
  if (!subresource.verbs.some((verb) => verb === info.verb) || info.name === "") {
    throw methodNotAllowed(resourceName(definition), context.request.method.toLowerCase());
  }
  return handleParentSubresource(request, subresource);
}

/** Handles subresources that read and write their parent with their own strategy, such as status and finalize. */
function handleParentSubresource(request: ResourceRequest, subresource: Subresource): Promise<Response> {
  const strategy = subresource.name === "status" ? statusStrategy : subresourceStrategy(subresource);
  switch (request.info.verb) {
    case "get":
      return get(request);
    case "update":
      return put(request, strategy);
    case "patch":
      return patch(request, strategy);
    default:
      throw methodNotAllowed(resourceName(request.definition), request.info.verb);
  }
}

async function get(request: ResourceRequest): Promise<Response> {
  const { parts, definition, info } = request;
  return answer(request, await parts.registry.get(definition, info), 200);
}

async function put(request: ResourceRequest, strategy: UpdateStrategy): Promise<Response> {
  const { stored, isCreated } = await updateResource(request, strategy);
  return answer(request, stored, isCreated ? 201 : 200);
}

async function patch(request: ResourceRequest, strategy: UpdateStrategy): Promise<Response> {
  const { parts, context, definition, info } = request;
  if (isApply(context)) {
    const { stored, isCreated } = await applyPatchTo(request, strategy);
    return answer(request, stored, isCreated ? 201 : 200);
  }
  const dryRun = isDryRun(context);
  const apply = await (strategy === statusStrategy ? readStatusPatch : readPatch)(context, definition);
  const stored = await parts.registry.update(
    definition,
    info,
    async (current, bytes) => {
      const next = await apply(current as KubeObject, bytes);
      if (!next.metadata.name) throw badRequest(`the patch removes the name of the object (${info.name})`);
      checkName(next, info.name);
      setNamespace(next, definition, info.namespace);
      return next;
    },
    { ...writeRequest(request, dryRun), strategy },
  );
  return answer(request, stored, 200);
}

async function listObjects(request: ResourceRequest): Promise<Response> {
  const { parts, context, definition } = request;
  negotiateObjectFormat(context, definition, true);
  const parameters = context.url.searchParams;
  const selection = selectionPredicateOf(request);
  const { entries, metadata } = await listCacheEntries({
    ...parts,
    selection,
    parameters,
    pageKeys: parts.limits.listPageKeys,
  });
  const options = { ...parts, context, definition };
  if (!acceptsInProcessObjects(context.request)) return listResponse(options, entries, metadata);
  const nextTurn = () => new Promise<void>((resolve) => void parts.world.clock.after(0, resolve));
  return inProcessListResponse(options, entries, metadata, nextTurn);
}

async function watchObjects(request: ResourceRequest): Promise<Response> {
  const { parts, context, definition } = request;
  const accept = context.request.headers.get("accept");
  const { form, encoding } = negotiateStream(accept, protobufType(definition) !== undefined);
  const includeObject = includeObjectOf(context);
  const { versions, metrics } = parts;
  const isLocal = form !== "table" && acceptsInProcessObjects(context.request);
  const { clock } = parts.world;
  const stream = await openWatchStream({
    ...parts,
    selection: selectionPredicateOf(request),
    encoders: isLocal
      ? inProcessEncoders({ versions, definition }, form)
      : watchEncoders({ versions, definition, form, encoding, includeObject, clock }),
    parameters: context.url.searchParams,
    signal: context.request.signal,
    isLocal,
    versions,
    exchange: httpExchangeOf(context.request),
    onOpen: watchObserver(metrics, definition, context.audit),
  });
  return new Response(stream as ReadableStream<Uint8Array>, {
    headers: { "content-type": streamContentTypes[encoding] },
  });
}

/** A separate function, so that an open watch does not retain its request through a closure. */
function watchObserver(metrics: ApiServerMetrics, definition: ResourceDefinition, audit: AuditRecord | undefined) {
  return () => {
    const counted = metrics.watchStarted(definition);
    if (audit === undefined) return counted;
    const audited = audit.beginStream();
    return (why: string) => {
      counted(why);
      audited();
    };
  };
}

function answer(
  { parts, context, definition }: ResourceRequest,
  stored: StoredObject,
  code: number,
): Response | Promise<Response> {
  return objectResponse({ context, versions: parts.versions, definition }, stored, code);
}
