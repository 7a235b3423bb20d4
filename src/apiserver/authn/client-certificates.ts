/** Which client certificates are still accepted. A certificate cannot be taken back, but its key can be forgotten. */
import type { Storage } from "#store/mvcc/index.ts";
import { nodeNameOf } from "../authz/node-authorizer.ts";
import type { ApiServerOptions } from "../options.ts";
import { readKubeletKeys } from "../registry/lifecycle/kubelet-keys.ts";
import type { CertificateUser } from "../types.ts";

/** Undefined means that the certificate is accepted at once, which holds for all that are not of nodes. */
export type IsAccepted = (user: CertificateUser) => Promise<boolean> | undefined;

/** `ofMembers` knows the nodes that have joined by a join token. All others have their keys by a request. */
export function certificateCheck(storage: Storage, ofMembers: ApiServerOptions["isAccepted"]): IsAccepted {
  return (user) => {
    const node = user.publicKey === undefined ? undefined : nodeNameOf(user);
    const known = ofMembers?.(user);
    if (node === undefined) return known?.then((isAccepted) => isAccepted ?? true);
    const key = user.publicKey!.replace(/-----[^-]+-----|\s/g, "");
    const hasKey = async (serializable: boolean) => (await readKubeletKeys(storage, node, serializable)).includes(key);
    return Promise.resolve(known).then(
      // This replica may not have the newest certificates yet.
      async (isAccepted) => isAccepted ?? ((await hasKey(true)) || hasKey(false)),
    );
  };
}
