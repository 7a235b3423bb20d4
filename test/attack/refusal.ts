/** `reason` is a part of the message that only the check under attack produces. */
export type Refusal = readonly [code: number, reason: string];

/** The authorizer's refusal. `target` is a resource, or a path that starts with a slash. */
export const denied = (verb: string, target: string): Refusal => [
  403,
  `cannot ${verb} ${target.startsWith("/") ? "path" : "resource"} "${target}"`,
];

/** The authenticator gives no details. */
export const unauthenticated: Refusal = [401, "Unauthorized"];

export const revoked: Refusal = [401, "the client certificate was revoked"];
