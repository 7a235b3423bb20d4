/**
 * Collects audit data about one request from the chain, handlers and admission. Requests at level None have no record.
 */
import type { Status } from "#api/types/meta.v1.ts";
import type { RequestInfo } from "../request-info.ts";
import { truncateAuditText, hasSecrets } from "./secrets.ts";
import { type AuditLevel, auditLevels, type RequestAuditConfig } from "./policy.ts";

export interface AuditObjectReference {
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
export type AuditBodyReader = () => unknown;

export class AuditRecord {
  readonly treatment: RequestAuditConfig;
  /** The policy's level, capped at Metadata for requests whose bodies contain secrets. */
  readonly level: AuditLevel;
  readonly hasSecrets: boolean;
  readonly annotations: Record<string, string> = {};
  object: AuditObjectReference | undefined;
  requestBody: AuditBodyReader | undefined;
  responseBody: AuditBodyReader | undefined;
  /** The response, if it is a successful Status. */
  status: Partial<Status> = {};
  /** True if there is an annotation other than the authorization decision. */
  isAnnotated = false;
  /** The handler has read the body. */
  hasBody = false;
  #stream: Stream | undefined;

  constructor(treatment: RequestAuditConfig, info: RequestInfo) {
    this.treatment = treatment;
    this.hasSecrets = hasSecrets(info);
    this.level = this.hasSecrets && treatment.level !== "None" ? "Metadata" : treatment.level;
  }

  /** Reports whether events are logged at `level` or higher. */
  has(level: AuditLevel): boolean {
    return auditLevels.indexOf(this.level) >= auditLevels.indexOf(level);
  }

  /** The first value for a key wins. */
  annotate(key: string, value: string): void {
    this.annotations[key] ??= truncateAuditText(value);
    this.isAnnotated = true;
  }

  /** Notes the object in the request, or the created one. */
  noteObject({ name, namespace, uid, resourceVersion }: AuditObjectReference): void {
    this.object = { name, namespace, uid, resourceVersion };
  }

  noteRequest(body: AuditBodyReader): void {
    this.hasBody = true;
    if (this.has("Request")) this.requestBody = body;
  }

  noteStatus(status: Status): void {
    this.status = status;
  }

  noteResponse(body: AuditBodyReader): void {
    if (this.has("RequestResponse")) this.responseBody = body;
  }

  /** Marks the response as streaming. Call the returned function when it ends. */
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

  /** Calls back immediately if there is no stream or it has already ended. */
  whenEnded(callback: () => void): void {
    if (this.#stream === undefined || this.#stream.hasEnded) callback();
    else this.#stream.onEnd = callback;
  }
}
