/** Responses with single objects, lists and Statuses. */
import { concatBytes } from "#lib/base/index.ts";
import {
  typeOfObject,
  inProcessResponse,
  acceptsInProcessObjects,
  type ApiError,
  type KubeObject,
  type ResourceDefinition,
} from "#api/index.ts";
import type { ListMeta, Status } from "#api/types/meta.v1.ts";
import type { CacheEntry } from "../../cache/entry.ts";
import type { RequestContext } from "../../context.ts";
import type { StoredObject } from "../../registry/object-store.ts";
import {
  encodeDocument,
  encodeObject,
  inProcessObjectOf,
  newline,
  encodedObjectBytes,
  type ObjectFormat,
  protobufType,
  type ServedVersion,
} from "./encoders.ts";
import { toResponseForm } from "./forms.ts";
import { encodeEntries } from "./lists.ts";
import type { ProtobufMessageCache } from "./message-cache.ts";
import {
  acceptedEncoding,
  contentTypes,
  negotiateMediaType,
  negotiateEncoding,
  wantsPrettyPrint,
  type Encoding,
  type NegotiatedFormat,
} from "./negotiate.ts";
import type { IncludeObject } from "./table.ts";

export interface ObjectResponseOptions extends ServedVersion {
  readonly context: RequestContext;
}

/** Returns the encoding and form for the client. Throws NotAcceptable. */
export function negotiateObjectFormat(
  context: RequestContext,
  definition: ResourceDefinition,
  isList: boolean,
): NegotiatedFormat {
  const hasProtobuf = protobufType(definition) !== undefined;
  return negotiateMediaType(context.request.headers.get("accept"), { isList, hasProtobuf });
}

/** Returns one object in the form that the client accepts. The result is a promise if the object is large. */
export function objectResponse(
  options: ObjectResponseOptions,
  stored: StoredObject,
  code: number,
): Response | Promise<Response> {
  const { context, definition } = options;
  const { item } = context;
  if (item !== undefined) {
    item.answer = {
      bytes: () => encodedObjectBytes(options, stored, "json"),
      document: () => inProcessObjectOf(options, stored),
    };
    return itemResponse(code);
  }
  if (acceptsInProcessObjects(context.request)) return inProcessResponse(inProcessObjectOf(options, stored), code);
  const { encoding, form } = negotiateObjectFormat(context, definition, false);
  if (form === "object" && encoding === "json" && !wantsPrettyPrint(context.url, context.request.headers)) {
    return bytesResponse(encodedObjectBytes(options, stored, "json"), { encoding, code });
  }
  const format = { ...formatOf(context), form, encoding };
  const { offloader } = context;
  if (offloader.isLarge(stored.value.length, definition)) {
    const { value, revision } = stored;
    return offloader
      .run("encode", definition, { stored: { value, revision }, format })
      .then((bytes) => bytesResponse([bytes], { encoding, code }));
  }
  return bytesResponse([encodeObject(options, stored, format)], { encoding, code });
}

function formatOf({ url, request, nowMs }: RequestContext): Omit<ObjectFormat, "form" | "encoding"> {
  const asked = url.searchParams.get("includeObject");
  const includeObject = asked === "None" || asked === "Object" ? asked : "Metadata";
  return { includeObject, nowMs, isIndented: wantsPrettyPrint(url, request.headers) };
}

/** Responds with `entries` in order. Later changes of the cache do not affect the response. */
export async function listResponse(
  options: ObjectResponseOptions & { readonly messages?: ProtobufMessageCache },
  entries: readonly CacheEntry[],
  metadata: ListMeta,
): Promise<Response> {
  const { context, definition, messages } = options;
  const negotiated = negotiateObjectFormat(context, definition, true);
  const format = { ...formatOf(context), ...negotiated };
  const chunks = await encodeEntries(options, {
    entries,
    metadata,
    format,
    messages,
    pause: context.eventLoop.pauses(),
  });
  return bytesResponse(chunks, { encoding: negotiated.encoding, code: 200 });
}

/** Number of objects decoded per event loop turn, which takes tens of milliseconds. */
const objectsPerTurn = 1_000;

/**
 * Responds with a list to an in-process client. There may be a million objects to decode, so it yields to other
 * requests.
 */
export async function inProcessListResponse(
  options: ObjectResponseOptions,
  entries: readonly CacheEntry[],
  metadata: ListMeta,
  nextTurn: () => Promise<void>,
): Promise<Response> {
  const { form } = negotiateObjectFormat(options.context, options.definition, true);
  const objects: KubeObject[] = [];
  let decoded = 0;
  for (const entry of entries) {
    if (entry.retained === undefined && ++decoded % objectsPerTurn === 0) await nextTurn();
    objects.push(inProcessObjectOf(options, entry) as KubeObject);
  }
  const { definition } = options;
  return inProcessResponse(
    toResponseForm(objects, metadata, { ...formatOf(options.context), definition, form, isList: true }),
  );
}

