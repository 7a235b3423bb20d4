/**
 * Incrementally turns policies, pods and namespaces into the rules for this node's pods.
 *
 * ```
 * local pod address ──► one chain per restricted direction ──► rules ──► address and port sets
 * ```
 *
 * Pods selected by the same policies share a chain, and rules with the same peers or ports share a set. Chains are
 * immutable, so a changed policy gets new chains. A pod whose chain would exceed its namespace's budget gets a chain
 * that allows nothing.
 */
import { type Labels, selectorMatches } from "#api/index.ts";
import type { NetworkPolicy } from "#api/types/networking.v1.ts";
import { equalJson, type IpFamily } from "#lib/base/index.ts";
import {
  type AllowRule,
  type CompiledPolicy,
  compilePolicy,
  type Direction,
  type NamedPorts,
  type PodAddresses,
  type SetDefinition,
} from "./allow-rules.ts";
import { ChangeMap } from "./change-map.ts";
import type { PodInfo } from "./pod-info.ts";
import type { Protocol } from "./protocol.ts";

/** An address, optionally with a port. */
export interface SetElement {
  readonly address: string;
  readonly port?: { readonly protocol: Protocol; readonly number: number };
}

export interface NamedSet {
  readonly name: string;
  readonly definition: SetDefinition;
}

export interface PlannedSet extends NamedSet {
  /** Empty if `definition` has fixed ranges. */
  readonly members: readonly SetElement[];
}

/** Connections that no rule allows are dropped. */
export interface PlannedChain {
  readonly name: string;
  readonly direction: Direction;
  readonly rules: readonly { readonly peers?: NamedSet; readonly ports?: NamedSet }[];
}

/** The chain for each direction that policies restrict. */
export type Isolation = Readonly<Partial<Record<Direction, PlannedChain>>>;

/** Must be applied in this order: new sets and chains, then elements and pods, then old chains, then old sets. */
export interface RuleChange {
  readonly newSets: readonly PlannedSet[];
  readonly newChains: readonly PlannedChain[];
  readonly members: readonly {
    readonly set: string;
    readonly removed: readonly SetElement[];
    readonly added: readonly SetElement[];
  }[];
  readonly pods: readonly {
    readonly address: string;
    readonly before: Isolation | undefined;
    readonly after: Isolation | undefined;
  }[];
  readonly oldChains: readonly string[];
  readonly oldSets: readonly string[];
}

/** A set that every table has. Its members can reach all pods. */
export const nodesSet = "nodes";

/** For one namespace on one node. Each combination of policies has its own chain, so small policies can multiply. */
const budget = { rules: 20_000, setWeight: 4_000 };

/** Compiled only for a chain, because the compiled form can be a thousand times larger. */
interface KnownPolicy extends Pick<CompiledPolicy, "podSelector"> {
  /** Changes whenever the policy does. */
  readonly id: number;
  readonly policy: NetworkPolicy;
  /** A direction is absent if the policy does not restrict it. */
  readonly costs: Readonly<Record<Direction, PolicyCost | undefined>>;
}

interface PolicyCost {
  readonly ruleCount: number;
  readonly setWeight: number;
  readonly allowsAll: boolean;
}

interface SetState extends NamedSet {
  /** How many pods have each element. Two pods may briefly have the same address. */
  readonly counts: Map<string, number>;
  readonly members: ChangeMap<SetElement>;
  /** Number of rules that use the set. */
  uses: number;
  isNew: boolean;
}

interface ChainState extends PlannedChain {
  /** Empty for the shared chains that allow nothing. */
  readonly policies: readonly KnownPolicy[];
  readonly sets: readonly SetState[];
  /** Number of addresses that point to the chain. */
  uses: number;
  isNew: boolean;
}

type IsolationState = Readonly<Partial<Record<Direction, ChainState>>>;

