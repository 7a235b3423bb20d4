/**
 * The controllers of Ingresses and Gateways share this code. Hosts, paths and ports are shared, so each plans all
 * objects together.
 */
import { GatewayInformers, type InformerSet, resourceReferences } from "#api/client/index.ts";
import { RoutingSource } from "#api/routing/index.ts";
import type { Watch } from "../controller.ts";

/** `watch` wakes `keys` at the start, and whenever the plan may have changed. Writers of a status need `withStatus`, after conflicts. */
export function followRouting(
  informers: InformerSet,
  keys: readonly string[],
  options: { readonly withStatus?: boolean } = {},
) {
  const ingresses = informers.informer(resourceReferences.ingresses);
  const classes = informers.informer(resourceReferences.ingressClasses);
  const services = informers.informer(resourceReferences.services);
  const gateways = new GatewayInformers(informers);
  const source = new RoutingSource({ ingresses, classes, services, gateways });
  const watch: Watch = {
    synced: source.synced,
    start(enqueue) {
      const wake = (): void => keys.forEach((key) => enqueue(key));
      wake();
      return source.subscribe(wake, options);
    },
  };
  return { source, ingresses, classes, services, gateways, watch };
}
