/** Determines which Secrets hold the certificates for an Ingress. Pure. */
import type { Ingress } from "#api/types/networking.v1.ts";

/** Name suffix of the Secrets that hold automatically issued certificates. */
export const autoTlsSecretSuffix = "-kubun-tls";

/** Returns the Secret name for a host that has no user-provided certificate. */
export const secretForHost = (host: string): string =>
  `${host.startsWith("*.") ? `${host.slice(2)}-wildcard` : host}${autoTlsSecretSuffix}`;

export interface SecretForHosts {
  readonly hosts: readonly string[];
  readonly secret: string;
  /** True if the Secret is automatic rather than named by the user. */
  readonly isImplicit: boolean;
}

/** `moreHosts` are treated like the hosts in the rules. */
export function tlsSecretsOf({ spec }: Ingress, moreHosts: readonly string[]): readonly SecretForHosts[] {
  const hostsOfRules = [...new Set([...(spec?.rules ?? []).map(({ host = "" }) => host.toLowerCase()), ...moreHosts])];
  const named = (spec?.tls ?? []).map(({ hosts, secretName }) => ({
    hosts: hosts?.length ? hosts.map((host) => host.toLowerCase()) : hostsOfRules,
    secret: secretName,
  }));
  const covered = new Set(named.flatMap(({ hosts, secret }) => (secret ? hosts : [])));
  return [
    ...named.flatMap(({ hosts, secret }) => (secret ? [{ hosts, secret, isImplicit: false }] : [])),
    ...hostsOfRules
      .filter((host) => host !== "" && !covered.has(host))
      .map((host) => ({ hosts: [host], secret: secretForHost(host), isImplicit: true })),
  ];
}