/** Plans the rules for one IP family. */
export class PolicyPlanner {
  readonly family: IpFamily;
  /** Keyed by namespace, then by name. */
  readonly #policies = new Map<string, Map<string, KnownPolicy>>();
  readonly #namespaces = new Map<string, Labels>();
  /** Keyed by namespace, then by pod key. */
  readonly #pods = new Map<string, Map<string, PodInfo>>();
  readonly #localPods = new Set<PodInfo>();
  /** Local pods whose chains must be recomputed. */
  readonly #unsettled = new Set<PodInfo>();
  /** Local pods that got no chain of their own for lack of budget. */
  readonly #overBudget = new Set<PodInfo>();
  /** The local pod that most recently got each address. */
  readonly #owners = new Map<string, PodInfo>();
  readonly #isolated = new ChangeMap<IsolationState>(isSameIsolation);
  /** The cluster's nodes, by address. */
  readonly #nodes = new ChangeMap<SetElement>(isSameElement);
  /** Keyed by direction and policy IDs. */
  readonly #chains = new Map<string, ChainState>();
  /** Keyed by the definition's key. */
  readonly #sets = new Map<string, SetState>();
  /** The sets that may contain pods of each namespace. Built on demand. */
  readonly #setsOfNamespace = new Map<string, readonly SetState[]>();
  #lastId = 0;

  constructor(family: IpFamily) {
    this.family = family;
  }

