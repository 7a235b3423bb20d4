/**
 * Bootstrap tokens and the `cluster-info` ConfigMap, which token holders use to discover the cluster. It contains a
 * kubeconfig without credentials and one signature per token. Pure.
 */
import { joinHostPort } from "#lib/base/index.ts";
import { dumpYaml, parseTime, parseYamlDocuments } from "#api/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";

export const bootstrapTokenSelector = "metadata.namespace=kube-system,type=bootstrap.kubernetes.io/token";

/**
 * Returns the expiry in Unix milliseconds, or undefined if the token never expires. As upstream, an unparsable expiry
 * counts as expired.
 */
export function tokenExpiryMs(secret: Secret): number | undefined {
  const text = fieldOf(secret, "expiration");
  return text === "" ? undefined : (parseTime(text) ?? 0);
}

function fieldOf({ data }: Secret, name: string): string {
  try {
    return new TextDecoder().decode(Uint8Array.fromBase64(data?.[name] ?? ""));
  } catch {
    return "";
  }
}

export interface SigningToken {
  readonly id: string;
  readonly secret: string;
}

/** Returns undefined if the token is malformed, expired or not allowed to sign. */
export function signingToken(secret: Secret, nowMs: number): SigningToken | undefined {
  const id = fieldOf(secret, "token-id");
  const text = fieldOf(secret, "token-secret");
  const isValid =
    secret.metadata.name === `bootstrap-token-${id}` && text !== "" && (tokenExpiryMs(secret) ?? Infinity) > nowMs;
  return isValid && fieldOf(secret, "usage-bootstrap-signing") === "true" ? { id, secret: text } : undefined;
}

/**
 * Returns the server URL from the existing kubeconfig, falling back to an API server endpoint. Returns undefined if
 * there is neither a kubeconfig URL nor an endpoint.
 */
export function discoveryServerUrl(
  present: string | undefined,
  endpoints: EndpointSlice | undefined,
): string | undefined {
  const known = present === undefined ? undefined : addressIn(present);
  if (known) return known;
  const [address] = (endpoints?.endpoints ?? []).flatMap(({ addresses }) => addresses).sort();
  const port = endpoints?.ports?.[0]?.port;
  return address === undefined || port === undefined ? undefined : `https://${joinHostPort(address, port)}`;
}

function addressIn(kubeconfig: string): string | undefined {
  try {
    const [document] = parseYamlDocuments(kubeconfig) as [{ clusters?: { cluster?: { server?: unknown } }[] }?];
    const server = document?.clusters?.[0]?.cluster?.server;
    return typeof server === "string" ? server : undefined;
  } catch {
    return undefined;
  }
}

export function discoveryKubeconfig(server: string, ca: string): string {
  const authority = new TextEncoder().encode(ca).toBase64();
  return dumpYaml({
    apiVersion: "v1",
    clusters: [{ cluster: { "certificate-authority-data": authority, server }, name: "" }],
    contexts: null,
    "current-context": "",
    kind: "Config",
    users: null,
  });
}

export const signaturePrefix = "jws-kubeconfig-";

/** Returns a JWS (RFC 7515) with detached content. */
export async function detachedSignature(content: string, { id, secret }: SigningToken): Promise<string> {
  const head = base64Url(utf8(JSON.stringify({ alg: "HS256", kid: id })));
  const algorithm = { name: "HMAC", hash: "SHA-256" };
  const key = await crypto.subtle.importKey("raw", utf8(secret), algorithm, false, ["sign"]);
  const signature = await crypto.subtle.sign("HMAC", key, utf8(`${head}.${base64Url(utf8(content))}`));
  return `${head}..${base64Url(new Uint8Array(signature))}`;
}

const utf8 = (text: string): Uint8Array<ArrayBuffer> => new TextEncoder().encode(text);
const base64Url = (bytes: Uint8Array): string => bytes.toBase64({ alphabet: "base64url", omitPadding: true });
