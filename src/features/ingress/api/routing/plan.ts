/** Plans Ingresses and Gateways together, because they share host ownership. Pure. */
import type { Service } from "#api/types/core.v1.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import type { HostClaim } from "../kinds/host-claim.ts";
import { AttachmentCache } from "./gateway/attachments.ts";
import type { GatewayFacts } from "./gateway/facts.ts";
import { type GatewayPlan, GatewayPlanner } from "./gateway/plan.ts";
import { HostOwners, type HostUse } from "./hosts.ts";
import { planIngresses } from "./ingress/plan.ts";
import { hostUsesOf } from "./ingress/rules.ts";
import { areIdentical, RecordedLookups } from "./reuse.ts";
import type { DataReference, Routes } from "./route.ts";

export interface RoutingPlan {
  readonly ingresses: Routes;
  readonly gateways: GatewayPlan | undefined;
  readonly owners: HostOwners;
  readonly uses: readonly HostUse[];
}

/**
 * `ingresses` must contain only the Ingresses that kubun serves. `facts` is undefined if the cluster has no Gateways.
 */
export function planRouting(
  ingresses: readonly Ingress[],
  facts: GatewayFacts | undefined,
  claims: Iterable<HostClaim> = [],
  attachments = new AttachmentCache(),
): RoutingPlan {
  const gateways = facts && new GatewayPlanner(facts, attachments);
  const uses = [...ingresses.flatMap(hostUsesOf), ...(gateways?.uses ?? [])];
  const owners = new HostOwners(claims, uses);
  return { ingresses: planIngresses(ingresses, owners), gateways: gateways?.finish(owners), owners, uses };
}

interface LastPlan {
  readonly plan: RoutingPlan;
  readonly objects: readonly unknown[];
  readonly lookups: FactLookups;
}

/** Returns the same plans as `planRouting`, but reuses earlier work. Callers with the same objects can share one. */
export class IncrementalPlanner {
  readonly #attachments = new AttachmentCache();
  #last: LastPlan | undefined;

  plan(ingresses: readonly Ingress[], facts: GatewayFacts | undefined, claims: readonly HostClaim[]): RoutingPlan {
    const objects = [...ingresses, ...claims, ...(facts ? objectsOf(facts) : [undefined])];
    const last = this.#last;
    if (last && areIdentical(objects, last.objects) && (!facts || last.lookups.holdFor(facts))) return last.plan;
    const lookups = new FactLookups();
    const plan = planRouting(ingresses, facts && lookups.record(facts), claims, this.#attachments);
    this.#last = { plan, objects, lookups };
    return plan;
  }
}

/** Returns all objects that a plan can list. Services are only looked up. */
const objectsOf = (facts: GatewayFacts): readonly unknown[] => [
  ...facts.classes.list(),
  ...facts.gateways.list(),
  ...facts.httpRoutes.list(),
  ...facts.grpcRoutes.list(),
  ...facts.tlsRoutes.list(),
  ...facts.tlsPolicies.list(),
  ...facts.foreignPolicies.list(),
  ...facts.grants.list(),
  ...facts.namespaces.list(),
];

class FactLookups {
  readonly #services = new RecordedLookups<string, Service | undefined>();
  readonly #portUsers = new RecordedLookups<number, string | undefined>();
  readonly #sharedPorts = new RecordedLookups<number, boolean>();
  readonly #dataProblems = new RecordedLookups<DataReference, string | undefined>();

  record(facts: GatewayFacts): GatewayFacts {
    return {
      ...facts,
      services: { get: this.#services.record((key) => facts.services.get(key)) },
      userOfPort: this.#portUsers.record(facts.userOfPort),
      isSharedPort: this.#sharedPorts.record(facts.isSharedPort),
      problemOfData: this.#dataProblems.record(facts.problemOfData),
    };
  }

  holdFor(facts: GatewayFacts): boolean {
    return (
      this.#services.holdFor((key) => facts.services.get(key)) &&
      this.#portUsers.holdFor(facts.userOfPort) &&
      this.#sharedPorts.holdFor(facts.isSharedPort) &&
      this.#dataProblems.holdFor(facts.problemOfData)
    );
  }
}
