/**
 * Restricts the names in kubelet serving certificates. Pods trust the kubelet CA, because metrics-server and others
 * verify kubelets with the pod's CA bundle. A kubelet certificate must therefore never cover a name or address at which
 * pods reach an API server.
 */
import { checkDns1123Subdomain } from "#api/index.ts";
import { canonicalIp, type Cidr, cidrContainsIpString, isIp, unmapIpv4 } from "#lib/base/index.ts";
import { describeCertificate } from "#lib/pki/index.ts";
import type { NodeRecord } from "#store/cluster/index.ts";

/** Returns whether the name is reserved for the API server or Services, so that no node may have it. */
export const isReservedDnsName = (name: string): boolean =>
  /^(localhost|kubernetes(\.default)?)$/.test(name) || /(^|\.)svc(\.|$)/.test(name);

/** Clients treat `::ffff:10.43.0.1` as 10.43.0.1. */
const isOfService = (address: string, serviceCidrs: readonly Cidr[]): boolean =>
  serviceCidrs.some((range) => cidrContainsIpString(range, unmapIpv4(canonicalIp(address) ?? "")));

/** Checks a certificate issued for a CertificateSigningRequest. Returns it, or throws if it has a forbidden name. */
export function rejectReservedSans(certificate: string, serviceCidrs: readonly Cidr[]): string {
  for (const value of describeCertificate(certificate, "").names) {
    // Clients ignore case and a trailing dot, and expand wildcards, so such a name could match a forbidden one.
    if (!isIp(value) && checkDns1123Subdomain(value).length > 0) {
      throw new Error(`a kubelet cannot serve as ${value}; use a DNS name in lower case, without a wildcard`);
    }
    if (isReservedDnsName(value) || isOfService(value, serviceCidrs)) {
      throw new Error(`a kubelet cannot serve as ${value}, where pods find the API server and Services`);
    }
  }
  return certificate;
}

export interface ServingCertificateSans {
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
}

/**
 * Returns the names for a worker's certificate, omitting its address if that belongs to a Service or another node. The
 * worker still works, because API servers verify only the DNS name.
 */
export function servingCertificateSans(
  { name, address }: Pick<NodeRecord, "name" | "address">,
  { nodes, serviceCidrs }: { readonly nodes: readonly NodeRecord[]; readonly serviceCidrs: readonly Cidr[] },
): ServingCertificateSans {
  const spelled = (text: string): string => unmapIpv4(canonicalIp(text) ?? "");
  const isForeign =
    !isIp(address) ||
    isOfService(address, serviceCidrs) ||
    nodes.some((node) => node.name !== name && [node.address, node.endpoint].map(spelled).includes(spelled(address)));
  return { dnsNames: [name], ipAddresses: isForeign ? [] : [address] };
}
