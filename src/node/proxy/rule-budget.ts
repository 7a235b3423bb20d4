/** Keeps one namespace's Services from making so many rules that they delay all other Services, and DNS. Pure. */
import type { ComponentProblem } from "#api/problems/index.ts";

/** The most rules for the large Services of one namespace. */
const rulesPerNamespaceMax = 100_000;
/** A Service with at most this many rules is always served, because a ResourceQuota can limit the number of Services. */
const smallRuleCount = 100;
const namedMax = 5;

interface Account {
  readonly served: Map<string, number>;
  readonly refused: Set<string>;
  ruleCount: number;
}

export class RuleBudget {
  readonly #namespaces = new Map<string, Account>();

  get problems(): readonly ComponentProblem[] {
    const keys = [...this.#namespaces.values()].flatMap(({ refused }) => [...refused].slice(0, 1));
    if (keys.length === 0) return [];
    const detail = `it does not serve large Services such as ${keys.slice(0, namedMax).join(", ")}`;
    return [{ code: "TooManyPacketRules", detail }];
  }

  /**
   * Returns whether the Service fits.
   *
   * @param key `namespace/name`
   * @param ruleCount 0 for a deleted Service
   * @param retry called for each refused Service that may fit now
   */
  admit(key: string, ruleCount: number, retry: (key: string) => void): boolean {
    const [namespace] = key.split("/");
    const isLarge = ruleCount > smallRuleCount;
    if (!isLarge && !this.#namespaces.has(namespace)) return true;
    const account = this.#namespaces.getOrInsert(namespace, { served: new Map(), refused: new Set(), ruleCount: 0 });
    const before = account.ruleCount;
    account.ruleCount -= account.served.get(key) ?? 0;
    account.served.delete(key);
    account.refused.delete(key);
    const fits = !isLarge || account.ruleCount + ruleCount <= rulesPerNamespaceMax;
    if (isLarge && fits) {
      account.served.set(key, ruleCount);
      account.ruleCount += ruleCount;
    }
    if (account.ruleCount < before) for (const each of account.refused) retry(each);
    if (!fits) account.refused.add(key);
    if (account.served.size + account.refused.size === 0) this.#namespaces.delete(namespace);
    return fits;
  }
}
