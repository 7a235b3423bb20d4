/** Bodies for the levels Request and RequestResponse. They are decoded only when an event needs them. */
import { decodeBody, inProcessResponseObject, parseYamlDocuments, protobufMediaType } from "#api/index.ts";
import { parseJson } from "#lib/base/index.ts";
import { readBody, type RequestContext } from "../context.ts";
import { isLongRunning } from "../request-info.ts";
import type { AuditRecord } from "./record.ts";

/** Parsing larger bodies would block other requests. Their events are annotated as truncated instead. */
const bodyBytesMax = 1024 * 1024;

/** Reads the body of a request for a resource. */
export async function readAuditedBody(context: RequestContext): Promise<Uint8Array> {
  const bytes = await readBody(context);
  const { audit, request } = context;
  audit?.noteRequest(() => documentOf(audit, bytes, request.headers.get("content-type")));
  return bytes;
}

/** Returns the response to send, since a body can be read only once. */
export async function recordAuditResponse(
  context: RequestContext,
  record: AuditRecord,
  response: Response,
): Promise<Response> {
  const { answer } = context.item ?? {};
  if (answer !== undefined) record.noteResponse(() => answer.document());
  const local = inProcessResponseObject(response);
  if (local !== undefined) record.noteResponse(() => local);
  if (local !== undefined || response.body === null || isLongRunning(context.info)) return response;
  const bytes = new Uint8Array(await response.arrayBuffer());
  record.noteResponse(() => documentOf(record, bytes, response.headers.get("content-type")));
  return new Response(bytes, response);
}

function documentOf(record: AuditRecord, bytes: Uint8Array, contentType: string | null): unknown {
  if (bytes.length === 0) return undefined;
  if (bytes.length > bodyBytesMax) {
    record.annotate("audit.k8s.io/truncated", "true");
    return undefined;
  }
  try {
    if (contentType?.startsWith(protobufMediaType)) return decodeBody({ bytes, contentType }).object;
    const text = new TextDecoder().decode(bytes);
    return contentType?.includes("yaml") ? parseYamlDocuments(text)[0] : parseJson(text);
  } catch {
    // The handler's response already describes the problem.
    return undefined;
  }
}
