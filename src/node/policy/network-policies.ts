/**
 * Enforces the NetworkPolicies that apply to this node's pods. While the cluster has no policies, this module only
 * watches for the first policy to appear.
 */
import {
  type Client,
  compareResourceVersions,
  createInformer,
  type EventRecorder,
  type Informer,
  isOffline,
  resourceReferences,
} from "#api/client/index.ts";
import { selectorFromLabelSelector, selectorMatches } from "#api/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import type { NetworkPolicy } from "#api/types/networking.v1.ts";
import { type Cancel, equalJson, raceTimeout, type World } from "#lib/base/index.ts";
import { PolicyEnforcer } from "./enforcer.ts";
import type { PolicyTable } from "./policy-table.ts";

export interface NetworkPoliciesOptions {
  readonly world: World;
  /** Must be allowed to read NetworkPolicies, pods and Namespaces, and to write Events. */
  readonly client: Client;
  readonly nodeName: string;
  readonly nodes: Informer<Node>;
  /** One table per IP family. */
  readonly tables: readonly PolicyTable[];
  readonly events: Pick<EventRecorder, "event">;
}

/** How long a new pod waits for rules that select it, and for rules in which it is only a peer. */
const waitMsMax = { selected: 10_000, other: 1_000 } as const;
/** Timeout for reading policies from the API, after which the cached ones are used. */
const answerMsMax = 1_000;
const inheritedCheckMs = 1_000;

export class NetworkPolicies {
  readonly #options: NetworkPoliciesOptions;
  readonly #policies;
  #enforcer: PolicyEnforcer | undefined;
  #unsupportedReason: string | undefined;
  /** Set while the rules of a previous run are being kept. */
  #cancelCheck: Cancel | undefined;
  #changed = Promise.withResolvers<void>();

  constructor(options: NetworkPoliciesOptions) {
    this.#options = options;
    const { world, client } = options;
    this.#policies = createInformer({ world, client, resource: resourceReferences.networkPolicies });
  }

