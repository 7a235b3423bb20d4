/**
 * API errors: one constructor per reason, and `isReason` to test for one. Reasons, codes and messages match upstream
 * (API conventions, "Response Status Kind"), because kubectl and client-go depend on them.
 */
import { errorMessage } from "#lib/base/index.ts";
import type { Status, StatusCause } from "../types/meta.v1.ts";

export type StatusReason =
  | "BadRequest"
  | "Unauthorized"
  | "Forbidden"
  | "NotFound"
  | "MethodNotAllowed"
  | "NotAcceptable"
  | "AlreadyExists"
  | "Conflict"
  | "Gone"
  | "Expired"
  | "Invalid"
  | "RequestEntityTooLarge"
  | "UnsupportedMediaType"
  | "TooManyRequests"
  | "InternalError"
  | "ServiceUnavailable"
  | "ServerTimeout"
  | "Timeout";

/** Identifies a resource in a message: its plural name and API group (empty for core). */
export interface ResourceName {
  readonly group: string;
  readonly resource: string;
}

export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly status: Status;
  constructor(status: Status, cause?: unknown) {
    super(status.message ?? status.reason ?? "error", { cause });
    this.status = status;
  }
  get code(): number {
    return this.status.code ?? 500;
  }
  get reason(): string {
    return this.status.reason ?? "";
  }
}

export function isReason(error: unknown, ...reasons: readonly StatusReason[]): error is ApiError {
  return error instanceof ApiError && (reasons as readonly string[]).includes(error.reason);
}

/** Reports whether the server refuses this particular write, so that an operation on many objects should skip it. */
export const isWriteRejected = (error: unknown): error is ApiError =>
  isReason(error, "Invalid", "Forbidden", "BadRequest", "RequestEntityTooLarge");

/** Reports whether a create failed because the namespace is being deleted, in which case retrying is pointless. */
export function isNamespaceTerminating(error: unknown): boolean {
  return (
    isReason(error, "Forbidden") &&
    (error.status.details?.causes ?? []).some((each) => each.reason === "NamespaceTerminating")
  );
}

/** An error in one field. Validation returns a list of these and never throws. */
export interface FieldError {
  readonly type: FieldErrorType;
  /** Field path, such as `spec.containers[0].image`. */
  readonly field: string;
  /** The invalid value, which some error types print. */
  readonly value?: unknown;
  readonly detail: string;
}

export type FieldErrorType =
  | "FieldValueRequired"
  | "FieldValueInvalid"
  | "FieldValueDuplicate"
  | "FieldValueForbidden"
  | "FieldValueNotSupported"
  | "FieldValueNotFound"
  | "FieldValueTooLong"
  | "FieldValueTooMany"
  | "FieldValueTypeInvalid";

const fieldErrorPrefix: Record<FieldErrorType, string> = {
  FieldValueRequired: "Required value",
  FieldValueInvalid: "Invalid value",
  FieldValueDuplicate: "Duplicate value",
  FieldValueForbidden: "Forbidden",
  FieldValueNotSupported: "Unsupported value",
  FieldValueNotFound: "Not found",
  FieldValueTooLong: "Too long",
  FieldValueTooMany: "Too many",
  FieldValueTypeInvalid: "Invalid value",
};

export const required = (field: string, detail = ""): FieldError => ({ type: "FieldValueRequired", field, detail });
export const invalidValue = (field: string, value: unknown, detail: string): FieldError => ({
  type: "FieldValueInvalid",
  field,
  value,
  detail,
});
export const duplicate = (field: string, value: unknown): FieldError => ({
  type: "FieldValueDuplicate",
  field,
  value,
  detail: "",
});
export const forbiddenField = (field: string, detail: string): FieldError => ({
  type: "FieldValueForbidden",
  field,
  detail,
});
export const notSupported = (field: string, value: unknown, supported: readonly string[]): FieldError => ({
  type: "FieldValueNotSupported",
  field,
  value,
  detail: supported.length > 0 ? `supported values: ${supported.map((each) => JSON.stringify(each)).join(", ")}` : "",
});
export const fieldNotFound = (field: string, value: unknown): FieldError => ({
  type: "FieldValueNotFound",
  field,
  value,
  detail: "",
});
export const tooLong = (field: string, maxBytes: number): FieldError => ({
  type: "FieldValueTooLong",
  field,
  detail: `may not be more than ${maxBytes} bytes`,
});
export const tooMany = (field: string, actual: number, max: number): FieldError => ({
  type: "FieldValueTooMany",
  field,
  value: actual,
  detail: `must have at most ${max} items`,
});

/** Returns `Invalid value: "x": must be …` without the field path, as in StatusCause.message. */
export function fieldErrorBody(error: FieldError): string {
  const prefix = fieldErrorPrefix[error.type];
  const showsValue =
    error.type !== "FieldValueRequired" && error.type !== "FieldValueForbidden" && error.type !== "FieldValueTooLong";
  const value = showsValue && error.value !== undefined ? `: ${formatFieldValue(error.value)}` : "";
  return `${prefix}${value}${error.detail ? `: ${error.detail}` : ""}`;
}

export function formatFieldError(error: FieldError): string {
  return `${error.field}: ${fieldErrorBody(error)}`;
}

function formatFieldValue(value: unknown): string {
  return typeof value === "string" ? JSON.stringify(value) : (JSON.stringify(value) ?? String(value));
}

interface FailureOptions {
  readonly details?: Status["details"];
  readonly cause?: unknown;
}

