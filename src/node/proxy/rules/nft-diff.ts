/** Turns changed frontends into changed set elements and chains of the nf_tables layout. */
import type { IpFamily } from "#lib/base/index.ts";
import type { NftElement } from "#lib/netlink/index.ts";
import {
  chainName,
  endpointChainsOf,
  setElementsOf,
  hairpinElement,
  setNames,
  type EndpointChain,
  type SetElement,
  type SetName,
} from "./nft-layout.ts";
import { endpointsOfFrontend, type Frontend } from "../plan.ts";
import type { FrontendChange } from "../rule-table.ts";

/** The parts of the table that several frontends share. Only {@link recordNftChange} modifies it. */
export interface NftSharedState {
  /** There is one chain per endpoint count. Unused ones stay until the next replacement. */
  readonly chains: Set<string>;
  /** For each local endpoint, the number of frontends that point to it. */
  readonly hairpins: Map<string, number>;
}

export interface NftChange {
  readonly newChains: readonly EndpointChain[];
  /** A key whose data changes is in both `remove` and `add`. Remove the key first, in the same transaction. */
  readonly remove: ReadonlyMap<SetName, readonly SetElement[]>;
  readonly add: ReadonlyMap<SetName, readonly SetElement[]>;
  /** New counts of the local endpoints that the change touches. */
  readonly hairpins: ReadonlyMap<string, number>;
}

export const emptyNftState = (): NftSharedState => ({ chains: new Set(), hairpins: new Map() });

/** Call this after the commit. Its cost is proportional to the change. */
export function recordNftChange(state: NftSharedState, change: Pick<NftChange, "newChains" | "hairpins">): void {
  for (const chain of change.newChains) state.chains.add(chainName(chain));
  for (const [address, uses] of change.hairpins) {
    if (uses > 0) state.hairpins.set(address, uses);
    else state.hairpins.delete(address);
  }
}

/** Each frontend appears at most once in `changes`. */
export function planNftChange(family: IpFamily, state: NftSharedState, changes: readonly FrontendChange[]): NftChange {
  const newChains = new Map<string, EndpointChain>();
  const hairpins = new Map<string, number>();
  const add: SetElement[] = [];
  const remove: SetElement[] = [];
  for (const { before, after } of changes) {
    const old = new Map(
      (before === undefined ? [] : setElementsOf(family, before)).map((each) => [elementId(each), each]),
    );
    for (const element of after === undefined ? [] : setElementsOf(family, after)) {
      const id = elementId(element);
      const present = old.get(id);
      if (present !== undefined && isSameData(present, element)) old.delete(id);
      else add.push(element);
    }
    remove.push(...old.values());
    if (before !== undefined) countHairpins(hairpins, state.hairpins, before, -1);
    if (after === undefined) continue;
    countHairpins(hairpins, state.hairpins, after, 1);
    for (const chain of endpointChainsOf(after)) {
      if (!state.chains.has(chainName(chain))) newChains.set(chainName(chain), chain);
    }
  }
  for (const [address, uses] of hairpins) {
    const known = state.hairpins.has(address);
    if (uses > 0 && !known) add.push(hairpinElement(address));
    if (uses === 0 && known) remove.push(hairpinElement(address));
  }
  return { newChains: [...newChains.values()], remove: bySet(remove), add: bySet(add), hairpins };
}

/**
 * Equivalent to `planNftChange` from an empty state, but skips the comparisons, because the first replacement may have
 * 50,000 elements.
 */
export function planNftReplacement(family: IpFamily, frontends: readonly Frontend[]): Omit<NftChange, "remove"> {
  const chains = new Map<string, EndpointChain>();
  const hairpins = new Map<string, number>();
  const add = new Map<SetName, SetElement[]>(Object.values(setNames).map((set) => [set, []]));
  for (const frontend of frontends) {
    for (const chain of endpointChainsOf(frontend)) chains.set(chainName(chain), chain);
    for (const element of setElementsOf(family, frontend)) add.get(element.set)?.push(element);
    countHairpins(hairpins, hairpins, frontend, 1);
  }
  for (const address of hairpins.keys()) add.get(setNames.hairpin)?.push(hairpinElement(address));
  return { newChains: [...chains.values()], add, hairpins };
}

export const elementId = (element: SetElement): string => `${element.set}/${element.key.join(".")}`;

function countHairpins(
  counts: Map<string, number>,
  known: ReadonlyMap<string, number>,
  frontend: Frontend,
  step: 1 | -1,
): void {
  for (const { address, local } of endpointsOfFrontend(frontend)) {
    if (local) counts.set(address, (counts.get(address) ?? known.get(address) ?? 0) + step);
  }
}

function isSameData(a: NftElement, b: NftElement): boolean {
  if (a.data === undefined || b.data === undefined) return a.data === b.data;
  if (a.data instanceof Uint8Array || b.data instanceof Uint8Array) return String(a.data) === String(b.data);
  if (a.data.type !== b.data.type) return false;
  return !("chain" in a.data) || !("chain" in b.data) || a.data.chain === b.data.chain;
}

function bySet(elements: readonly SetElement[]): Map<SetName, SetElement[]> {
  return Map.groupBy(elements, (element) => element.set);
}
