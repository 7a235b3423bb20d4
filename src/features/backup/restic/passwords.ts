/**
 * Derives repository passwords from the user's password (docs/internals/backups.md#passwords-and-pinned-keys). All
 * passwords are in base64.
 */
import { scrypt } from "node:crypto";
import { trimPassword } from "./invocation.ts";

/**
 * Returns the password of a node's repository. The node learns this password, and therefore the repository's master
 * key.
 */
export const deriveNodePassword = (userPassword: string, nodeName: string): Promise<string> =>
  derive(userPassword, `kubun backup of the node ${nodeName}`);

/** Returns the password that kubun uses for the cluster repository. It never leaves the servers. */
export const deriveClusterPassword = (userPassword: string): Promise<string> =>
  derive(trimPassword(userPassword), "kubun backup of the cluster");

/** scrypt (RFC 7914) makes it expensive to guess the user's password from a derived password. */
function derive(userPassword: string, purpose: string): Promise<string> {
  return new Promise((resolve, reject) => {
    scrypt(Uint8Array.fromBase64(userPassword), purpose, 32, { N: 2 ** 14, r: 8, p: 1 }, (error, key) =>
      error ? reject(error) : resolve(btoa(key.toHex())),
    );
  });
}
