/**
 * Determines which namespace owns each host. The host's HostClaim names the owner. Until a HostClaim is stored, the
 * oldest object that uses the host wins. Pure.
 *
 * A wildcard keeps the subdomains that it serves: another namespace can claim one only through a Gateway of the
 * wildcard's owner. A wildcard for a top-level domain keeps none, unless an administrator created its HostClaim.
 * Otherwise the first tenant to use `*.com` would lock out everyone else.
 */
import { compareByCreationTime } from "#api/index.ts";
import { automaticClaimLabel, type HostClaim } from "../kinds/host-claim.ts";

/** One object's use of a host. Wildcards are written as `*.example.com`. */
export interface HostnameUsage {
  readonly host: string;
  readonly namespace: string;
  /** The object's creation time (RFC 3339). */
  readonly since: string;
  /** For a route, the namespace of the Gateway that admits it. */
  readonly gatewayNamespace?: string;
}

export interface HostOwner {
  readonly host: string;
  readonly namespace: string;
  readonly sharedWith: readonly string[];
  /** Undefined until the HostClaim has been stored. */
  readonly claim: HostClaim | undefined;
  /** True if an administrator created the claim. */
  readonly isReserved: boolean;
}

export class HostOwners {
  readonly #owners = new Map<string, HostOwner>();
  /** For each host, the namespaces of the Gateways that the host's owner has attached a route to. */
  readonly #trusted = new Map<string, Set<string>>();
  /** Wildcards that routes use, as `namespace host`. Unlike an Ingress's wildcard, they match any number of labels. */
  readonly #deepWildcards = new Set<string>();

  constructor(claims: Iterable<HostClaim>, uses: readonly HostnameUsage[]) {
    for (const { host, namespace, gatewayNamespace } of uses)
      if (gatewayNamespace !== undefined && host.startsWith("*")) this.#deepWildcards.add(`${namespace} ${host}`);
    const byRank = (a: HostClaim, b: HostClaim) =>
      Number(isAutoCreatedClaim(a)) - Number(isAutoCreatedClaim(b)) || compareByCreationTime(a, b);
    for (const claim of claims) {
      const { host, namespace, sharedWith = [] } = claim.spec;
      const other = this.#owners.get(host)?.claim;
      if (other && byRank(other, claim) < 0) continue;
      this.#owners.set(host, { host, namespace, sharedWith, claim, isReserved: !isAutoCreatedClaim(claim) });
    }
    const order = ({ since, namespace }: HostnameUsage): string => `${since} ${namespace}`;
    const unowned = uses.filter(({ host }) => host !== "" && !this.#owners.has(host));
    for (const use of unowned.toSorted((a, b) => (order(a) < order(b) ? -1 : 1))) {
      const { host, namespace } = use;
      if (this.#owners.has(host) || this.rivalOfUse(use) !== undefined) continue;
      this.#owners.set(host, { host, namespace, sharedWith: [], claim: undefined, isReserved: false });
    }
  }

  list(): Iterable<HostOwner> {
    return this.#owners.values();
  }

  /** Returns the owner that prevents the namespace from using the host, or undefined if there is no conflict. */
  rivalOf(host: string, namespace: string): HostOwner | undefined {
    const owner = this.#owners.get(host) ?? this.#reservingWildcardOf(host);
    return owner === undefined || admits(owner, namespace) ? undefined : owner;
  }

  /** Like `rivalOf`, but a wildcard's owner leaves unclaimed subdomains to the routes that its Gateways admit. */
  rivalOfUse({ host, namespace, gatewayNamespace }: HostnameUsage): HostOwner | undefined {
    const rival = this.rivalOf(host, namespace);
    const isInvited = rival && rival.host !== host && !rival.isReserved && rival.namespace === gatewayNamespace;
    return isInvited ? undefined : rival;
  }

  /** Returns the owner of a request's host, falling back to the nearest wildcard. */
  ownerOf(host: string): HostOwner | undefined {
    return this.#owners.get(host) ?? this.#above(host)[0];
  }

  /**
   * Lets the wildcards and certificates in `namespace` serve `host`, because that namespace's Gateways see the host's
   * requests anyway.
   */
  trust(host: string, namespace: string): void {
    this.#trusted.set(host, (this.#trusted.get(host) ?? new Set()).add(namespace));
  }

  /** Returns true if a wildcard, catch-all route or certificate in the namespace may serve a request's host. */
  mayServe(host: string, namespace: string): boolean {
    const owner = this.ownerOf(host);
    return (
      owner === undefined ||
      admits(owner, namespace) ||
      (this.#trusted.get(owner.host)?.has(namespace) ?? false) ||
      this.#above(host).some((each) => each.isReserved && each.namespace === namespace)
    );
  }

  /** If a certificate for this wildcard would cover a host in another namespace, returns that host's owner. */
  rivalBelow(wildcard: string, namespace: string): HostOwner | undefined {
    return this.#below(wildcard).find(({ host }) => !this.mayServe(host, namespace));
  }

  /** Returns the owners of subdomains that were claimed by namespaces that the wildcard is not shared with. */
  foreignOwnersBelow(wildcard: string): readonly HostOwner[] {
    const own = this.#owners.get(wildcard);
    return this.#below(wildcard).filter(({ namespace, isReserved }) => !isReserved && own && !admits(own, namespace));
  }

  /** Returns the owners of the hosts that a certificate for the wildcard covers, sorted by host. */
  #below(wildcard: string): readonly HostOwner[] {
    const below = this.#owners.values().filter(({ host }) => host !== wildcard && wildcardOf(host) === wildcard);
    return below.toArray().toSorted((a, b) => (a.host < b.host ? -1 : 1));
  }

  #reservingWildcardOf(host: string): HostOwner | undefined {
    const above = this.#above(host);
    const isServing = ({ host: wildcard, namespace }: HostOwner): boolean =>
      wildcard === wildcardOf(host) || this.#deepWildcards.has(`${namespace} ${wildcard}`);
    const isTopLevel = (owner: HostOwner): boolean => parentDomainsOf(owner.host).length === 1;
    return above.find(({ isReserved }) => isReserved) ?? above.find((each) => isServing(each) && !isTopLevel(each));
  }

  /** Returns the owners of the wildcards that cover the host, nearest first. */
  #above(host: string): readonly HostOwner[] {
    return parentDomainsOf(host).flatMap((domain) => this.#owners.get(`*${domain}`) ?? []);
  }
}

export const isAutoCreatedClaim = ({ metadata }: HostClaim): boolean =>
  metadata.labels?.[automaticClaimLabel] !== undefined;

const admits = ({ namespace: owner, sharedWith }: HostOwner, namespace: string): boolean =>
  owner === namespace || sharedWith.includes(namespace) || sharedWith.includes("*");

/** Turns `a.b.c` into `.b.c` and `.c`. */
export function parentDomainsOf(host: string): readonly string[] {
  const domains: string[] = [];
  for (let dot = host.indexOf("."); dot >= 0; dot = host.indexOf(".", dot + 1)) domains.push(host.slice(dot));
  return domains;
}

/** Turns `a.example.com` into `*.example.com`. */
export const wildcardOf = (host: string): string => `*${host.slice(Math.max(host.indexOf("."), 0))}`;

export const hostConflictMessage = (host: string, { namespace }: HostOwner): string =>
  `the host ${host} belongs to the namespace ${namespace}`;
