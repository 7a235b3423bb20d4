/** `reason` is a part of the message that only the check under attack produces. */
export type ExpectedRejection = readonly [code: number, reason: string];

/** The authorizer's refusal. `target` is a resource, or a path that starts with a slash. */
export const forbiddenRejection = (verb: string, target: string): ExpectedRejection => [
  403,
  `cannot ${verb} ${target.startsWith("/") ? "path" : "resource"} "${target}"`,
];

/** The authenticator gives no details. */
export const unauthorizedRejection: ExpectedRejection = [401, "Unauthorized"];

export const revokedCertRejection: ExpectedRejection = [401, "the client certificate was revoked"];
