/** Selects the certificate Secrets for an SNI name on one port. Pure. */
import {
  type DataReference,
  parentDomainsOf,
  type HostOwners,
  type Route,
  type RouteCertificate,
  wildcardOf,
} from "../../api/routing/index.ts";

export const certificateReferenceOf = ({ namespace, secret: name }: RouteCertificate): DataReference => ({
  kind: "Secret",
  namespace,
  name,
  use: "certificate",
});

export class CertificateTable {
  /** Keyed by host, wildcard, or the empty string for all hosts. Oldest object first. */
  readonly #byHost: ReadonlyMap<string, readonly RouteCertificate[]>;
  readonly #owners: HostOwners;
  readonly #catchAllNamespaces: ReadonlySet<string>;

  constructor(
    certificates: readonly RouteCertificate[],
    owners: HostOwners,
    routes: readonly Pick<Route, "host" | "namespace">[],
  ) {
    this.#catchAllNamespaces = new Set(routes.flatMap(({ host, namespace }) => (host === "" ? namespace : [])));
    const pairs = certificates.flatMap((certificate) => certificate.hosts.map((host) => ({ host, certificate })));
    const groups = Map.groupBy(pairs, ({ host }) => host);
    this.#byHost = new Map(Array.from(groups, ([host, all]) => [host, all.map(({ certificate }) => certificate)]));
    this.#owners = owners;
  }

  /** Returns candidates best first. A namespace never provides the certificate for another namespace's host. */
  candidates(host: string): readonly DataReference[] {
    const at = (name: string, fits: (each: RouteCertificate) => boolean = () => true) =>
      (this.#byHost.get(name) ?? []).filter(fits);
    const isNamed = ({ isImplicit }: RouteCertificate): boolean => !isImplicit;
    const isAutomatic = at(host).some(({ isImplicit, isOfGateway }) => isImplicit && !isOfGateway);
    const wildcards = parentDomainsOf(host).map((domain) => `*${domain}`);
    const all = [
      ...at(host, (each) => isNamed(each) && !each.isOfGateway),
      // Prefer a user-provided wildcard over an Ingress's automatic certificate.
      ...(isAutomatic ? at(wildcardOf(host), (each) => isNamed(each) && !each.isOfGateway) : []),
      ...at(host),
      ...wildcards.flatMap((name, depth) => at(name, ({ isOfGateway = false }) => depth === 0 || isOfGateway)),
      ...at(""),
    ];
    if (this.#catchAllNamespaces.size === 0 || this.#owners.ownerOf(host))
      return all
        .filter(({ ownerNamespace }) => this.#owners.mayServe(host, ownerNamespace))
        .map(certificateReferenceOf);

    // Any namespace may offer a certificate for an unclaimed host, so use those that can get the request.
    const own = all.filter(({ ownerNamespace }) => this.#catchAllNamespaces.has(ownerNamespace));
    return [...own, ...all.filter(({ isOfGateway }) => isOfGateway)].map(certificateReferenceOf);
  }
}
