/** Maps store errors to Statuses. This is the only file that does. */
import {
  ApiError,
  badRequest,
  expired,
  formatMicroTime,
  internalError,
  requestEntityTooLarge,
  serverTimeout,
  serviceUnavailable,
  timeout,
  type ResourceName,
} from "#api/index.ts";
import { unreachable } from "#lib/base/index.ts";
import { HistoryError, StorageError } from "#store/mvcc/index.ts";

/** Returns other errors unchanged. The chain logs them and responds with InternalError. */
export function statusOfStorageError(error: unknown, of: ResourceName, operation: string): unknown {
  if (!(error instanceof StorageError)) return error;
  switch (error.type) {
    case "Compacted":
      return expired("The resourceVersion for the provided list is too old.");
    case "FutureRevision":
      return timeout(`Too large resource version: ${error.message}`);
    case "NotLeader":
    case "ProposalDropped":
      return serverTimeout(of, operation);
    case "OutcomeUnknown":
      // The write may have happened, so the message must not say that it failed.
      return timeout("request did not complete within the allotted timeout; its outcome is unknown");
    case "TooLarge":
      return requestEntityTooLarge(storeValueBytesMax);
    case "NoSpace":
      return serviceUnavailable("the store is out of space");
    case "Closed":
      return serviceUnavailable("the store is closed");
    case "LeaseNotFound":
    case "LeaseExists":
    case "KeyNotFound":
    case "DuplicateKey":
      return internalError(error);
    default:
      return unreachable(error.type);
  }
}

/** Like `mapStorageErrors`, for history errors. */
export async function mapHistoryErrors<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    throw error instanceof HistoryError ? statusOfHistoryError(error) : error;
  }
}

function statusOfHistoryError({ type, message, oldest }: HistoryError): ApiError {
  switch (type) {
    case "Future":
      return badRequest(`at: ${message}`);
    case "Unavailable":
      return serviceUnavailable(message);
    case "TooOld":
    case "Gap": {
      const from = oldest && `; it begins with revision ${oldest.revision} at ${formatMicroTime(oldest.timeMs)}`;
      return expired(`${message}${from ?? ""}`);
    }
  }
}

export const storeValueBytesMax = 1.5 * 1024 * 1024;

export async function mapStorageErrors<T>(of: ResourceName, operation: string, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    throw error instanceof ApiError ? error : statusOfStorageError(error, of, operation);
  }
}

/** Returns 504 with the cause that clients check before they list again. */
export function tooLargeResourceVersion(wanted: number, current: number): ApiError {
  return new ApiError({
    kind: "Status",
    apiVersion: "v1",
    metadata: {},
    status: "Failure",
    message: `Timeout: Too large resource version: ${wanted}, current: ${current}`,
    reason: "Timeout",
    details: {
      causes: [{ reason: "ResourceVersionTooLarge", message: "Too large resource version" }],
      retryAfterSeconds: 1,
    },
    code: 504,
  });
}
