/**
 * Answers ACME challenges. The leader, which orders the certificates, publishes the challenge data on the IngressClass
 * `kubun`.
 */
import type { Informer } from "#api/client/index.ts";
import { builtInIngressClassName } from "#api/kubun/index.ts";
import type { IngressClass } from "#api/types/networking.v1.ts";
import type { Logger } from "#lib/base/index.ts";
import { challengePath } from "../../acme/protocol.ts";
import { challengeAnnotation, thumbprintAnnotation } from "../../api/routing/index.ts";
import type { LocalReply } from "../local-replies.ts";

type Classes = Pick<Informer<IngressClass>, "get" | "subscribe">;

export const isChallengePath = (path: string): boolean => path.startsWith(challengePath);

/** Answers HTTP-01 (RFC 8555 §8.3). Returns undefined for other paths, or if the cluster has no ACME account. */
export function respondToAcmeChallenge(path: string, classes: Classes): LocalReply | undefined {
  if (!isChallengePath(path)) return undefined;
  const token = path.slice(challengePath.length);
  const proof = /^[\w-]+$/.test(token) ? keyAuthorization(token, classes) : undefined;
  return proof === undefined ? undefined : { status: 200, headers: [["content-type", "text/plain"]], body: proof };
}

export interface TlsChallengeOptions<Context> {
  readonly log: Logger;
  readonly classes: Classes;
  /** Creates a TLS context with the challenge certificate (RFC 8737 §3). */
  readonly certify: (host: string, keyAuthorization: string) => Promise<Context>;
}

/** Answers TLS-ALPN-01. Returns a function that finds the certificate for a host while it is being validated. */
export function watchTlsAlpnChallenge<Context>(
  options: TlsChallengeOptions<Context>,
): (host: string) => Context | undefined {
  const { log, classes, certify } = options;
  let current: { readonly text: string; readonly host: string; context?: Context } | undefined;
  classes.subscribe(() => {
    const text = classes.get(builtInIngressClassName)?.metadata.annotations?.[challengeAnnotation] ?? "";
    if (text === current?.text) return;
    const [host = "", token] = text.split("=");
    const proof = token && keyAuthorization(token, classes);
    const next: typeof current = proof ? { text, host } : undefined;
    current = next;
    if (next === undefined) return;
    certify(host, proof!).then(
      (context) => (next.context = context),
      (error: unknown) => log.warn("failed to create the TLS-ALPN-01 challenge certificate", { host, error }),
    );
  });
  return (host) => (current?.host === host.toLowerCase() ? current.context : undefined);
}

function keyAuthorization(token: string, classes: Classes): string | undefined {
  const thumbprint = classes.get(builtInIngressClassName)?.metadata.annotations?.[thumbprintAnnotation];
  return thumbprint && `${token}.${thumbprint}`;
}
