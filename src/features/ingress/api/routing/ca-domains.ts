/** The domains that the Ingress CA's name constraints permit (docs/internals/ingress.md#the-ingress-ca). Pure. */
import { type IngressClassLister, proxySettingsOf } from "./settings.ts";

/** Suffixes that no public site has (RFC 6761, RFC 6762 appendix G, RFC 8375). */
export const privateDomains = [
  "localhost",
  "test",
  "local",
  "internal",
  "intranet",
  "private",
  "corp",
  "home",
  "lan",
  "home.arpa",
];

export const caDomainsOf = (classes: IngressClassLister): readonly string[] => [
  ...new Set([...privateDomains, ...proxySettingsOf(classes).caDomains]),
];

export const isInDomains = (host: string, domains: readonly string[]): boolean =>
  domains.some((domain) => host === domain || host.endsWith(`.${domain}`));

export const caDomainsRemedy =
  "an administrator can add the domain to the annotation kubun.dev/ca-domains of the IngressClass kubun";
