/** Turns directory and S3 errors into readable messages. */
import { errorMessage, lookupTable } from "#lib/base/index.ts";

export const codeOf = (error: unknown): string =>
  String((error as { readonly code?: unknown } | undefined)?.code ?? "");

const directoryCauses = lookupTable<string>({
  ENOSPC: "its disk is full",
  EDQUOT: "the quota on its disk is used up",
  EROFS: "its file system is read-only",
  EACCES: "this user may not write there",
  ENOTDIR: "part of the path is not a directory",
  EEXIST: "part of the path is not a directory",
  EIO: "its disk reports errors",
});

export function toDirectorySnapshotError(directory: string, error: unknown): unknown {
  const code = codeOf(error);
  if (!/^E[A-Z]+$/.test(code)) return error;
  const cause = directoryCauses[code] ? `${directoryCauses[code]} (${code})` : errorMessage(error);
  return new Error(`cannot write to ${directory}: ${cause}`, { cause: error });
}

const s3Causes: readonly (readonly [code: RegExp, cause: string])[] = [
  [/MISSING_CREDENTIALS/, "cannot be used without AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"],
  [/AccessDenied|InvalidAccessKeyId|SignatureDoesNotMatch|Token/, "rejects the credentials, or they lack permission"],
  [/AuthorizationHeaderMalformed|PermanentRedirect/, "is in another region; name it with --s3-region"],
  [/NoSuchBucket/, "has no such bucket"],
  [/NoSuchKey/, "has no such file"],
  [/Quota|StorageFull|InsufficientStorage/, "is full"],
  [/CERT|TLS|SSL|SIGNATURE/, "has no certificate that this machine trusts"],
  [/Connection|Socket|Timeout|DNS|^E(CONN|HOST|NET|NOTFOUND|TIMEDOUT|AI_)/, "is unreachable"],
  [/ForeignAnswer/, "does not answer as S3 does; check the endpoint"],
];

export function toS3SnapshotError(
  where: { readonly target: string; readonly endpoint?: string | undefined },
  error: unknown,
) {
  const code = codeOf(error);
  const cause = s3Causes.find(([pattern]) => pattern.test(code))?.[1] ?? "refuses the request";
  const detail = [code, errorMessage(error)].filter((part) => part !== "").join(": ");
  // The endpoint URL may contain a password.
  const at = where.endpoint === undefined ? "" : ` at ${where.endpoint.replace(/\/\/[^/]*@/, "//")}`;
  return new Error(`${where.target}: the S3 store${at} ${cause} (${detail})`, { cause: error });
}
