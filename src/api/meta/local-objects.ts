/**
 * Requests and responses within one process can carry objects instead of JSON, which saves encoding and decoding. A
 * client marks a request that accepts objects. If the API server is in another process, the response has JSON as usual.
 * The objects are shared, so they must not be changed.
 */
import type { KubeObject, WatchEventType } from "./object.ts";

export interface InProcessWatchEvent {
  readonly type: WatchEventType;
  readonly object: KubeObject;
}

/** Requests that accept objects. This is not a header, so that other processes cannot set it. */
const accepting = new WeakSet<Request>();
const sent = new WeakMap<Request, object>();
const documents = new WeakMap<Response, object>();

export function acceptInProcessObjects(request: Request): void {
  accepting.add(request);
}

export function acceptsInProcessObjects(request: Request): boolean {
  return accepting.has(request);
}

/** Sends an object instead of a body. The API server must be in the same process. */
export function attachInProcessObject(request: Request, object: object): void {
  sent.set(request, object);
}

export function inProcessRequestObject(request: Request): object | undefined {
  return sent.get(request);
}

/** Returns a response with an object instead of a body, for a request that accepts objects. */
export function inProcessResponse(document: object, status = 200): Response {
  const response = new Response(null, { status });
  documents.set(response, document);
  return response;
}

/** Returns the object of a response, or undefined if the response has a body instead. */
export function inProcessResponseObject(response: Response): object | undefined {
  return documents.get(response);
}
