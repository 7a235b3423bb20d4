/** Writes addresses to the status of each Ingress, and records Events for missing Services. */
import { ignoreAlreadyExists, resourceReferences } from "#api/client/index.ts";
import { keyOf } from "#api/index.ts";
import { builtInIngressClassName } from "#api/kubun/index.ts";
import type { Ingress, IngressClass } from "#api/types/networking.v1.ts";
import {
  preferredNodeAddresses,
  affectsLoadBalancers,
  type ControllerDescriptor,
  eventPermission,
  isLoadBalancerNode,
  ignoreConflictOrNotFound,
  watchChanges,
} from "#control/controllers/public.ts";
import { equalJson } from "#lib/base/index.ts";
import { ingressControllerName as controllerName } from "../../api/routing/index.ts";
import type { RoutingOptions } from "../options.ts";
import { watchRouting } from "../routing.ts";
import { findBackendProblems } from "./problems.ts";

const resources = resourceReferences;
/** The only queue key. Hosts and paths are shared, so all Ingresses are planned together. */
const all = "all";

export const ingressController: ControllerDescriptor<RoutingOptions> = {
  name: "ingress-controller",
  concurrency: 1,
  permissions: [
    { apiGroups: ["networking.k8s.io"], resources: ["ingresses/status"], verbs: ["update"] },
    { apiGroups: ["networking.k8s.io"], resources: ["ingressclasses"], verbs: ["create"] },
    eventPermission,
  ],
  setUp(context) {
    const { client, informers, recorder, options } = context;
    const { source, classes, watch } = watchRouting(context, [all], { withStatus: true });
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
      await ignoreConflictOrNotFound(client.update(resources.ingresses, next, { subresource: "status" }));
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
        const found = source.served;
        if (found.length === 0) return undefined;
        const problems = findBackendProblems(source.plan(options.ingress).ingresses, (key) => source.findService(key));
        const byKey = new Map(found.map((each) => [keyOf(each), each]));
        for (const { key, reason, message } of problems) {
          if (reported.has(`${key} ${message}`)) continue;
          recorder.event(byKey.get(key)!, { type: "Warning", reason, message });
        }
        reported = new Set(problems.map(({ key, message }) => `${key} ${message}`));
        const ips = preferredNodeAddresses([...nodes.list()].filter(isLoadBalancerNode));
        await Promise.all(found.map((each) => writeStatus(each, ips)));
        return undefined;
      },
    };
  },
};

/** This is the default class for Ingresses, unless a newer class is also marked as the default. */
function ownClass(): IngressClass {
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "IngressClass",
    metadata: { name: builtInIngressClassName, annotations: { "ingressclass.kubernetes.io/is-default-class": "true" } },
    spec: { controller: controllerName },
  };
}
