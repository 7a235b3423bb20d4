import { StorageError } from "#store/mvcc/index.ts";

/** The result of every request to a member that has called `onFatal`. */
export class MemberFailedError extends StorageError {
  constructor(cause: unknown) {
    const detail = cause instanceof Error ? `: ${cause.message}` : "";
    super("OutcomeUnknown", `the member has failed; the write may or may not have happened${detail}`, { cause });
  }
}
