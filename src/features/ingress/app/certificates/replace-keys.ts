/**
 * Replaces the Ingress's stolen keys, for `agent rotate-credentials`. Call `replaceIngressCa` and
 * `expireHostCertificates`, wait for the certificates controller, and then call `deactivateAcmeAccount`. Each can be repeated.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { type Client, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { isReason, isWriteRejected, keyOf } from "#api/index.ts";
import { builtInIngressClassName } from "#api/kubun/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { type Clock, errorMessage } from "#lib/base/index.ts";
import { crossSign } from "#lib/pki/index.ts";
import { readCaDomains } from "../../api/read-ca-domains.ts";
import {
  accountSecretName,
  caSecretName,
  crossCertificateKey,
  encodeSecretData,
  ingressSecretNamespace as namespace,
  certificatePairOf,
  readExternalAccount,
  tlsSecretDataOf,
} from "../../controllers/ingress/certificate-secrets.ts";
import { acmeSettings, certificateAnnotations } from "../../controllers/ingress/host-certificates.ts";
import { createAcmeClient, createIngressCa } from "./host-certificates.ts";

const { secrets, ingressClasses } = resourceReferences;
const merge = { type: "merge" } as const;

/** Returns the Secrets whose keys these functions replace, as `namespace/name`. */
export const listIngressSecrets = async (client: Client): Promise<readonly string[]> => [
  ...(await listHostCertificates(client)).map(keyOf),
  ...[caSecretName, accountSecretName].map((name) => `${namespace}/${name}`),
];

/** The old CA signs the new one, so that its clients keep working. Returns false if there is no Ingress CA. */
export async function replaceIngressCa(client: Client, clock: Clock, rotationId: string): Promise<boolean> {
  const secret = await undefinedIfNotFound(client.get(secrets, { namespace, name: caSecretName }));
  if (secret === undefined) return false;
  if (secret.metadata.annotations?.[certificateAnnotations.rotation] === rotationId) return true;
  const { cert: certificate, key } = certificatePairOf(secret);
  const next = await createIngressCa(clock, await readCaDomains(client), rotationId);
  const data = encodeSecretData({
    ...tlsSecretDataOf(next),
    [crossCertificateKey]: await crossSign({ certificate, key }, next.cert),
  });
  const metadata = {
    ...secret.metadata,
    annotations: { ...secret.metadata.annotations, [certificateAnnotations.rotation]: rotationId },
  };
  await client.update(secrets, { ...secret, metadata, data });
  return true;
}

/**
 * Makes every certificate that kubun has issued due for renewal, which replaces its key. A tenant can make any Secret
 * look like one, so a Secret that cannot be changed is skipped.
 *
 * @returns the skipped Secrets, as `namespace/name: cause`
 */
export async function expireHostCertificates(client: Client, rotationId: string): Promise<readonly string[]> {
  const skipped: string[] = [];
  for (const { metadata, data, immutable } of await listHostCertificates(client)) {
    if (metadata.annotations![certificateAnnotations.rotation] === rotationId) continue;
    const marks = {
      [certificateAnnotations.rotation]: rotationId,
      [certificateAnnotations.renewAt]: expired,
      ...(isIssuedByAcme({ metadata }) && {
        [certificateAnnotations.replacedCertificate]: data?.["tls.crt"]?.slice(0, chainBytesMax),
      }),
    };
    const refusal = immutable ? "it is immutable" : await tryAnnotate(client, { metadata }, marks);
    if (refusal !== undefined) skipped.push(`${keyOf({ metadata })}: ${refusal}`);
  }
  return skipped;
}

/** Returns why the API server has rejected the change, if it has. */
async function tryAnnotate(client: Client, { metadata }: Secret, annotations: object): Promise<string | undefined> {
  const name = { namespace: metadata.namespace, name: metadata.name };
  try {
    await undefinedIfNotFound(client.patch(secrets, name, { metadata: { annotations } }, merge));
    return undefined;
  } catch (error) {
    if (isWriteRejected(error) || isReason(error, "Conflict")) return errorMessage(error);
    throw error;
  }
}

const expired = "2000-01-01T00:00:00Z";
const chainBytesMax = 16 * 1024;

