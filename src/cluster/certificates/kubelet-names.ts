/**
 * The names in the serving certificates of kubelets. Pods trust the authority of kubelets, because metrics-server and
 * others reach kubelets with the CA that pods have. So such a certificate never has a name or an address at which pods
 * reach an API server.
 */
import { checkDns1123Subdomain } from "#api/index.ts";
import { canonicalIp, type Cidr, cidrHas, isIp, withoutMapping } from "#lib/base/index.ts";
import { describeCertificate } from "#lib/pki/index.ts";
import type { NodeRecord } from "#store/cluster/index.ts";

/** A node cannot have such a name. */
export const isNameOfApi = (name: string): boolean =>
  /^(localhost|kubernetes(\.default)?)$/.test(name) || /(^|\.)svc(\.|$)/.test(name);

/** Clients take `::ffff:10.43.0.1` for 10.43.0.1. */
const isOfService = (address: string, serviceCidrs: readonly Cidr[]): boolean =>
  serviceCidrs.some((range) => cidrHas(range, withoutMapping(canonicalIp(address) ?? "")));

/** Checks a certificate that a CertificateSigningRequest asked for. Returns the certificate, or throws. */
export function refuseNamesOfApi(certificate: string, serviceCidrs: readonly Cidr[]): string {
  for (const value of describeCertificate(certificate, "").names) {
    // Clients ignore case and a final dot, and expand wildcards, so such a name could stand for any of the refused ones.
    if (!isIp(value) && checkDns1123Subdomain(value).length > 0) {
      throw new Error(`a kubelet cannot serve as ${value}; use a DNS name in lower case, without a wildcard`);
    }
    if (isNameOfApi(value) || isOfService(value, serviceCidrs)) {
      throw new Error(`a kubelet cannot serve as ${value}, where pods find the API server and Services`);
    }
  }
  return certificate;
}

export interface ServingNames {
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
}

/**
 * Returns the names without the address of a Service or of another node. API servers check the name only, so such a
 * worker works.
 */
export function servingNames(
  { name, address }: Pick<NodeRecord, "name" | "address">,
  { nodes, serviceCidrs }: { readonly nodes: readonly NodeRecord[]; readonly serviceCidrs: readonly Cidr[] },
): ServingNames {
  const spelled = (text: string): string => withoutMapping(canonicalIp(text) ?? "");
  const isForeign =
    !isIp(address) ||
    isOfService(address, serviceCidrs) ||
    nodes.some((node) => node.name !== name && [node.address, node.endpoint].map(spelled).includes(spelled(address)));
  return { dnsNames: [name], ipAddresses: isForeign ? [] : [address] };
}