/** Returns how much of each object a table row includes besides its cells. */
export const includeObjectOf = (context: RequestContext): IncludeObject => formatOf(context).includeObject;

/** Responds with an object that is computed from a stored one, such as a Scale. */
export function derivedResponse(context: RequestContext, definition: ResourceDefinition, object: KubeObject): Response {
  const { resourceVersion } = object.metadata;
  return derived(context, [object], { resourceVersion }, { definition, isList: false });
}

export function derivedListResponse(
  context: RequestContext,
  definition: ResourceDefinition,
  objects: readonly KubeObject[],
  metadata: ListMeta,
): Response {
  return derived(context, objects, metadata, { definition, isList: true });
}

function derived(
  context: RequestContext,
  objects: readonly KubeObject[],
  metadata: ListMeta,
  of: { readonly definition: ResourceDefinition; readonly isList: boolean },
): Response {
  const { encoding, form } = negotiateObjectFormat(context, of.definition, of.isList);
  const document = toResponseForm(objects, metadata, { ...formatOf(context), ...of, form });
  return documentResponse(context, document, { encoding, code: 200 });
}

/** Responds with other documents: subresource kinds, reviews and discovery. */
export function jsonResponse(context: RequestContext, document: object, code = 200): Response {
  const accept = context.request.headers.get("accept");
  const isBuiltIn = typeOfObject(document) !== undefined;
  // Documents without a Kubernetes kind, such as the version, are sent as JSON whatever the client accepts.
  const encoding = isBuiltIn ? negotiateEncoding(accept) : (acceptedEncoding(accept, false) ?? "json");
  return documentResponse(context, document, { encoding, code });
}

export function documentResponse(
  { url, request, item }: RequestContext,
  document: object,
  of: { readonly encoding: Encoding; readonly code: number },
): Response {
  const { encoding, code } = of;
  if (item !== undefined) {
    item.answer = { bytes: () => [encodeDocument(document, "json")], document: () => document };
    return itemResponse(code);
  }
  const bytes = encodeDocument(document, encoding, wantsPrettyPrint(url, request.headers));
  return bytesResponse(encoding === "json" ? [bytes, newline] : [bytes], of);
}

const itemResponses = new Map<number, Response>();

/** Returns a response shared by all items with the same code, because only the code is read. */
function itemResponse(code: number): Response {
  let response = itemResponses.get(code);
  if (response === undefined) itemResponses.set(code, (response = new Response(null, { status: code })));
  return response;
}

function bytesResponse(
  chunks: readonly Uint8Array[],
  { encoding, code }: { readonly encoding: Encoding; readonly code: number },
): Response {
  const headers = { "content-type": contentTypes[encoding] };
  const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
  if (length > streamedBytesMin) return new Response(streamOf(chunks), { status: code, headers });
  const body = concatBytes(chunks);
  return new Response(body, { status: code, headers: { ...headers, "content-length": String(length) } });
}

/** Longer responses are streamed, because copying one in a single step would block other requests. */
const streamedBytesMin = 8 * 1024 * 1024;
const streamChunkBytes = 512 * 1024;

function streamOf(chunks: readonly Uint8Array[]): ReadableStream<Uint8Array> {
  let next = 0;
  return new ReadableStream({
    pull(controller) {
      const first = next;
      for (let length = 0; next < chunks.length && length < streamChunkBytes; next++) length += chunks[next]!.length;
      if (next > first) controller.enqueue(concatBytes(chunks.slice(first, next)));
      if (next === chunks.length) controller.close();
    },
  });
}

/** Returns an error in an encoding that the client accepts, falling back to JSON. */
export function statusResponse(error: ApiError, accept: string | null = null): Response {
  const encoding = acceptedEncoding(accept, true) ?? "json";
  const bytes = encodeDocument(error.status, encoding);
  const response = bytesResponse(encoding === "json" ? [bytes, newline] : [bytes], { encoding, code: error.code });
  const retryAfter = error.status.details?.retryAfterSeconds;
  if (retryAfter !== undefined) response.headers.set("retry-after", String(retryAfter));
  return response;
}

export function successStatus(details?: Status["details"], code = 200): Status {
  return { kind: "Status", apiVersion: "v1", metadata: {}, status: "Success", ...(details ? { details } : {}), code };
}
