/** An OpenID Connect issuer on loopback, with real HTTPS. */
import { exportJWK, generateKeyPair, type JWK, type JWTPayload, SignJWT } from "jose";
import type { JwtIssuer } from "#apiserver/authn/jwt/issuer.ts";
import { testPki } from "./certificates.ts";

export interface SigningKey {
  readonly algorithm: string;
  readonly id: string | undefined;
  readonly privateKey: CryptoKey;
  readonly publicJwk: JWK;
}

export interface IssuerServer extends Disposable {
  readonly url: string;
  readonly port: number;
  /** In PEM. */
  readonly ca: string;
  /** The published keys. */
  keys: readonly SigningKey[];
  /** Paths of all requests. */
  readonly asked: readonly string[];
  /** If set, replaces the normal response. */
  answer: (() => Response | Promise<Response>) | undefined;
  /** Returns a `jwt` entry for an AuthenticationConfiguration. */
  configuration(changes?: Partial<JwtIssuer>): JwtIssuer;
  /** Signs with `key`, which defaults to the first of `keys`. */
  sign(claims?: JWTPayload, key?: SigningKey): Promise<string>;
}

export async function newSigningKey(
  algorithm = "RS256",
  id: string | undefined = crypto.randomUUID(),
): Promise<SigningKey> {
  const { privateKey, publicKey } = await generateKeyPair(algorithm, { extractable: true });
  const publicJwk = { ...(await exportJWK(publicKey)), ...(id === undefined ? {} : { kid: id }) };
  return { algorithm, id, privateKey, publicJwk };
}

export const nowUnixSeconds = (): number => Math.floor(Date.now() / 1000);

export async function startIssuer(): Promise<IssuerServer> {
  const { ca, server: pair } = await testPki();
  const asked: string[] = [];
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: { key: pair.key, cert: pair.certificate },
    fetch(request) {
      const { pathname } = new URL(request.url);
      asked.push(pathname);
      if (issuer.answer) return issuer.answer();
      if (pathname === "/keys") return Response.json({ keys: issuer.keys.map(({ publicJwk }) => publicJwk) });
      return Response.json({ issuer: issuer.url, jwks_uri: `${issuer.url}/keys` });
    },
  });
  const issuer: IssuerServer = {
    url: `https://127.0.0.1:${server.port}`,
    port: server.port!,
    ca: ca.certificate,
    keys: [await newSigningKey()],
    asked,
    answer: undefined,
    configuration: (changes = {}) => ({
      issuer: { url: issuer.url, certificateAuthority: ca.certificate, audiences: ["kubun"] },
      claimMappings: { username: { claim: "sub", prefix: "oidc:" }, groups: { claim: "groups", prefix: "" } },
      ...changes,
    }),
    sign(claims = {}, key = issuer.keys[0]!) {
      const now = nowUnixSeconds();
      const all = { iss: issuer.url, aud: "kubun", sub: "ada", iat: now, exp: now + 600, ...claims };
      const header = { alg: key.algorithm, ...(key.id === undefined ? {} : { kid: key.id }) };
      return new SignJWT(all).setProtectedHeader(header).sign(key.privateKey);
    },
    [Symbol.dispose]: () => void server.stop(true),
  };
  return issuer;
}
