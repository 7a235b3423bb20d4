/** Watches the cluster while any NetworkPolicy exists, and keeps the rules for this node's pods in sync. */
import { keyOf } from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { type Client, createInformer, type Informer, resourceReferences } from "#api/client/index.ts";
import type { NetworkPolicy } from "#api/types/networking.v1.ts";
import { addressAt, ApplyLoop, canonicalIpsOf, equalJson, maskedCidr, parseCidr, type World } from "#lib/base/index.ts";
import { PolicyPlanner } from "./planner.ts";
import { podInfoOf, trimPodForPolicy } from "./pod-info.ts";
import type { PolicyTable } from "./policy-table.ts";

export interface PolicyEnforcerOptions {
  readonly world: World;
  readonly client: Client;
  readonly nodeName: string;
  /** Must have synced. */
  readonly policies: Informer<NetworkPolicy>;
  readonly nodes: Informer<Node>;
  /** One table per IP family. */
  readonly tables: readonly PolicyTable[];
  /** Called when the result of `hasPod` may have changed. */
  readonly onChange: () => void;
}

/** Interval for verifying the rules, which is the longest that a ruleset flush leaves pods unprotected. */
const verifyMs = 1_000;

export class PolicyEnforcer {
  readonly #planners: readonly PolicyPlanner[];
  readonly #loop: ApplyLoop;
  readonly #pods: Informer<Pod>;
  readonly #stops: readonly (() => void)[];

  constructor(options: PolicyEnforcerOptions) {
    const { world, client, nodeName, policies, nodes, tables, onChange } = options;
    const planners = tables.map(({ family }) => new PolicyPlanner(family));
    this.#planners = planners;
    const pods = createInformer({ world, client, resource: resourceReferences.pods, transform: trimPodForPolicy });
    this.#pods = pods;
    const namespaces = createInformer({ world, client, resource: resourceReferences.namespaces, metadataOnly: true });
    this.#loop = new ApplyLoop({
      world,
      log: world.log,
      what: "the rules of NetworkPolicies",
      apply(everything) {
        for (const [index, table] of tables.entries()) {
          if (everything) table.replace(planners[index]!.takeAll());
          else table.update(planners[index]!.takeChange());
        }
      },
      isIntact: () => tables.every((table) => table.isIntact()),
      verifyMs,
    });
    const changed = (): void => {
      if (!pods.hasSynced || !namespaces.hasSynced || !nodes.hasSynced) return;
      this.#loop.request();
      onChange();
    };
    this.#stops = [
      policies.subscribe(({ type, object }) => {
        const { namespace = "", name = "" } = object.metadata;
        for (const planner of planners) planner.setPolicy(namespace, name, type === "deleted" ? undefined : object);
        changed();
      }),
      namespaces.subscribe(({ type, object: { metadata } }) => {
        const labels = type === "deleted" ? undefined : (metadata.labels ?? {});
        for (const planner of planners) planner.setNamespace(metadata.name, labels);
        changed();
      }),
      pods.subscribe(({ type, object }) => {
        for (const planner of planners) {
          const input = podInfoOf(object, { nodeName, family: planner.family });
          if (type === "deleted") planner.deletePod(input);
          else planner.setPod(input);
        }
        changed();
      }),
      nodes.subscribe((change) => {
        if (change.type === "updated" && equalJson(change.old.spec?.podCIDRs, change.object.spec?.podCIDRs)) return;
        const addresses = [...nodes.list()].flatMap(addressesOf);
        for (const planner of planners) planner.setNodes(new Set(canonicalIpsOf(addresses, planner.family)));
        changed();
      }),
      () => pods.stop(),
      () => namespaces.stop(),
    ];
    pods.start();
    namespaces.start();
    void Promise.all([pods.synced, namespaces.synced, nodes.synced]).then(changed);
  }

  /** Returns whether the rules include the pod with these addresses, or will after the next change. */
  hasPod(pod: Pod, addresses: readonly string[]): boolean {
    return this.#planners.every((planner) => {
      const known = planner.pod(pod.metadata.namespace ?? "", keyOf(pod))?.addresses ?? [];
      return canonicalIpsOf(addresses, planner.family).every((address) => known.includes(address));
    });
  }

  /** Returns the namespaces of the running pods that have this address. Linear in the number of pods. */
  namespacesAt(address: string): readonly string[] {
    return [...this.#pods.list()]
      .filter(({ status }) => status?.podIPs?.some(({ ip }) => ip === address))
      .filter(({ status }) => status?.phase !== "Succeeded" && status?.phase !== "Failed")
      .map(({ metadata }) => metadata.namespace);
  }

  namespacesOverBudget(): readonly string[] {
    return [...new Set(this.#planners.flatMap((planner) => planner.namespacesOverBudget()))];
  }

  get problem(): string | undefined {
    return this.#loop.problem;
  }

  /** Resolves once all changes so far have been applied. */
  settled(): Promise<void> {
    return this.#loop.settled();
  }

  /** Stops applying changes, but leaves the rules in place. */
  stop(): void {
    for (const stop of this.#stops) stop();
    void this.#loop.stop();
  }
}

/** A node reaches pods from the gateway address of its pod CIDR (see `node/network`). */
function addressesOf({ spec }: Node): readonly string[] {
  const ranges = (spec?.podCIDRs ?? []).flatMap((text) => parseCidr(text) ?? []);
  return ranges.map((range) => addressAt(maskedCidr(range), 1));
}
