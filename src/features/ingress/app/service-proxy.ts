import { type InformerSet, resourceReferences } from "#api/client/index.ts";
import type { NodeConfig } from "#app/config/index.ts";
import { proxySettingsOf } from "../api/routing/settings.ts";

/** Tells the Service proxy which ports the HTTP proxy uses, and which Services may take them over. */
export function portsOfHttpProxy({ httpPort, httpsPort }: NodeConfig, informers: InformerSet) {
  const classes = informers.informer(resourceReferences.ingressClasses);
  return { classes, yieldsTo: () => proxySettingsOf(classes).yieldsTo, ports: [httpPort, httpsPort] };
}
