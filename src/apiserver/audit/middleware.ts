/**
 * Audit middleware:
 *
 *     auditResponse ─► … ─► authentication ─► auditRequest ─► impersonation ─► …
 *
 * `auditRequest` evaluates the policy and logs RequestReceived. `auditResponse` logs the response, whichever middleware
 * or handler produced it. Watches and other streams are logged when they start and when they end.
 */
import { ApiError, internalError } from "#api/index.ts";
import { credentialIdExtra } from "#api/kubun/index.ts";
import type { Status } from "#api/types/meta.v1.ts";
import { type Clock, errorMessage } from "#lib/base/index.ts";
import type { Handler, RequestContext } from "../context.ts";
import { remoteAddressOf } from "../remote-address.ts";
import { isLongRunning } from "../request-info.ts";
import type { AuditLog } from "./audit-log.ts";
import { auditEvent, auditedObjectName } from "./event.ts";
import type { AuditStage } from "./policy.ts";
import { AuditRecord } from "./record.ts";

type Middleware = (context: RequestContext, next: Handler) => Promise<Response>;
/**
 * Undefined means that there is nothing to wait for. False means that an event which the request needs could not be
 * stored.
 */
type Written = Promise<boolean> | undefined;

export interface AuditMiddleware {
  readonly auditResponse: Middleware;
  readonly auditRequest: Middleware;
}

export function auditMiddleware(log: AuditLog | undefined, clock: Pick<Clock, "monotonicMs">): AuditMiddleware {
  if (log === undefined) return { auditResponse: (context, next) => next(context), auditRequest: markAuthenticated };
  const journal = new Journal(log, clock);
  return {
    async auditResponse(context, next) {
      // A batch item would otherwise inherit the batch's record.
      context.audit = undefined;
      let response: Response;
      try {
        response = await next(context);
      } catch (error) {
        const written = journal.failed(context, error);
        if (written !== undefined) await written;
        throw error;
      }
      return context.audit === undefined ? response : journal.answered(context, context.audit, response);
    },
    auditRequest(context, next) {
      context.authenticatedUser ??= context.user;
      const record = journal.recordFor(context);
      if (record === undefined) return next(context);
      context.audit = record;
      if (context.tokenAnnotation) record.annotate(context.tokenAnnotation.key, context.tokenAnnotation.value);
      const written = journal.reached(context, record, "RequestReceived");
      if (written === undefined) return next(context);
      return written.then((isWritten) => {
        if (isWritten) return next(context);
        log.requestRejected();
        throw internalError(new Error("failed to store audit event"));
      });
    },
  };
}

const markAuthenticated: Middleware = (context, next) => {
  context.authenticatedUser ??= context.user;
  return next(context);
};

class Journal {
  readonly #log: AuditLog;
  readonly #clock: Pick<Clock, "monotonicMs">;

  constructor(log: AuditLog, clock: Pick<Clock, "monotonicMs">) {
    this.#log = log;
    this.#clock = clock;
  }

  /** Returns undefined at level None. */
  recordFor({ authenticatedUser, info, url }: RequestContext): AuditRecord | undefined {
    const treatment = this.#log.treatmentOf(authenticatedUser, info, () => auditedObjectName(info, url));
    return treatment.level === "None" ? undefined : new AuditRecord(treatment, info);
  }

  reached(context: RequestContext, record: AuditRecord, stage: AuditStage, status?: Partial<Status>): Written {
    if (record.treatment.omitted.has(stage)) return undefined;
    const afterMs = stage === "RequestReceived" ? 0 : this.#clock.monotonicMs() - context.arrivalMs;
    return this.#log.process(auditEvent(context, record, { stage, afterMs, status }));
  }

  /** Returns the response to send, wrapped so that the end of a stream is logged. */
  async answered(context: RequestContext, record: AuditRecord, response: Response): Promise<Response> {
    const status = { ...record.status, code: context.tunnel === undefined ? response.status : 101 };
    if (!isLongRunning(context.info)) {
      await this.reached(context, record, "ResponseComplete", status);
      return response;
    }
    await this.reached(context, record, "ResponseStarted", status);
    const observed = record.treatment.omitted.has("ResponseComplete")
      ? response
      : observeEnd(context, record, response);
    record.whenEnded(() => void this.reached(context, record, "ResponseComplete", status));
    return observed;
  }

