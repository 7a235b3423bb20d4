/**
 * IngressHosts: a host belongs to the oldest Ingress that names it. So a tenant could take the host of another namespace by
 * adding it to an older Ingress. Such an update is refused. A new Ingress is the youngest, and only gets an Event.
 */
import { forbidden } from "../../../api/index.ts";
import { planIngresses, servedIngresses } from "../../../api/routing/index.ts";
import type { Ingress, IngressClass } from "../../../api/types/networking.v1.ts";
import { resourceName } from "../../registry/keys.ts";
import { type AdmissionPlugin, forResource, type PluginContext } from "../plugin.ts";

const group = "networking.k8s.io";
const ingresses = { group, resource: "ingresses" };

export function ingressHosts({ get, derived }: PluginContext): AdmissionPlugin {
  const all = derived(ingresses, (objects: readonly Ingress[]) => objects);
  const classes = {
    get: (name: string) =>
      get({ group, resource: "ingressclasses" }, { namespace: "", name }) as IngressClass | undefined,
  };
  const ownersOf = (objects: readonly Ingress[]) =>
    planIngresses(servedIngresses({ list: () => objects }, classes)).owners;
  return {
    name: "IngressHosts",
    operations: ["UPDATE"],
    matches: forResource(ingresses),
    validate({ definition, namespace, name, object, old }) {
      const known = ownersOf([old as Ingress]);
      const added = [...ownersOf([object as Ingress])].filter(([host]) => !known.has(host));
      if (added.length === 0) return;
      const owners = ownersOf(all());
      for (const [host, { since }] of added) {
        const owner = owners.get(host);
        if (owner === undefined || owner.namespace === namespace || owner.since < since) continue;
        throw forbidden(resourceName(definition), name, `the host ${host} belongs to the namespace ${owner.namespace}`);
      }
    },
  };
}
