/** Watches the objects that routing depends on and computes plans from them, for the proxy and for each controller. */
import type { Informer, InformerChange } from "#api/client/index.ts";
import { keyOf, type KubeObject } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { Ingress, IngressClass } from "#api/types/networking.v1.ts";
import { type Cancel, type Clock, equalJson } from "#lib/base/index.ts";
import type { GatewayInformers } from "../gateway-informers.ts";
import type { HostClaim } from "../kinds/host-claim.ts";
import type { GatewayInput } from "./gateway/input.ts";
import { IncrementalPlanner, type RoutingPlan } from "./plan.ts";
import { heldPortsOf } from "./port-holders.ts";
import { managedIngresses, proxySettingsOf } from "./settings.ts";

export interface RoutingInformers {
  readonly ingresses: Informer<Ingress>;
  readonly classes: Informer<IngressClass>;
  readonly services: Informer<Service>;
  readonly claims: Informer<HostClaim>;
  /** If absent, only Ingresses are served. */
  readonly gateways?: Pick<GatewayInformers, "objects" | "subscribe">;
}

/**
 * Throttles replanning. A plan covers all objects, and thousands of objects may change one by one, so changes are
 * batched after a large plan.
 */
export interface ReplanThrottle {
  readonly clock: Clock;
  /** Maximum share of time spent on planning while changes keep arriving. */
  readonly share: number;
}

export interface RoutingPlanOptions
  extends Pick<GatewayInput, "userOfPort">, Partial<Pick<GatewayInput, "problemOfData">> {
  /** The nodes' HTTP and HTTPS ports. */
  readonly ports: readonly number[];
}

/**
 * Plans with fewer entries are not throttled. They are slow only on a busy machine, where throttling would not help.
 */
const manyEntries = 200;
/** Maximum delay before a change is applied. */
const pauseMsMax = 2_000;

export class RoutingSource {
  readonly informers: RoutingInformers;
  /** Does not wait for Gateways, because their CRDs may be missing. */
  readonly synced: Promise<void>;
  /** Keys of the Services looked up since the last plan started. Of other Services, only ports matter. */
  readonly #usedServices = new Set<string>();

  readonly #pace: ReplanThrottle;
  readonly #planner: IncrementalPlanner;
  #restsUntilMs = 0;
  #isLarge = false;

  constructor(informers: RoutingInformers, pace: ReplanThrottle, planner = new IncrementalPlanner()) {
    this.#pace = pace;
    this.#planner = planner;
    const { ingresses, classes, services, claims } = informers;
    this.informers = informers;
    this.synced = Promise.all([ingresses.synced, classes.synced, services.synced, claims.synced]).then(() => undefined);
  }

  get served(): readonly Ingress[] {
    return managedIngresses(this.informers.ingresses, this.informers.classes);
  }

  /**
   * Calls `onDue` when the next plan may differ from the last, and with `withStatus` also after status-only changes.
   * Returns an unsubscribe function.
   */
  subscribe(onDue: () => void, { withStatus = false } = {}): () => void {
    let cancelRest: Cancel | undefined;
    const handler = (): void => {
      if (cancelRest !== undefined) return;
      const restMs = this.#restsUntilMs - this.#pace.clock.monotonicMs();
      if (restMs <= 0) return onDue();
      cancelRest = this.#pace.clock.after(restMs, () => {
        cancelRest = undefined;
        onDue();
      });
    };
    const onChange = (change?: InformerChange<KubeObject>) =>
      withStatus || !isOfStatus(change) ? handler() : undefined;
    const { ingresses, classes, services, claims, gateways } = this.informers;
    const cancels = [
      ingresses.subscribe(onChange),
      classes.subscribe(handler),
      claims.subscribe(onChange),
      services.subscribe((change) => {
        if (this.#usedServices.has(keyOf(change.object)) || changesHeldPorts(change)) handler();
      }),
      gateways?.subscribe(onChange),
    ];
    return () => [...cancels, cancelRest].forEach((cancel) => cancel?.());
  }

  /** If `problemOfData` is absent, all Secrets and ConfigMaps are considered valid. */
  plan({ ports, userOfPort, problemOfData = () => undefined }: RoutingPlanOptions): RoutingPlan {
    const beganMs = this.#pace.clock.monotonicMs();
    this.#usedServices.clear();
    const objects = this.informers.gateways?.objects;
    const services = { get: (key: string) => this.findService(key) };
    const { gatewayPorts } = proxySettingsOf(this.informers.classes);
    const isSharedPort = (port: number) => ports.includes(port) || gatewayPorts.includes(port);
    const userOfLowPort = (port: number) =>
      port >= 1024 || [80, 443, ...gatewayPorts].includes(port)
        ? undefined
        : "host services, unless it is listed in the annotation kubun.dev/gateway-ports of the IngressClass kubun";
    const plan = this.#planner.plan(
      this.served,
      objects && {
        ...objects,
        services,
        isSharedPort,
        userOfPort: (port) => userOfPort(port) ?? userOfLowPort(port),
        problemOfData,
      },
      [...this.informers.claims.list()],
    );
    const entries = [plan.ingresses.routes, plan.ingresses.problems, plan.uses, plan.gateways?.routes ?? []];
    this.#isLarge = entries.reduce((sum, { length }) => sum + length, 0) >= manyEntries;
    this.pauseAfter(beganMs);
    return plan;
  }

  /**
   * Starts the throttling pause. `plan` calls this method. A subscriber that does more work per plan calls the method
   * again, passing the monotonic time at which that work started.
   */
  pauseAfter(beganMs: number): void {
    const { clock, share } = this.#pace;
    const tookMs = clock.monotonicMs() - beganMs;
    if (this.#isLarge) this.#restsUntilMs = beganMs + Math.min(tookMs / share, pauseMsMax);
  }

  /** Finds a Service by `namespace/name`. Until the next plan, changes to this Service notify subscribers. */
  findService(key: string): Service | undefined {
    this.#usedServices.add(key);
    return this.informers.services.get(key);
  }
}

const changesHeldPorts = (change: InformerChange<Service>): boolean =>
  !equalJson(heldPortsOf(change.object), change.type === "updated" ? heldPortsOf(change.old) : []);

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