function failure(code: number, reason: StatusReason, message: string, options: FailureOptions = {}): ApiError {
  const status: Status = { kind: "Status", apiVersion: "v1", metadata: {}, status: "Failure", message, reason, code };
  if (options.details) status.details = options.details;
  return new ApiError(status, options.cause);
}

/** Returns a text such as `pods` or `deployments.apps`. */
export function qualifiedResource(of: ResourceName): string {
  return of.group === "" ? of.resource : `${of.resource}.${of.group}`;
}

function detailsOf(of: ResourceName, name: string): Status["details"] {
  return { ...(name ? { name } : {}), ...(of.group ? { group: of.group } : {}), kind: of.resource };
}

export const badRequest = (message: string): ApiError => failure(400, "BadRequest", message);
export const unauthorized = (message = "Unauthorized"): ApiError => failure(401, "Unauthorized", message);

export function forbidden(of: ResourceName, name: string, why: string): ApiError {
  const what = name ? `${qualifiedResource(of)} ${JSON.stringify(name)}` : qualifiedResource(of);
  return failure(403, "Forbidden", `${what} is forbidden: ${why}`, { details: detailsOf(of, name) });
}

export function notFound(of: ResourceName, name: string): ApiError {
  const message = `${qualifiedResource(of)} ${JSON.stringify(name)} not found`;
  return failure(404, "NotFound", message, { details: detailsOf(of, name) });
}

/**
 * Returns the error for unknown paths and kinds. kubectl reports this message as "the server doesn't have a resource
 * type".
 */
export const unknownPath = (): ApiError =>
  failure(404, "NotFound", "the server could not find the requested resource", { details: {} });

export function methodNotAllowed(of: ResourceName, verb: string): ApiError {
  const message = `${verb} is not supported on resources of kind ${JSON.stringify(qualifiedResource(of))}`;
  return failure(405, "MethodNotAllowed", message, { details: detailsOf(of, "") });
}

export const notAcceptable = (accepted: readonly string[]): ApiError =>
  failure(406, "NotAcceptable", `only the following media types are accepted: ${accepted.join(", ")}`);

export function alreadyExists(of: ResourceName, name: string): ApiError {
  const message = `${qualifiedResource(of)} ${JSON.stringify(name)} already exists`;
  return failure(409, "AlreadyExists", message, { details: detailsOf(of, name) });
}

export function conflict(of: ResourceName, name: string, why: string): ApiError {
  const message = `Operation cannot be fulfilled on ${qualifiedResource(of)} ${JSON.stringify(name)}: ${why}`;
  return failure(409, "Conflict", message, { details: detailsOf(of, name) });
}

/** The resourceVersion in an update is not the latest. */
export const optimisticLockConflict = (of: ResourceName, name: string): ApiError =>
  conflict(of, name, "the object has been modified; please apply your changes to the latest version and try again");

/** Server-side apply would change fields of other managers. */
export const applyConflict = (causes: StatusCause[], message: string): ApiError =>
  failure(409, "Conflict", message, { details: { causes } });

/** 410: the resourceVersion or continue token is too old. Clients respond by relisting. */
export const expired = (message: string): ApiError => failure(410, "Expired", message);

export interface InvalidObject {
  readonly group: string;
  /** Upstream prints the kind here, not the resource. */
  readonly kind: string;
  readonly name: string;
}

export function invalid(of: InvalidObject, errors: readonly FieldError[]): ApiError {
  const causes: StatusCause[] = errors.map((each) => ({
    reason: each.type,
    message: fieldErrorBody(each),
    field: each.field,
  }));
  const texts = errors.map(formatFieldError);
  const joined = texts.length === 1 ? texts[0] : `[${texts.join(", ")}]`;
  const kind = of.group === "" ? of.kind : `${of.kind}.${of.group}`;
  const details = { name: of.name, ...(of.group ? { group: of.group } : {}), kind: of.kind, causes };
  return failure(422, "Invalid", `${kind} ${JSON.stringify(of.name)} is invalid: ${joined}`, { details });
}

export const requestEntityTooLarge = (maxBytes: number): ApiError =>
  failure(413, "RequestEntityTooLarge", `Request entity too large: limit is ${maxBytes}`);
export const unsupportedMediaType = (supported: readonly string[]): ApiError =>
  failure(
    415,
    "UnsupportedMediaType",
    `the body of the request was in an unknown format - accepted media types include: ${supported.join(", ")}`,
  );
export const tooManyRequests = (
  message: string,
  retryAfterSeconds: number,
  causes: readonly StatusCause[] = [],
): ApiError =>
  failure(429, "TooManyRequests", message, {
    details: { retryAfterSeconds, ...(causes.length > 0 ? { causes: [...causes] } : {}) },
  });
export const internalError = (cause: unknown): ApiError =>
  failure(500, "InternalError", `Internal error occurred: ${errorMessage(cause)}`, {
    cause,
  });
export const serviceUnavailable = (message: string): ApiError => failure(503, "ServiceUnavailable", message);
export const serverTimeout = (of: ResourceName, operation: string): ApiError =>
  failure(
    500,
    "ServerTimeout",
    `The ${operation} operation against ${qualifiedResource(of)} could not be completed at this time, please try again.`,
    { details: { ...detailsOf(of, ""), retryAfterSeconds: 1 } },
  );
export const timeout = (message: string): ApiError => failure(504, "Timeout", `Timeout: ${message}`);
