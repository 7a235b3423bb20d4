/** Checks that the audit log records an attacker's request. */
import { expect } from "bun:test";

export interface SentRequest {
  /** The user that the credentials identify or claim to identify. */
  readonly user: string;
  readonly method: string;
  readonly path: string;
}

const verbs: Readonly<Record<string, RegExp>> = {
  GET: /^(get|list|watch)$/,
  HEAD: /^(get|list|head)$/,
  POST: /^(create|post)$/,
  PUT: /^(update|put)$/,
  PATCH: /^patch$/,
  DELETE: /^delete(collection)?$/,
};

// oxlint-disable-next-line typescript/no-explicit-any
export function expectAuditEvent(event: any, { user, method, path }: SentRequest, code: number): void {
  const { pathname } = new URL(`https://api.test${path}`);
  expect(event, `the audit log has no event for ${method} ${pathname}, which was answered with ${code}`).toBeDefined();
  // If no credentials are valid, the event has no user.
  const username = event.user?.username || (code === 401 ? user : "");
  expect({
    user: username,
    verb: event.verb,
    path: event.requestURI.split("?")[0],
    code: event.responseStatus?.code,
  }).toEqual({ user, verb: expect.stringMatching(verbs[method]!), path: pathname, code });
  const resource = event.objectRef?.resource;
  if (/^\/+apis?\/.+\/.+/.test(pathname)) expect(pathname.split("/").map(decodeURIComponent)).toContain(resource);
}
