import { reservedGroupPrefix } from "./token-authenticator.ts";

const prefix = `${reservedGroupPrefix}node:`;

/**
 * Returns the group that a worker node's client certificates carry. Those certificates are valid for as long as the
 * cluster's record of that node contains their public key.
 */
export const workerGroup = (name: string): string => prefix + name;

/** Returns the worker name encoded in these groups, or undefined for other users. */
export const workerNameOf = (groups: readonly string[]): string | undefined =>
  groups.find((each) => each.startsWith(prefix))?.slice(prefix.length);
