/**
 * `POST /apis/kubun.dev/v1alpha1/batch`: many small writes in one request. Each item is authorized, admitted, counted
 * and answered like a separate request, and fails independently. Many items start in the same event loop turn, so the
 * store syncs them to disk together. Each item still gets its own revision, because a watch can resume only after a
 * whole revision and not in the middle of one.
 */
import {
  badRequest,
  decodeBody,
  inProcessResponse,
  methodNotAllowed,
  inProcessRequestObject,
  acceptsInProcessObjects,
} from "#api/index.ts";
import { concatBytes, readJson } from "#lib/base/index.ts";
import type { RequestTimeout } from "../../request-timeout.ts";
import { addWarning, type BatchItem, readBody, type RequestContext } from "../../context.ts";
import { isLongRunning, requestInfo, type RequestInfo, type ResourceRequestInfo } from "../../request-info.ts";
import { contentTypes } from "../response/negotiate.ts";
import { encodeText } from "../../registry/stored.ts";

export const batchResource = { group: "kubun.dev", version: "v1alpha1", resource: "batch" } as const;

/** One request in a batch, as sent by the client. */
interface SentItem {
  readonly method: string;
  /** Includes the query. */
  readonly path: string;
  /** The patch type. Other bodies are JSON. */
  readonly contentType?: string;
  readonly body?: unknown;
}

/** Larger batches are rejected, because they delay other requests. */
export const batchItemsMax = 1_000;

/** This many pods from an out-of-process client block the thread for about 20 ms. */
const itemsPerTurn = 64;

/**
 * Maximum total size of the item responses, since a small patch can return a large object. Beyond it, successful items
 * return only their code.
 */
const answerBytesMax = 16 * 1024 * 1024;

type Serve = (item: RequestContext) => Promise<Response>;

const writes: ReadonlySet<string> = new Set(["create", "update", "patch", "delete"]);

export function isBatch(info: RequestInfo): info is ResourceRequestInfo {
  if (info.type !== "resource" || info.resource !== batchResource.resource) return false;
  const { group, version, namespace, name } = info;
  return group === batchResource.group && version === batchResource.version && namespace === "" && name === "";
}

/** Estimates the number of items before the body is read. */
export function batchSize({ request }: RequestContext): number {
  const { items }: SentBatch = inProcessRequestObject(request) ?? {};
  return Array.isArray(items) ? items.length : Number(request.headers.get("content-length") ?? "0") / itemBytes;
}

/** Size of a typical item. */
const itemBytes = 1024;

/** `serve` runs the part of the chain after authentication. */
export async function handleBatch(context: RequestContext, serve: Serve, limit: RequestTimeout): Promise<Response> {
  const { request } = context;
  if (request.method !== "POST") throw methodNotAllowed(batchResource, request.method.toLowerCase());
  const requestOf = requestFactory(request);
  const items = (await readItems(context)).map((item, index) => itemContext(context, item, { index, requestOf }));
  if (acceptsInProcessObjects(request)) {
    const documents = items.map((item) => documentOf(item, serve));
    context.work = Promise.allSettled(documents);
    return inProcessResponse({ ...typeOfResult, items: withTimeLimit(documents, context.work, limit) });
  }
  const answering: Promise<readonly Uint8Array[]>[] = [];
  const budget = { bytesLeft: answerBytesMax };
  for (const [index, item] of items.entries()) {
    if (index % itemsPerTurn === itemsPerTurn - 1) await context.eventLoop.yield();
    answering.push(bytesOf(item, serve, budget));
  }
  const answers = await Promise.all(answering);
  const chunks = answers.flatMap((answer, index) => (index === 0 ? answer : [comma, ...answer]));
  const head = encodeText(`${JSON.stringify(typeOfResult).slice(0, -1)},"items":[`);
  const body = concatBytes([head, ...chunks, encodeText("]}\n")]) as Uint8Array<ArrayBuffer>;
  return new Response(body, {
    headers: { "content-type": contentTypes.json, "content-length": String(body.length) },
  });
}

/** For in-process clients, each item has its own promise, which rejects on timeout. */
function withTimeLimit(
  documents: readonly Promise<object>[],
  work: Promise<unknown>,
  limit: RequestTimeout,
): readonly Promise<object>[] {
  const answers = documents.map((document) => {
    const answer = Promise.withResolvers<object>();
    document.then(answer.resolve, answer.reject);
    return answer;
  });
  const cancel = limit((error) => answers.forEach(({ reject }) => reject(error)));
  void work.then(cancel);
  return answers.map(({ promise }) => promise);
}

