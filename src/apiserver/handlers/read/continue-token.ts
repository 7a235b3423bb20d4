/** The continue token of a list, in the format of upstream (base64url of JSON). Clients do not read it. */
import { badRequest } from "#api/index.ts";

export interface ContinuePosition {
  /** -1 means the current revision, so that the list may be inconsistent. */
  readonly revision: number;
  /** `start` is the first key to return, relative to the prefix of the resource, as a binary string. */
  readonly start: string;
}

const version = "meta.k8s.io/v1";

export function encodeContinue({ revision, start }: ContinuePosition): string {
  return btoa(JSON.stringify({ v: version, rv: revision, start: btoa(start) }))
    .replaceAll("+", "-")
    .replaceAll("/", "_")
    .replace(/=+$/, "");
}

export function decodeContinue(token: string): ContinuePosition {
  try {
    const { v, rv, start } = JSON.parse(atob(token.replaceAll("-", "+").replaceAll("_", "/"))) as Record<
      string,
      unknown
    >;
    if (v !== version || typeof rv !== "number" || typeof start !== "string") throw new TypeError("not a position");
    if (!Number.isSafeInteger(rv) || rv === 0 || rv < -1) throw new TypeError("not a revision");
    return { revision: rv, start: atob(start) };
  } catch {
    throw badRequest("continue key is not valid");
  }
}