  setPolicy(namespace: string, name: string, policy: NetworkPolicy | undefined): void {
    const siblings = entryOf(this.#policies, namespace);
    const old = siblings.get(name);
    if (old && policy && equalJson(old.policy.spec, policy.spec)) return;
    const next = policy && this.#describe(policy);
    if (next) siblings.set(name, next);
    else siblings.delete(name);
    if (siblings.size === 0) this.#policies.delete(namespace);
    for (const pod of this.#localPods) {
      if (pod.namespace !== namespace) continue;
      if ([old, next].some((each) => each && selectorMatches(each.podSelector, pod.labels))) this.#unsettled.add(pod);
    }
  }

  #describe(policy: NetworkPolicy): KnownPolicy {
    const { podSelector, allows } = compilePolicy(policy, this.family);
    const costs = { ingress: allows.ingress && costOf(allows.ingress), egress: allows.egress && costOf(allows.egress) };
    return { id: ++this.#lastId, policy, podSelector, costs };
  }

  setNamespace(name: string, labels: Labels): void {
    if (this.#namespaces.has(name) && equalJson(this.#namespaces.get(name), labels)) return;
    const pods = [...(this.#pods.get(name)?.values() ?? [])];
    for (const pod of pods) this.#count(pod, -1);
    if (labels === undefined) this.#namespaces.delete(name);
    else this.#namespaces.set(name, labels);
    this.#setsOfNamespace.delete(name);
    for (const pod of pods) this.#count(pod, 1);
  }

  /** `addresses` are the source addresses from which nodes reach pods. */
  setNodes(addresses: ReadonlySet<string>): void {
    for (const [address] of [...this.#nodes.entries()])
      if (!addresses.has(address)) this.#nodes.set(address, undefined);
    for (const address of addresses) this.#nodes.set(address, { address });
  }

  setPod(pod: PodInfo): void {
    const siblings = entryOf(this.#pods, pod.namespace);
    const old = siblings.get(pod.key);
    if (old && equalJson(old, pod)) return;
    if (old) this.#remove(old);
    siblings.set(pod.key, pod);
    this.#count(pod, 1);
    if (!pod.isLocal) return;
    this.#localPods.add(pod);
    this.#unsettled.add(pod);
    // An unrelated change does not win back an address that a stale status still lists.
    for (const address of pod.addresses)
      if (!old?.addresses.includes(address) || !this.#owners.has(address)) this.#owners.set(address, pod);
  }

  deletePod({ namespace, key }: Pick<PodInfo, "namespace" | "key">): void {
    const siblings = this.#pods.get(namespace);
    const old = siblings?.get(key);
    if (!old) return;
    this.#remove(old);
    siblings!.delete(key);
    if (siblings!.size === 0) this.#pods.delete(namespace);
  }

  pod(namespace: string, key: string): PodInfo | undefined {
    return this.#pods.get(namespace)?.get(key);
  }

  /** Returns the namespaces in which some pods are cut off, as of the last change. */
  namespacesOverBudget(): readonly string[] {
    return [...new Set(Array.from(this.#overBudget, ({ namespace }) => namespace))];
  }

  /** Returns what has changed since the last call. */
  takeChange(): RuleChange {
    // Release the old chains first, so that they do not count toward the budget.
    for (const pod of this.#unsettled) this.#release(pod);
    for (const pod of this.#unsettled) this.#settle(pod);
    this.#unsettled.clear();
    const oldChains = this.#dropUnused(this.#chains, (chain) =>
      chain.sets.forEach((set) => {
        set.uses -= 1;
      }),
    );
    const oldSets = this.#dropUnused(this.#sets, () => this.#setsOfNamespace.clear());
    const newSets = takeNew(this.#sets);
    const newNames = new Set(newSets.map(({ name }) => name));
    return {
      newSets: newSets.map(plannedSet),
      newChains: takeNew(this.#chains),
      members: [{ name: nodesSet, members: this.#nodes }, ...this.#sets.values()].flatMap(({ name, members }) => {
        const changes = members.takeChanges();
        if (changes.length === 0 || newNames.has(name)) return [];
        const removed = changes.flatMap(({ before }) => before ?? []);
        return [{ set: name, removed, added: changes.flatMap(({ after }) => after ?? []) }];
      }),
      pods: this.#isolated.takeChanges().map(({ key, before, after }) => ({ address: key, before, after })),
      oldChains,
      oldSets,
    };
  }

  /** Returns the complete state, for a new table. */
  takeAll(): RuleChange {
    this.takeChange();
    return {
      newSets: [...this.#sets.values()].map(plannedSet),
      newChains: [...this.#chains.values()],
      pods: Array.from(this.#isolated.entries(), ([address, after]) => ({ address, before: undefined, after })),
      members: [{ set: nodesSet, removed: [], added: [...this.#nodes.values()] }],
      oldChains: [],
      oldSets: [],
    };
  }

  #remove(pod: PodInfo): void {
    this.#count(pod, -1);
    if (!pod.isLocal) return;
    this.#localPods.delete(pod);
    this.#release(pod);
    this.#unsettled.delete(pod);
    for (const address of pod.addresses) if (this.#owners.get(address) === pod) this.#owners.delete(address);
  }

  /** Takes the pod's chains away, and lets the pods that were waiting for that budget try again. */
  #release(pod: PodInfo): void {
    for (const address of pod.addresses) if (this.#owners.get(address) === pod) this.#isolate(address, undefined);
    for (const other of this.#overBudget) {
      if (other.namespace !== pod.namespace) continue;
      this.#overBudget.delete(other);
      this.#unsettled.add(other);
    }
  }

  #settle(pod: PodInfo): void {
    if (pod.addresses.length === 0) return;
    const policies = [...(this.#policies.get(pod.namespace)?.values() ?? [])].filter(({ podSelector }) =>
      selectorMatches(podSelector, pod.labels),
    );
    const ingress = this.#chainFor(pod, "ingress", policies);
    const egress = this.#chainFor(pod, "egress", policies);
    const isolation = { ...(ingress && { ingress }), ...(egress && { egress }) };
    for (const address of pod.addresses) {
      if (this.#owners.get(address) === pod) this.#isolate(address, ingress || egress ? isolation : undefined);
    }
  }

  #isolate(address: string, next: IsolationState | undefined): void {
    for (const chain of Object.values(this.#isolated.get(address) ?? {})) chain.uses -= 1;
    for (const chain of Object.values(next ?? {})) chain.uses += 1;
    this.#isolated.set(address, next);
  }

  /** Returns undefined if the policies allow everything. */
  #chainFor(pod: PodInfo, direction: Direction, selecting: readonly KnownPolicy[]): ChainState | undefined {
    const policies = selecting.filter(({ costs }) => costs[direction]);
    if (policies.length === 0 || policies.some(({ costs }) => costs[direction]!.allowsAll)) return undefined;
    const key = `${direction} ${policies.map(({ id }) => id).join()}`;
    const known = this.#chains.get(key);
    if (known?.uses) return known;

    // Decided without compiling, because a pod that is cut off tries again after every change in its namespace.
    const inUse = [...this.#chains.values()].filter(
      (chain) => chain.uses > 0 && chain.policies[0]?.policy.metadata.namespace === pod.namespace,
    );
    if (!fitsBudget([...inUse, { direction, policies }])) return this.#cutOff(pod, direction);
    return known ?? this.#addChain(key, direction, policies);
  }

  #cutOff(pod: PodInfo, direction: Direction): ChainState {
    this.#overBudget.add(pod);
    return this.#chains.get(direction) ?? this.#addChain(direction, direction, []);
  }

  #distinctRules(policies: readonly KnownPolicy[], direction: Direction): readonly AllowRule[] {
    const allowances = new Map<string, AllowRule>();
    // A set's key can be a megabyte long, so use short IDs instead of copying the key into every pair.
    const ids = new Map<string | undefined, number>();
    const idOf = (set: SetDefinition | undefined): number => ids.getOrInsertComputed(set?.key, () => ids.size);
    for (const { policy } of policies) {
      for (const each of compilePolicy(policy, this.family).allows[direction]!)
        allowances.set(`${idOf(each.peers)} ${idOf(each.ports)}`, each);
    }
    return [...allowances.values()];
  }

  #addChain(key: string, direction: Direction, policies: readonly KnownPolicy[]): ChainState {
    const sets: SetState[] = [];
    const use = (definition: SetDefinition): NamedSet => {
      const set = this.#setFor(definition);
      set.uses += 1;
      sets.push(set);
      return set;
    };
    const rules = this.#distinctRules(policies, direction).map(({ peers, ports }) => ({
      ...(peers && { peers: use(peers) }),
      ...(ports && { ports: use(ports) }),
    }));
    const name = `${direction}-${++this.#lastId}`;
    const chain: ChainState = { name, direction, policies, rules, sets, uses: 0, isNew: true };
    this.#chains.set(key, chain);
    return chain;
  }

  #setFor(definition: SetDefinition): SetState {
    const known = this.#sets.get(definition.key);
    if (known) return known;
    const name = `${definition.type}-${++this.#lastId}`;
    const set: SetState = {
      name,
      definition,
      uses: 0,
      isNew: true,
      counts: new Map(),
      members: new ChangeMap(isSameElement),
    };
    this.#sets.set(definition.key, set);
    if (!hasMembers(definition)) return set;
    this.#setsOfNamespace.clear();
    for (const [namespace, pods] of this.#pods) {
      if (!mayHavePodsOf(definition, namespace, this.#namespaces.get(namespace))) continue;
      for (const pod of pods.values()) count(set, definition, pod, 1);
    }
    return set;
  }

  /** Adds the pod to all sets that select it (`step` 1), or removes the pod from those sets (`step` -1). */
  #count(pod: PodInfo, step: 1 | -1): void {
    if (pod.addresses.length === 0) return;
    let sets = this.#setsOfNamespace.get(pod.namespace);
    if (sets === undefined) {
      const labels = this.#namespaces.get(pod.namespace);
      sets = [...this.#sets.values()].filter(({ definition }) => mayHavePodsOf(definition, pod.namespace, labels));
      this.#setsOfNamespace.set(pod.namespace, sets);
    }
    for (const set of sets) if (hasMembers(set.definition)) count(set, set.definition, pod, step);
  }

  /** Drops unused entries, and returns the names of the dropped entries that are already in the kernel. */
  #dropUnused<T extends SetState | ChainState>(all: Map<string, T>, onDrop: (each: T) => void): readonly string[] {
    const old: string[] = [];
    for (const [key, each] of all) {
      if (each.uses > 0) continue;
      all.delete(key);
      onDrop(each);
      if (!each.isNew) old.push(each.name);
    }
    return old;
  }
}

const isSameIsolation = (a: IsolationState, b: IsolationState): boolean =>
  a.ingress === b.ingress && a.egress === b.egress;

/** Members with the same key are equal. */
const isSameElement = (): boolean => true;

const hasMembers = (definition: SetDefinition): definition is PodAddresses | NamedPorts =>
  definition.type === "pods" || definition.type === "namedPorts";

/** Each chain has its own rules, but a policy's sets exist only once. */
function fitsBudget(chains: readonly Pick<ChainState, "direction" | "policies">[]): boolean {
  const costs = chains.flatMap(({ direction, policies }) => policies.map((policy) => policy.costs[direction]!));
  const ruleCount = costs.reduce((sum, cost) => sum + cost.ruleCount, 0);
  const setWeight = [...new Set(costs)].reduce((sum, cost) => sum + cost.setWeight, 0);
  return ruleCount <= budget.rules && setWeight <= budget.setWeight;
}

/** Every change to a pod is matched against each set that has members. A long selector counts as several sets. */
function costOf(rules: readonly AllowRule[]): PolicyCost {
  const definitions = rules.flatMap(({ peers, ports }) => [peers, ports].filter((each) => each !== undefined));
  const keys = new Set(definitions.filter(hasMembers).map(({ key }) => key));
  return {
    ruleCount: rules.length,
    setWeight: keys.values().reduce((sum, key) => sum + Math.ceil(key.length / keyLengthPerWeight), 0),
    allowsAll: rules.some(({ peers, ports }) => !peers && !ports),
  };
}

const keyLengthPerWeight = 100;

function mayHavePodsOf(definition: SetDefinition, namespace: string, labels: Labels): boolean {
  if (definition.type !== "pods") return definition.type === "namedPorts";
  if (definition.namespace !== undefined) return definition.namespace === namespace;
  return selectorMatches(definition.namespaceSelector, labels);
}

function count(set: SetState, definition: PodAddresses | NamedPorts, pod: PodInfo, step: 1 | -1): void {
  for (const member of membersOf(definition, pod)) {
    const key = member.port ? `${member.address} ${member.port.number}` : member.address;
    const uses = (set.counts.get(key) ?? 0) + step;
    if (uses > 0) set.counts.set(key, uses);
    else set.counts.delete(key);
    set.members.set(key, uses > 0 ? member : undefined);
  }
}

function membersOf(definition: PodAddresses | NamedPorts, pod: PodInfo): readonly SetElement[] {
  if (definition.type === "pods") {
    return selectorMatches(definition.podSelector, pod.labels) ? pod.addresses.map((address) => ({ address })) : [];
  }
  if (definition.isLocal && !pod.isLocal) return [];
  const { name, protocol } = definition;
  const ports = portsByName.getOrInsertComputed(pod, () => Map.groupBy(pod.ports, (port) => port.name)).get(name) ?? [];
  return ports
    .filter((port) => port.protocol === protocol)
    .flatMap(({ port: number }) => pod.addresses.map((address) => ({ address, port: { protocol, number } })));
}

/** A pod can have thousands of ports, and is matched against thousands of sets. */
const portsByName = new WeakMap<PodInfo, ReadonlyMap<string, PodInfo["ports"]>>();

const plannedSet = ({ name, definition, members }: SetState): PlannedSet => ({
  name,
  definition,
  members: [...members.values()],
});

function takeNew<T extends SetState | ChainState>(all: ReadonlyMap<string, T>): readonly T[] {
  const fresh = [...all.values()].filter(({ isNew }) => isNew);
  for (const each of fresh) each.isNew = false;
  return fresh;
}

function entryOf<K, V>(maps: Map<string, Map<K, V>>, key: string): Map<K, V> {
  let entry = maps.get(key);
  if (!entry) maps.set(key, (entry = new Map<K, V>()));
  return entry;
}
