/** Plans Ingresses and Gateways together, because they share host ownership. Pure. */
import { keyOf } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import type { HostClaim } from "../kinds/host-claim.ts";
import { AttachmentCache } from "./gateway/attachments.ts";
import { type GatewayInput, gatewayRoutesOf } from "./gateway/input.ts";
import { type GatewayPlan, GatewayPlanner } from "./gateway/plan.ts";
import { HostOwners, type HostnameUsage } from "./hosts.ts";
import { planIngresses } from "./ingress/plan.ts";
import { ingressHostnameUsages } from "./ingress/rules.ts";
import { areIdentical, RecordedLookups } from "./reuse.ts";
import { countRoutes, routesPerNamespaceMax, tooManyRoutesMessage } from "./route-counts.ts";
import type { DataReference, RouteProblem, Routes } from "./route.ts";

export interface RoutingPlan {
  readonly ingresses: Routes;
  readonly gateways: GatewayPlan | undefined;
  readonly owners: HostOwners;
  readonly uses: readonly HostnameUsage[];
}

/**
 * `ingresses` must contain only the Ingresses that kubun serves. `input` is undefined if the cluster has no Gateways.
 */
export function planRouting(
  ingresses: readonly Ingress[],
  input: GatewayInput | undefined,
  claims: Iterable<HostClaim> = [],
  attachments = new AttachmentCache(),
): RoutingPlan {
  const routes = input ? gatewayRoutesOf(input).map(({ route }) => route) : [];
  const counts = countRoutes({ ingresses, gateways: input?.gateways.list() ?? [], routes });
  const oversized = [...counts].flatMap(([namespace, count]) => (count > routesPerNamespaceMax ? namespace : []));
  const { served = [], refused = [] } = Object.groupBy(ingresses, ({ metadata }) =>
    oversized.includes(metadata.namespace) ? "refused" : "served",
  );

  const gateways = input && new GatewayPlanner(input, attachments, oversized);
  const uses = [...served.flatMap(ingressHostnameUsages), ...(gateways?.uses ?? [])];
  const owners = new HostOwners(claims, uses);
  const planned = planIngresses(served, owners);
  const problems = [...planned.problems, ...refused.map(tooManyRoutes)];
  return { ingresses: { ...planned, problems }, gateways: gateways?.finish(owners), owners, uses };
}

const tooManyRoutes = (ingress: Ingress): RouteProblem => ({
  key: keyOf(ingress),
  reason: "TooManyRoutes",
  message: tooManyRoutesMessage,
  subject: ingress.metadata.namespace,
});

interface LastPlan {
  readonly plan: RoutingPlan;
  readonly objects: readonly unknown[];
  readonly lookups: InputLookups;
}

/** Returns the same plans as `planRouting`, but reuses earlier work. Callers with the same objects can share one. */
export class IncrementalPlanner {
  readonly #attachments = new AttachmentCache();
  #last: LastPlan | undefined;

  plan(ingresses: readonly Ingress[], input: GatewayInput | undefined, claims: readonly HostClaim[]): RoutingPlan {
    const objects = [...ingresses, ...claims, ...(input ? objectsOf(input) : [undefined])];
    const last = this.#last;
    if (last && areIdentical(objects, last.objects) && (!input || last.lookups.holdFor(input))) return last.plan;
    const lookups = new InputLookups();
    const plan = planRouting(ingresses, input && lookups.record(input), claims, this.#attachments);
    this.#last = { plan, objects, lookups };
    return plan;
  }
}

/** Returns all objects that a plan can list. Services are only looked up. */
const objectsOf = (input: GatewayInput): readonly unknown[] => [
  ...input.classes.list(),
  ...input.gateways.list(),
  ...input.httpRoutes.list(),
  ...input.grpcRoutes.list(),
  ...input.tlsRoutes.list(),
  ...input.tlsPolicies.list(),
  ...input.foreignPolicies.list(),
  ...input.grants.list(),
  ...input.namespaces.list(),
];

class InputLookups {
  readonly #services = new RecordedLookups<string, Service | undefined>();
  readonly #portUsers = new RecordedLookups<number, string | undefined>();
  readonly #sharedPorts = new RecordedLookups<number, boolean>();
  readonly #dataProblems = new RecordedLookups<DataReference, string | undefined>();

  record(input: GatewayInput): GatewayInput {
    return {
      ...input,
      services: { get: this.#services.record((key) => input.services.get(key)) },
      userOfPort: this.#portUsers.record(input.userOfPort),
      isSharedPort: this.#sharedPorts.record(input.isSharedPort),
      problemOfData: this.#dataProblems.record(input.problemOfData),
    };
  }

  holdFor(input: GatewayInput): boolean {
    return (
      this.#services.holdFor((key) => input.services.get(key)) &&
      this.#portUsers.holdFor(input.userOfPort) &&
      this.#sharedPorts.holdFor(input.isSharedPort) &&
      this.#dataProblems.holdFor(input.problemOfData)
    );
  }
}
