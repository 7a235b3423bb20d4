/**
 * Informers for the objects that Gateway routing depends on. Most start only when the first Gateway appears, so a
 * cluster without Gateways pays for just two empty watches.
 */
import type { InformerSet } from "#api/client/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import type { Informer, InformerChange } from "#api/client/index.ts";
import type { LiveObject } from "#api/index.ts";
import { thirdPartyKeys } from "#api/kubun/index.ts";
import { gatewayResources } from "./kinds/gateway-api.ts";
import type { ThirdPartyPolicy } from "./routing/gateway/third-party-policies.ts";

/** Called without a change when an informer finishes its initial sync. */
type Handler = (change?: InformerChange<LiveObject>) => void;
type Others = ReturnType<typeof open>;

export class GatewayInformers {
  readonly #informers: InformerSet;
  readonly #handlers = new Set<Handler>();
  readonly #first;
  /** By CRD name. Only kinds whose CRD exists are watched. */
  readonly #foreignPolicies = new Map<string, Informer<ThirdPartyPolicy>>();
  #others: Others | undefined;
  #knowsPolicies = false;

  constructor(informers: InformerSet) {
    this.#informers = informers;
    this.#first = {
      gateways: informers.informer(gatewayResources.gateways),
      classes: informers.informer(gatewayResources.classes),
    };
    this.#first.classes.subscribe((change) => this.#changed(change));
    this.#first.gateways.subscribe((change) => {
      this.#others ??= this.#open();
      this.#changed(change);
    });
  }

  get classes() {
    return this.#first.classes;
  }

  /** Undefined until a Gateway has been seen and all informers have synced. */
  get objects() {
    const others = this.#others;
    if (others === undefined || !this.classes.hasSynced) return undefined;
    const isComplete = Object.values(others).every(({ hasSynced }) => hasSynced);
    const policies = [...this.#foreignPolicies.values()];
    // Routes wait for the policies that existed at the start. A kind that is installed later takes effect once it has synced.
    this.#knowsPolicies ||= isComplete && policies.every(({ hasSynced }) => hasSynced);
    const foreignPolicies = { list: () => policies.flatMap((each) => [...each.list()]) };
    return this.#knowsPolicies ? { ...this.#first, ...others, foreignPolicies } : undefined;
  }

  /** Calls `handler` whenever `objects` or `classes` may have changed. */
  subscribe(handler: Handler): () => void {
    this.#handlers.add(handler);
    return () => void this.#handlers.delete(handler);
  }

  /** Resolves when all started informers have synced. Never resolves if the Gateway API CRDs are missing. */
  async synced(): Promise<void> {
    await Promise.all(Object.values(this.#first).map(({ synced }) => synced));
    await Promise.all(Object.values(this.#others ?? {}).map(({ synced }) => synced));
    await Promise.all(this.#foreignPolicies.values().map(({ synced }) => synced));
  }

  #open(): Others {
    const others = open(this.#informers);
    const { definitions, ...routing } = others;
    const informers: readonly Informer<LiveObject>[] = Object.values(routing);
    for (const each of informers) this.#follow(each);
    definitions.subscribe(({ object }) => this.#followPolicies(object.metadata.name));
    void definitions.synced.then(() => this.#changed());
    return others;
  }

  #followPolicies(definitionName: string): void {
    const kind = thirdPartyKeys.routePolicies.find(({ plural, group }) => `${plural}.${group}` === definitionName);
    if (kind === undefined || this.#foreignPolicies.has(definitionName)) return;
    const policies = this.#informers.informer<ThirdPartyPolicy>({ ...kind, namespaced: true }, { isOptional: true });
    this.#foreignPolicies.set(definitionName, policies);
    this.#follow(policies);
  }

  #follow(informer: Informer<LiveObject>): void {
    informer.subscribe((change) => this.#changed(change));
    void informer.synced.then(() => this.#changed());
  }

  #changed(change?: InformerChange<LiveObject>): void {
    for (const handler of this.#handlers) handler(change);
  }
}

const open = (informers: InformerSet) => ({
  httpRoutes: informers.informer(gatewayResources.httpRoutes),
  // User-installed CRDs may predate these three kinds.
  grpcRoutes: informers.informer(gatewayResources.grpcRoutes, { isOptional: true }),
  tlsRoutes: informers.informer(gatewayResources.tlsRoutes, { isOptional: true }),
  tlsPolicies: informers.informer(gatewayResources.tlsPolicies, { isOptional: true }),
  grants: informers.informer(gatewayResources.grants),
  namespaces: informers.informer<LiveObject>(resourceReferences.namespaces, { metadataOnly: true }),
  definitions: informers.informer<LiveObject>(resourceReferences.customResourceDefinitions, { metadataOnly: true }),
});