/** Returns the certificates that still have their old key. The controller renews only those that a route uses. */
export const findExpiredCertificates = async (client: Client): Promise<readonly Secret[]> =>
  (await listHostCertificates(client)).filter(isExpired);

const isExpired = ({ metadata }: Secret): boolean => metadata.annotations![certificateAnnotations.renewAt] === expired;

export const isIssuedByAcme = ({ metadata }: Secret): boolean =>
  metadata.annotations![certificateAnnotations.issuer] === "acme";

async function listHostCertificates(client: Client): Promise<readonly Secret[]> {
  const { items } = await client.list(secrets, { fieldSelector: "type=kubernetes.io/tls" });
  return items.filter(({ metadata }) => metadata.annotations?.[certificateAnnotations.issuer] !== undefined);
}

/**
 * Revokes the replaced ACME certificates, and deactivates the account, whose authorizations would let a thief order new
 * ones. The next order creates a new account.
 *
 * @returns the requests to the ACME server that failed. They must not keep the rotation from ending.
 */
export async function deactivateAcmeAccount(client: Client, clock: Clock): Promise<readonly string[]> {
  const account = await undefinedIfNotFound(client.get(secrets, { namespace, name: accountSecretName }));
  if (account === undefined) return [];
  const acme = acmeSettings(
    (await undefinedIfNotFound(client.get(ingressClasses, { name: builtInIngressClassName })))?.metadata ?? {},
  );
  const refusals = acme ? [] : ["deactivate the ACME account: ACME is turned off, so its server is unknown"];
  const attempt = (what: string, request: Promise<void>): Promise<unknown> =>
    request.catch((error: unknown) => refusals.push(`${what}: ${errorMessage(error)}`));
  if (acme !== undefined) {
    // Most CAs find an existing account without its binding, so a broken Secret must not stop a rotation.
    const externalAccount = await readExternalAccount(client).catch(() => undefined);
    const server = createAcmeClient(clock, { ...acme, externalAccount }, atob(account.data!["key"]!));
    const all = await listHostCertificates(client);
    // A tenant can put any certificate into the annotation, so never revoke one that is being served.
    const holders = new Map(all.map((secret) => [servableLeafOf(secret)?.fingerprint256, secret]));
    for (const secret of all) {
      const replaced = leafOf(secret.metadata.annotations![certificateAnnotations.replacedCertificate]);
      if (replaced === undefined) continue;
      const task = `revoke the old certificate of ${keyOf(secret)}`;
      const holder = holders.get(replaced.fingerprint256);
      // A tenant can also copy a stolen certificate and its key into a Secret, which must not silently keep it valid.
      if (holder && holder !== secret) refusals.push(`${task}: the Secret ${keyOf(holder)} still contains it`);
      if (holder) continue;
      await attempt(task, server.revoke(replaced.raw));
      // An annotation that remains only causes another request in the next rotation.
      await tryAnnotate(client, secret, { [certificateAnnotations.replacedCertificate]: null });
    }
    await attempt("deactivate the ACME account", server.deactivate());
  }
  // Nodes answer every HTTP-01 challenge for the key with this thumbprint, also at another ACME server.
  const patch = { metadata: { annotations: { [certificateAnnotations.thumbprint]: null } } };
  await undefinedIfNotFound(client.patch(ingressClasses, { name: builtInIngressClassName }, patch, merge));
  await undefinedIfNotFound(client.delete(secrets, { namespace, name: accountSecretName }));
  return refusals;
}

/** Returns undefined unless `chain` is PEM in base64. */
function leafOf(chain = ""): X509Certificate | undefined {
  try {
    return new X509Certificate(atob(chain));
  } catch {
    return undefined;
  }
}

/** Returns undefined unless the Secret has the certificate's key. Anyone can download the certificate alone. */
function servableLeafOf({ data }: Secret): X509Certificate | undefined {
  try {
    const leaf = leafOf(data?.["tls.crt"]);
    return leaf?.checkPrivateKey(createPrivateKey(atob(data?.["tls.key"] ?? ""))) ? leaf : undefined;
  } catch {
    return undefined;
  }
}
