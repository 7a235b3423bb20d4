/**
 * Detects host search domains that have a wildcard record. With `ndots:5`, a pod tries `www.example.com.DOMAIN` before
 * `www.example.com`, so every external name resolves to the wildcard's address. The host itself is not affected.
 */
import type { ComponentProblem } from "#api/problems/index.ts";
import type { World } from "#lib/base/index.ts";
import type { NameServers } from "./forwarders.ts";
import { encodeQuery, recordTypes, responseCodeOf, responseCodes, u16 } from "./wire.ts";

/** Intervals between checks, without and with a wildcard found. */
const pausesMs = { healthy: 10 * 60_000, broken: 10_000 } as const;
const domainsMax = 8;
const answerCountAt = 6;

export class WildcardWatch {
  readonly #world: Pick<World, "clock">;
  #domains: readonly string[] = [];
  #open: (() => NameServers) | undefined;
  #found: readonly string[] = [];
  #askedMs = -Infinity;

  constructor(world: Pick<World, "clock">) {
    this.#world = world;
  }

  /** Sets the domains to check. `open` returns a separate client for the host's name servers. */
  follow(domains: readonly string[], open: () => NameServers): void {
    this.#domains = domains.slice(0, domainsMax);
    this.#open = open;
    this.#found = [];
    this.#askedMs = -Infinity;
  }

  /** Returns the result of the last check, and starts a new check in the background if one is due. */
  problems(): readonly ComponentProblem[] {
    const nowMs = this.#world.clock.monotonicMs();
    if (this.#domains.length > 0 && nowMs - this.#askedMs >= pausesMs[this.#found.length > 0 ? "broken" : "healthy"]) {
      this.#askedMs = nowMs;
      void this.#ask();
    }
    return this.#found.map((domain) => ({
      code: "DnsLookupsFailing",
      detail: `The search domain ${domain} of this host has a wildcard record, so external names resolve to its address in pods.`,
      remedy:
        'Remove the domain from "search" in /etc/resolv.conf, or from the DHCP server that sets it, and restart the pods.',
    }));
  }

  async #ask(): Promise<void> {
    const domains = this.#domains;
    const servers = this.#open!();
    const hasWildcard = async (domain: string): Promise<boolean> => {
      // No zone defines this name deliberately (RFC 6761).
      const question = encodeQuery({ id: 1, name: `kubun.invalid.${domain}`, type: recordTypes.A });
      const answer = await servers.query(question, "udp");
      return responseCodeOf(answer) === responseCodes.NOERROR && u16(answer, answerCountAt) > 0;
    };
    // Unresponsive servers are reported elsewhere, when pods need them.
    const results = await Promise.all(domains.map((domain) => hasWildcard(domain).catch(() => false)));
    servers.close();
    if (domains === this.#domains) this.#found = domains.filter((_, index) => results[index]);
  }
}
