import { ownGroupPrefix } from "./token-authenticator.ts";

const prefix = `${ownGroupPrefix}node:`;

/**
 * Returns a group in the client certificates of a worker. Such a certificate is valid as long as the record of the node
 * has its key.
 */
export const workerGroup = (name: string): string => prefix + name;

/** Returns the name of the worker that has these groups, or undefined for all other users. */
export const workerOf = (groups: readonly string[]): string | undefined =>
  groups.find((each) => each.startsWith(prefix))?.slice(prefix.length);
