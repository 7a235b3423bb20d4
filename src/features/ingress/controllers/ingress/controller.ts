/** Writes addresses to the status of each Ingress, and records Events for missing Services. */
import { ignoreAlreadyExists, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { type Draft, keyOf } from "#api/index.ts";
import { builtInIngressClassName } from "#api/kubun/index.ts";
import type { Ingress, IngressClass } from "#api/types/networking.v1.ts";
import {
  affectsLoadBalancers,
  type ControllerDescriptor,
  eventPermission,
  ignoreConflictOrNotFound,
  isLoadBalancerNode,
  preferredNodeAddresses,
  watchChanges,
  writeAll,
} from "#control/controllers/public.ts";
import { equalJson } from "#lib/base/index.ts";
import { ingressControllerName as controllerName, isManagedIngress } from "../../api/routing/index.ts";
import type { RoutingOptions } from "../options.ts";
import { watchRouting } from "../routing.ts";
import { findBackendProblems } from "./problems.ts";

const resources = resourceReferences;
/** The only queue key. Hosts and paths are shared, so all Ingresses are planned together. */
const all = "all";
const fieldManager = "kubun-ingress-controller";

export const ingressController: ControllerDescriptor<RoutingOptions> = {
  name: "ingress-controller",
  concurrency: 1,
  permissions: [
    { apiGroups: ["networking.k8s.io"], resources: ["ingresses"], verbs: ["get"] },
    { apiGroups: ["networking.k8s.io"], resources: ["ingresses/status"], verbs: ["update"] },
    { apiGroups: ["networking.k8s.io"], resources: ["ingressclasses"], verbs: ["create"] },
    eventPermission,
  ],
  setUp(context) {
    const { client, informers, recorder, options } = context;
    const { source, ingresses, classes, watch } = watchRouting(context, [all], { withStatus: true });
    const nodes = informers.informer(resources.nodes);
    /** Each problem is reported once while it lasts. */
    let reported: ReadonlySet<string> = new Set();

    async function createClass(): Promise<void> {
      if (classes.get(builtInIngressClassName) !== undefined) return;
      await ignoreAlreadyExists(client.create(resources.ingressClasses, ownClass()));
    }

    async function writeStatus(ingress: Ingress, ips: readonly string[]): Promise<void> {
      const loadBalancer = ips.length === 0 ? {} : { ingress: ips.map((ip) => ({ ip })) };
      if (equalJson(ingress.status?.loadBalancer ?? {}, loadBalancer)) return;
      const next = { ...ingress, status: { loadBalancer } };
      await ignoreConflictOrNotFound(client.update(resources.ingresses, next, { subresource: "status", fieldManager }));
    }

    async function updateServed(settings: NonNullable<RoutingOptions["ingress"]>): Promise<void> {
      const found = source.served;
      if (found.length === 0) return;
      const problems = findBackendProblems(source.plan(settings).ingresses, (key) => source.findService(key));
      const byKey = new Map(found.map((each) => [keyOf(each), each]));
      for (const { key, reason, message } of problems) {
        if (reported.has(`${key} ${message}`)) continue;
        recorder.event(byKey.get(key)!, { type: "Warning", reason, message });
      }
      reported = new Set(problems.map(({ key, message }) => `${key} ${message}`));
      const ips = preferredNodeAddresses([...nodes.list()].filter(isLoadBalancerNode));
      await Promise.all(found.map((each) => writeStatus(each, ips)));
    }

    const checked = new WeakSet<Ingress>();
    const mayHaveLeftoverStatus = (ingress: Ingress): boolean =>
      ingress.status?.loadBalancer?.ingress !== undefined &&
      !checked.has(ingress) &&
      !isManagedIngress(ingress, classes);

    /** A leftover address would pass for another controller's, and hide that nothing serves the Ingress. */
    async function clearOwnStatus(cached: Ingress): Promise<void> {
      const { namespace, name = "" } = cached.metadata;
      // Cached objects have no managedFields.
      const ingress = await undefinedIfNotFound(client.get(resources.ingresses, { namespace, name }));
      if (ingress && hasOwnStatus(ingress) && !isManagedIngress(ingress, classes)) await writeStatus(ingress, []);
      else checked.add(cached);
    }

    return {
      watches: [
        watch,
        watchChanges(nodes, (change, enqueue) => {
          if (affectsLoadBalancers(change)) enqueue(all);
        }),
      ],
      async reconcile() {
        if (options.ingress === undefined) return undefined;
        await createClass();
        await Promise.all([
          updateServed(options.ingress),
          writeAll([...ingresses.list()].filter(mayHaveLeftoverStatus), clearOwnStatus),
        ]);
        return undefined;
      },
    };
  },
};

/** The addresses do not show who wrote them, because another controller may publish the same nodes. */
const hasOwnStatus = ({ metadata }: Ingress): boolean =>
  metadata.managedFields?.some(({ manager }) => manager === fieldManager) ?? false;

/** This is the default class for Ingresses, unless a newer class is also marked as the default. */
function ownClass(): Draft<IngressClass> {
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "IngressClass",
    metadata: { name: builtInIngressClassName, annotations: { "ingressclass.kubernetes.io/is-default-class": "true" } },
    spec: { controller: controllerName },
  };
}
