/** The objects that routes follow from, for the proxy and for each controller. */
import type { GatewayInformers, Informer, InformerChange } from "#api/client/index.ts";
import { equalJson } from "#lib/base/index.ts";
import { type HostClaim, keyOf, type KubeObject } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { Ingress, IngressClass } from "#api/types/networking.v1.ts";
import type { GatewayFacts } from "./gateway/facts.ts";
import { planRouting, type RoutingPlan } from "./plan.ts";
import { servedIngresses, settingsOf } from "./settings.ts";

export interface RoutingInformers {
  readonly ingresses: Informer<Ingress>;
  readonly classes: Informer<IngressClass>;
  readonly services: Informer<Service>;
  readonly claims: Informer<HostClaim>;
  /** If `gateways` is absent, only Ingresses are served. */
  readonly gateways?: Pick<GatewayInformers, "objects" | "subscribe">;
}

export class RoutingSource {
  readonly informers: RoutingInformers;
  /** Does not wait for Gateways: their definitions may be missing. */
  readonly synced: Promise<void>;
  /**
   * `#usedServices` holds the keys of the Services that were asked for since the last plan began. Changes of the others
   * do not matter.
   */
  readonly #usedServices = new Set<string>();

  constructor(informers: RoutingInformers) {
    const { ingresses, classes, services, claims } = informers;
    this.informers = informers;
    this.synced = Promise.all([ingresses.synced, classes.synced, services.synced, claims.synced]).then(() => undefined);
  }

  get served(): readonly Ingress[] {
    return servedIngresses(this.informers.ingresses, this.informers.classes);
  }

  /**
   * `handler` is called when the next plan may differ from the last one; `withStatus`: also when only a status has changed.
   * Returns how to end that.
   */
  subscribe(handler: () => void, { withStatus = false } = {}): () => void {
    const onChange = (change?: InformerChange<KubeObject>) =>
      withStatus || !isOfStatus(change) ? handler() : undefined;
    const { ingresses, classes, services, claims, gateways } = this.informers;
    const cancels = [
      ingresses.subscribe(onChange),
      classes.subscribe(handler),
      claims.subscribe(onChange),
      services.subscribe(({ object }) => (this.#usedServices.has(keyOf(object)) ? handler() : undefined)),
      gateways?.subscribe(onChange),
    ];
    return () => cancels.forEach((cancel) => cancel?.());
  }

  /** If `problemOfData` is absent, all Secrets and ConfigMaps count as valid. */
  plan({
    userOfPort,
    problemOfData = () => undefined,
  }: Pick<GatewayFacts, "userOfPort"> & Partial<Pick<GatewayFacts, "problemOfData">>): RoutingPlan {
    this.#usedServices.clear();
    const objects = this.informers.gateways?.objects;
    const services = { get: (key: string) => this.findService(key) };
    const { gatewayPorts } = settingsOf(this.informers.classes);
    // A tenant would take the port of a program of the machine in the moment in which that starts again.
    const keeperOf = (port: number) =>
      port >= 1024 || [80, 443, ...gatewayPorts].includes(port)
        ? undefined
        : "their own programs, unless the annotation kubun.dev/gateway-ports of the IngressClass kubun names it";
    return planRouting(
      this.served,
      objects && { ...objects, services, userOfPort: (port) => userOfPort(port) ?? keeperOf(port), problemOfData },
      this.informers.claims.list(),
    );
  }

  /** Finds a Service by `namespace/name`. Until the next plan, subscribers learn of changes of this Service. */
  findService(key: string): Service | undefined {
    this.#usedServices.add(key);
    return this.informers.services.get(key);
  }
}

function isOfStatus(change: InformerChange<KubeObject> | undefined): boolean {
  if (change?.type !== "updated" || change.object.metadata.generation === undefined) return false;
  const intent = ({ metadata: { uid, generation, labels, annotations } }: KubeObject) => [
    uid ?? "",
    generation,
    labels ?? {},
    annotations ?? {},
  ];
  return equalJson(intent(change.old), intent(change.object));
}
