/** What the chain, handlers and admission note about one audited request. Requests at level None have no record. */
import type { Status } from "#api/types/meta.v1.ts";
import type { RequestInfo } from "../request-info.ts";
import { bounded, hasSecrets } from "./secrets.ts";
import { type Level, levels, type Treatment } from "./policy.ts";

export interface NotedObject {
  readonly name?: string | undefined;
  readonly namespace?: string | undefined;
  readonly uid?: string | undefined;
  readonly resourceVersion?: string | undefined;
}

interface Stream {
  hasEnded: boolean;
  onEnd: (() => void) | undefined;
}

/** Returns the body as a document; undefined if there is none, or none that can be read. */
export type ReadBody = () => unknown;

export class AuditRecord {
  readonly treatment: Treatment;
  /** The level is that of the policy, or Metadata for requests whose bodies have secrets. */
  readonly level: Level;
  readonly hasSecrets: boolean;
  readonly annotations: Record<string, string> = {};
  object: NotedObject | undefined;
  requestBody: ReadBody | undefined;
  responseBody: ReadBody | undefined;
  /** A successful response that is a Status is kept here. */
  status: Partial<Status> = {};
  /** Something besides the decision about access has an annotation. */
  isAnnotated = false;
  /** The handler has read the body. */
  hasBody = false;
  #stream: Stream | undefined;

  constructor(treatment: Treatment, info: RequestInfo) {
    this.treatment = treatment;
    this.hasSecrets = hasSecrets(info);
    this.level = this.hasSecrets && treatment.level !== "None" ? "Metadata" : treatment.level;
  }

  /** Returns whether events have everything that `level` logs. */
  has(level: Level): boolean {
    return levels.indexOf(this.level) >= levels.indexOf(level);
  }

  /** The first value of a key stays. */
  annotate(key: string, value: string): void {
    this.annotations[key] ??= bounded(value);
    this.isAnnotated = true;
  }

  /** Notes the object in the request, or the created one. */
  noteObject({ name, namespace, uid, resourceVersion }: NotedObject): void {
    this.object = { name, namespace, uid, resourceVersion };
  }

  noteRequest(body: ReadBody): void {
    this.hasBody = true;
    if (this.has("Request")) this.requestBody = body;
  }

  noteStatus(status: Status): void {
    this.status = status;
  }

  noteResponse(body: ReadBody): void {
    if (this.has("RequestResponse")) this.responseBody = body;
  }

  /** Marks a response that goes on after its start. Call the returned function at its end. */
  beginStream(): () => void {
    const stream: Stream = { hasEnded: false, onEnd: undefined };
    this.#stream = stream;
    return () => {
      if (stream.hasEnded) return;
      stream.hasEnded = true;
      stream.onEnd?.();
    };
  }

  get isStreaming(): boolean {
    return this.#stream !== undefined;
  }

  /** Calls back at once if there is no stream, or if it has ended. */
  whenEnded(callback: () => void): void {
    if (this.#stream === undefined || this.#stream.hasEnded) callback();
    else this.#stream.onEnd = callback;
  }
}