  failed(context: RequestContext, error: unknown): Written {
    const isKnown = error instanceof ApiError;
    if (context.authenticatedUser === undefined) return isKnown ? this.#notAuthenticated(context, error) : undefined;
    const record = context.audit ?? (isKnown ? this.#refusal(context, error) : undefined);
    if (record === undefined) return undefined;
    if (record === context.audit && this.#isFlood(context, error)) return undefined;
    if (!isKnown) return this.reached(context, record, "Panic", panicStatus(error));
    if (!isLongRunning(context.info)) return this.reached(context, record, "ResponseComplete", error.status);
    const started = this.reached(context, record, "ResponseStarted", error.status);
    const complete = this.reached(context, record, "ResponseComplete", error.status);
    return started && complete ? started.then(() => complete) : (started ?? complete);
  }

  /** As upstream, requests without a valid user only reach the stage ResponseStarted. */
  #notAuthenticated(context: RequestContext, error: ApiError): Written {
    const ofPolicy = this.recordFor(context);
    const record = ofPolicy ?? this.#refusal(context, error);
    if (record === undefined || (ofPolicy !== undefined && this.#isFlood(context, error))) return undefined;
    const { connectionUser } = context;
    if (connectionUser !== undefined) record.annotate(certificateAnnotation, connectionUser.username);
    if (connectionUser?.certificate) record.annotate(credentialIdExtra, connectionUser.certificate.id);
    const isRefused = error.code === 401;
    const status = isRefused ? { ...error.status, message: attemptedMethods(context) } : error.status;
    return this.reached(context, record, isRefused ? "ResponseStarted" : "ResponseComplete", status);
  }

  /**
   * Reports whether this client has exceeded the rate limit for logged rejections. The limit also applies to requests
   * that the policy matches. The default policy logs requests for Secrets, and anyone can send such requests to flood
   * the log.
   */
  #isFlood({ request, authenticatedUser }: RequestContext, error: unknown): boolean {
    const isDenied = error instanceof ApiError && (error.code === 401 || error.code === 403);
    return isDenied && this.#log.omitsRefusal(authenticatedUser?.username ?? "", remoteAddressOf(request));
  }

  /** Creates a record for a rejected request whose policy level is None. */
  #refusal(context: RequestContext, { code }: ApiError): AuditRecord | undefined {
    if (code < 400 || code >= 500 || ordinaryCodes.has(code)) return undefined;
    const { info, request, authenticatedUser } = context;
    if (!this.#log.logsRefusal(authenticatedUser?.username ?? "", remoteAddressOf(request))) return undefined;
    return new AuditRecord({ level: "Metadata", omitted: new Set(), omitManagedFields: true }, info);
  }
}

/** Not found, conflict, expired and throttled responses are routine for every client. */
const ordinaryCodes: ReadonlySet<number> = new Set([404, 409, 410, 429]);

/** Identifies the owner of a certificate that is valid but revoked. */
const certificateAnnotation = "authentication.kubun.dev/certificate";

function panicStatus(error: unknown): Partial<Status> {
  const message = `APIServer panic'd: ${errorMessage(error)}`;
  return { status: "Failure", message, reason: "InternalError", code: 500 };
}

function attemptedMethods({ request: { headers }, url, connectionUser }: RequestContext): string {
  const authorization = headers.get("authorization") ?? "";
  const methods = [
    ...(/^basic /i.test(authorization) ? ["basic"] : []),
    ...(/^bearer /i.test(authorization) ? ["bearer"] : []),
    ...(url.searchParams.get("access_token") ? ["access_token"] : []),
    ...(connectionUser === undefined ? [] : ["x509"]),
  ];
  if (methods.length === 0) return "Authentication failed, no credentials provided";
  return `Authentication failed, attempted: ${methods.join(", ")}`;
}

/** Watches report their end themselves (`AuditRecord.beginStream`). */
function observeEnd(context: RequestContext, record: AuditRecord, response: Response): Response {
  if (record.isStreaming) return response;
  const { tunnel } = context;
  if (tunnel !== undefined) {
    const readable = withEnd(tunnel.stream.readable, record.beginStream());
    context.tunnel = { ...tunnel, stream: { ...tunnel.stream, readable } };
    return response;
  }
  if (response.body === null) return response;
  return new Response(withEnd(response.body as ReadableStream<Uint8Array>, record.beginStream()), response);
}

/** Wraps a stream so that `onEnd` is called once when it ends, fails or is canceled. */
function withEnd<T>(stream: ReadableStream<T>, onEnd: () => void): ReadableStream<T> {
  const reader = stream.getReader();
  return new ReadableStream<T>(
    {
      async pull(controller) {
        try {
          const { done, value } = await reader.read();
          if (!done) return controller.enqueue(value);
          controller.close();
        } catch (error) {
          controller.error(error);
        }
        onEnd();
      },
      cancel(reason) {
        onEnd();
        return reader.cancel(reason);
      },
    },
    // The source has a queue of its own.
    { highWaterMark: 0 },
  );
}