  /** The previous run's rules stay in effect until all informers have synced. */
  start(): void {
    const policies = this.#policies;
    policies.subscribe(({ type, object }) => {
      if (type === "added" && this.#unsupportedReason !== undefined) this.#warn(object);
      if (policies.hasSynced) this.#follow();
      this.#notify();
    });
    policies.start();
    const onListed = (): void => {
      this.#follow();
      this.#notify();
    };
    for (const listed of [policies.synced, policies.current]) void listed.then(onListed);
  }

  /** Why the cluster's policies are not enforced on this node, if they are not. */
  get problem(): ComponentProblem | undefined {
    const code = "NetworkPolicyNotEnforced";
    const [any] = this.#policies.list();
    if (any !== undefined && this.#unsupportedReason !== undefined) return { code, detail: this.#unsupportedReason };
    const detail = this.#enforcer?.problem;
    const remedy = "Fix the cause that the message names. The node retries automatically.";
    if (detail !== undefined) return { code, detail, remedy };
    const namespaces = this.#enforcer?.namespacesOverBudget().slice(0, 5).join(", ");
    if (!namespaces) return undefined;
    return { code: "TooManyPacketRules", detail: `the NetworkPolicies in ${namespaces} allow some pods no traffic` };
  }

  /** Returns whether the namespace has a policy. Returns true while the policies are unknown. */
  protects(namespace: string): boolean {
    const policies = this.#policies;
    return !policies.hasSynced || [...policies.list()].some(({ metadata }) => metadata.namespace === namespace);
  }

  /** Returns true only if `address` definitely does not belong to a pod in another namespace that has policies. */
  mayReachPod(address: string, asking: string): boolean {
    const [any] = this.#policies.list();
    if (any === undefined) return this.#policies.hasSynced;
    const owners = this.#enforcer?.namespacesAt(address) ?? [];
    return owners.length > 0 && owners.every((owner) => owner === asking || !this.protects(owner));
  }

  /** Stops watching, but leaves the rules in place. */
  stop(): void {
    this.#policies.stop();
    this.#cancelCheck?.();
    this.#enforcer?.stop();
    for (const table of this.#options.tables) table.close();
  }

  /**
   * Admits a new pod before its containers start. Waits until the policies currently in the API are enforced for the
   * pod, and until this node's other pods recognize the pod as a peer. Returns a reason if the pod must not start yet,
   * which only happens to pods that a policy selects.
   */
  async admit(pod: Pod, addresses: readonly string[]): Promise<string | undefined> {
    if (this.#unsupportedReason !== undefined) return undefined;
    const { client, world } = this.#options;
    const policies = await this.#policiesIn(pod.metadata.namespace ?? "");
    // Unknown policies might select any pod. Static pods are exempt, because they start before the API.
    const isUnknown = isOffline(client) && !this.#policies.hasSynced && pod.metadata.resourceVersion !== undefined;
    const isSelected =
      isUnknown ||
      policies.some(({ spec }) =>
        selectorMatches(selectorFromLabelSelector(spec?.podSelector ?? {}), pod.metadata.labels),
      );
    const refusal = isSelected ? "the NetworkPolicies that select the pod are not in force yet" : undefined;
    const waiting = new AbortController();
    const result = this.#inForce(pod, { addresses, policies, signal: waiting.signal });
    const limitMs = isSelected ? waitMsMax.selected : waitMsMax.other;
    return raceTimeout(world.clock, limitMs, { result, late: refusal }).finally(() => waiting.abort());
  }

  async #inForce(
    pod: Pod,
    {
      addresses,
      policies,
      signal,
    }: {
      readonly addresses: readonly string[];
      readonly policies: readonly NetworkPolicy[];
      /** Aborted when the caller stops waiting. */
      readonly signal: AbortSignal;
    },
  ): Promise<undefined> {
    const versions = policies.map(({ metadata }) => metadata.resourceVersion ?? "");
    const isKnown = (): boolean =>
      this.#policies.hasSynced &&
      versions.every((version) => compareResourceVersions(this.#policies.resourceVersion, version) >= 0);
    const reported = pod.status?.podIPs?.map(({ ip }) => ip);
    const hasPod = (): boolean =>
      this.#cancelCheck ? equalJson(addresses, reported) : (this.#enforcer?.hasPod(pod, addresses) ?? true);
    while (!signal.aborted && (!isKnown() || !hasPod())) await this.#changed.promise;
    await this.#enforcer?.settled();
    return undefined;
  }

  /**
   * Reads the policies from the API, because the informer may be stale. Falls back to the informer if the API does not
   * respond.
   */
  async #policiesIn(namespace: string): Promise<readonly NetworkPolicy[]> {
    const { client, world } = this.#options;
    const known = (): readonly NetworkPolicy[] =>
      [...this.#policies.list()].filter(({ metadata }) => metadata.namespace === namespace);
    const result = client.list(resourceReferences.networkPolicies, { namespace }).then(
      ({ items }) => items,
      () => undefined,
    );
    return (await raceTimeout(world.clock, answerMsMax, { result, late: undefined })) ?? known();
  }

  /** Starts or stops the enforcer, depending on whether any policy exists. */
  #follow(): void {
    this.#cancelCheck?.();
    this.#cancelCheck = undefined;
    if (this.#hasNewerRules()) {
      this.#cancelCheck = this.#options.world.clock.after(inheritedCheckMs, () => this.#follow());
      return;
    }
    const [any] = this.#policies.list();
    if (any === undefined) this.#end();
    else if (this.#enforcer === undefined && this.#unsupportedReason === undefined) this.#begin();
  }

  /** Returns whether to keep the previous run's rules, which may protect pods that the offline cache does not know. */
  #hasNewerRules(): boolean {
    if (!this.#policies.isStale || this.#enforcer !== undefined) return false;
    try {
      return this.#options.tables.every((table) => table.exists());
    } catch {
      // This kernel has no nf_tables, which `#begin` reports.
      return false;
    }
  }

  #begin(): void {
    const { world, client, nodeName, nodes, tables } = this.#options;
    this.#unsupportedReason = tables
      .map((table) => table.unsupportedReason())
      .find((unsupportedReason) => unsupportedReason !== undefined);
    if (this.#unsupportedReason === undefined) {
      const onChange = (): void => this.#notify();
      this.#enforcer = new PolicyEnforcer({
        world,
        client,
        nodeName,
        nodes,
        policies: this.#policies,
        tables,
        onChange,
      });
    } else {
      world.log.error("NetworkPolicies are not enforced on this node", { reason: this.#unsupportedReason });
      for (const policy of this.#policies.list()) this.#warn(policy);
    }
  }

  /** Also removes the rules of a previous run. */
  #end(): void {
    const { tables, world } = this.#options;
    this.#enforcer?.stop();
    this.#enforcer = undefined;
    try {
      for (const table of tables) table.destroy();
    } catch (error) {
      world.log.warn("failed to remove the NetworkPolicy rules", { error });
    }
  }

  #warn(policy: NetworkPolicy): void {
    const { events, nodeName } = this.#options;
    const message = `Node ${nodeName} does not enforce this policy: ${this.#unsupportedReason}`;
    events.event(policy, { type: "Warning", reason: "NotEnforced", message });
  }

  #notify(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }
}