const typeOfResult = { apiVersion: `${batchResource.group}/${batchResource.version}`, kind: "BatchResult" };
const comma = encodeText(",");

/** In smaller batches, no item can be large. */
const batchBytesMeasured = 64 * 1024;

/** In-process clients send objects, not text, so their size is not known yet. */
const isSmallText = ({ size }: RequestContext): boolean => size.bytes > 0 && size.bytes < batchBytesMeasured;

interface SentBatch {
  readonly items?: unknown;
}

async function readBatch(context: RequestContext): Promise<SentBatch> {
  const bytes = await readBody(context);
  const contentType = context.request.headers.get("content-type");
  const { object, problems, warning } = decodeBody<SentBatch>({ bytes, contentType });
  if (warning !== undefined) addWarning(context, warning);
  if (problems.length > 0) throw badRequest(`strict decoding error: ${problems.join(", ")}`);
  return object;
}

async function readItems(context: RequestContext): Promise<readonly SentItem[]> {
  const { items }: SentBatch = inProcessRequestObject(context.request) ?? (await readBatch(context));
  if (!Array.isArray(items)) throw badRequest("items must be a list of requests: method, path, body");
  if (items.length > batchItemsMax) {
    throw badRequest(`a batch has at most ${batchItemsMax} items; this one has ${items.length}`);
  }
  return items as readonly SentItem[];
}

/** Returns the JSON of one item's response: code, warnings and body. */
async function bytesOf(
  context: ItemContext,
  serve: Serve,
  budget: { bytesLeft: number },
): Promise<readonly Uint8Array[]> {
  const response = await serve(context);
  const { answer } = context.item;
  const warnings = context.warnings.length === 0 ? "" : `"warnings":${JSON.stringify(context.warnings)},`;
  const body =
    response.ok && budget.bytesLeft < 0
      ? [noBody]
      : (answer?.bytes() ?? [new Uint8Array(await response.arrayBuffer())]);
  for (const { length } of body) budget.bytesLeft -= length;
  context.item.answer = undefined;
  return [encodeText(`{"code":${response.status},${warnings}"body":`), ...body, closing];
}

async function documentOf(context: ItemContext, serve: Serve): Promise<object> {
  const response = await serve(context);
  const { answer } = context.item;
  const { warnings } = context;
  return {
    code: response.status,
    ...(warnings.length === 0 ? {} : { warnings }),
    body: answer?.document() ?? (await readJson(response)),
  };
}

const closing = encodeText("}");
const noBody = encodeText("null");

type ItemContext = RequestContext & { readonly item: BatchItem };
type RequestFactory = (method: string, contentType: string | undefined) => Request;

/** Items have no headers of their own. Items with the same method and content type share one Request. */
function requestFactory({ url, headers }: Request): RequestFactory {
  const made = new Map<string, Request>();
  return (method, contentType = "") => {
    const sort = `${method} ${contentType}`;
    let request = made.get(sort);
    if (request === undefined) {
      // The user agent is the default field manager.
      const own = new Headers({ "user-agent": headers.get("user-agent") ?? "" });
      if (contentType !== "") own.set("content-type", contentType);
      made.set(sort, (request = new Request(url, { method, headers: own })));
    }
    return request;
  };
}

/** Throws if the item is malformed. At that point no item of the batch has started. */
function itemContext(
  context: RequestContext,
  item: SentItem,
  { index, requestOf }: { readonly index: number; readonly requestOf: RequestFactory },
): ItemContext {
  const { method, path, contentType, body } = item ?? {};
  const where = `items[${index}]`;
  if (typeof method !== "string" || typeof path !== "string" || !/^\/(?!\/)/.test(path)) {
    throw badRequest(`${where}: method and path are required`);
  }
  const url = new URL(path, context.url);
  const info = requestInfo(method, url);
  if (info?.type !== "resource" || !writes.has(info.verb) || isLongRunning(info) || isBatch(info)) {
    throw badRequest(`${where}: ${method} ${path} is not a write of one object`);
  }
  return {
    ...context,
    id: `${context.id}/${index}`,
    url,
    info,
    warnings: [],
    tunnel: undefined,
    isProxied: false,
    isUpgradable: false,
    request: requestOf(method, contentType),
    item: { content: body, answer: undefined },
    size: { bytes: isSmallText(context) ? 0 : context.offloader.sizeOf(body) },
  };
}
