import { ownGroupPrefix } from "./token-authenticator.ts";

const prefix = `${ownGroupPrefix}node:`;

/**
 * A group in the client certificates of a worker. Such a certificate is valid as long as the record of the node has its
 * key.
 */
export const workerGroup = (name: string): string => prefix + name;

/** The name of the worker that has these groups. Undefined for all other users. */
export const workerOf = (groups: readonly string[]): string | undefined =>
  groups.find((each) => each.startsWith(prefix))?.slice(prefix.length);
