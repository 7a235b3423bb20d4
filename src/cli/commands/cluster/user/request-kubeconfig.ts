import { type CredentialRequest, type IssuedCredential, type UserCredential, usersPath } from "#api/kubun/index.ts";
import { formatUserKubeconfig } from "#app/index.ts";
import { kubeconfigDataDirectory } from "#cli/connection/local-node.ts";
import type { Session } from "#cli/connection/session.ts";
import { readJson } from "#lib/base/index.ts";
import { createKey } from "#lib/pki/index.ts";

/**
 * Creates a key, and has the cluster sign it. The kubeconfig has the session's server URL, unless the session uses a
 * node's own kubeconfig, whose URL may work only on that node.
 */
export async function requestKubeconfig(
  session: Pick<Session, "client" | "server" | "kubeconfig">,
  request: Omit<CredentialRequest, "publicKey">,
): Promise<UserCredential & { readonly kubeconfig: string }> {
  const { key, publicKey } = createKey();
  const response = await session.client.raw(usersPath, {
    method: "POST",
    body: JSON.stringify({ ...request, publicKey }),
  });
  const { certificate, ca, endpoints, ...credential } = (await readJson(response)) as IssuedCredential;
  const server = kubeconfigDataDirectory(session.kubeconfig) === undefined ? session.server : undefined;
  const kubeconfig = await formatUserKubeconfig({
    endpoints,
    server,
    ca,
    client: { certificate, key },
    user: request.name,
    namespace: request.namespace,
  });
  return { ...credential, kubeconfig };
}
