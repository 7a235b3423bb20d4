/** Writes addresses to the status of each Ingress, keeps the floating address, and records Events for missing Services. */
import { ignoreAlreadyExists, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { type Draft, keyOf, type KubeObject } from "#api/index.ts";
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
import { equalJson, errorMessage } from "#lib/base/index.ts";
import { ingressControllerName as controllerName, isManagedIngress, proxySettingsOf } from "../../api/routing/index.ts";
import type { IngressOptions, RoutingOptions } from "../options.ts";
import { watchRouting } from "../routing.ts";
import { floatingServiceKey, keepFloatingAddress } from "./floating-address.ts";
import { findBackendProblems } from "./problems.ts";

const resources = resourceReferences;
/** The only queue key. Hosts and paths are shared, so all Ingresses are planned together. */
const all = "all";
const fieldManager = "kubun-ingress-controller";

const problemGraceMs = 3_000;

export const ingressController: ControllerDescriptor<RoutingOptions> = {
  name: "ingress-controller",
  concurrency: 1,
  permissions: [
    { apiGroups: ["networking.k8s.io"], resources: ["ingresses"], verbs: ["get"] },
    { apiGroups: ["networking.k8s.io"], resources: ["ingresses/status"], verbs: ["update"] },
    { apiGroups: ["networking.k8s.io"], resources: ["ingressclasses"], verbs: ["create"] },
    { apiGroups: [""], resources: ["services"], verbs: ["create", "delete"] },
    { apiGroups: ["discovery.k8s.io"], resources: ["endpointslices"], verbs: ["create", "update"] },
    eventPermission,
  ],
  setUp(context) {
    const { client, informers, recorder, options } = context;
    const { source, ingresses, classes, services, watch } = watchRouting(context, [all], { withStatus: true });
    const nodes = informers.informer(resources.nodes);
    const slices = informers.informer(resources.endpointSlices);
    /** Each problem is reported once while it lasts. */
    let reported: ReadonlySet<string> = new Set();
    /** When each problem was first seen. A Service and its Ingress change their port one after the other. */
    let seenMs: ReadonlyMap<string, number> = new Map();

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

    async function updateServed(settings: IngressOptions, floatingAddress: string | undefined): Promise<void> {
      const found = source.served;
      if (found.length === 0) {
        seenMs = new Map();
        return;
      }
      const problems = findBackendProblems(source.plan(settings).ingresses, (key) => source.findService(key));
      const byKey = new Map(found.map((each) => [keyOf(each), each]));
      const nowMs = context.world.clock.monotonicMs();
      seenMs = new Map(
        problems.map(({ key, message }) => [`${key} ${message}`, seenMs.get(`${key} ${message}`) ?? nowMs]),
      );
      const lasting = problems.filter(({ key, message }) => nowMs - seenMs.get(`${key} ${message}`)! >= problemGraceMs);
      for (const { key, reason, message } of lasting) {
        if (reported.has(`${key} ${message}`)) continue;
        recorder.event(byKey.get(key)!, { type: "Warning", reason, message });
      }
      reported = new Set(lasting.map(({ key, message }) => `${key} ${message}`));
      const ips = floatingAddress ? [floatingAddress] : preferredNodeAddresses(eligibleNodes());
      await Promise.all(found.map((each) => writeStatus(each, ips)));
    }

    const eligibleNodes = () => [...nodes.list()].filter(isLoadBalancerNode);

    /** Returns the address once it works. The proxies run only while there is an Ingress, and so does its Service. */
    async function updateFloatingAddress({ ports }: IngressOptions): Promise<string | undefined> {
      const ingressClass = classes.get(builtInIngressClassName);
      if (ingressClass === undefined) return undefined;
      const address = source.served.length > 0 ? proxySettingsOf(classes).floatingAddress : undefined;
      const request = { ingressClass, address, ports, nodes: address ? eligibleNodes() : [] };
      try {
        return (await keepFloatingAddress({ client, services, slices }, request)) ? address : undefined;
      } catch (error) {
        recorder.event(ingressClass, {
          type: "Warning",
          reason: "FloatingAddressFailed",
          message: errorMessage(error),
        });
        throw error;
      }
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
        ...[services, slices].map((informer) =>
          watchChanges<KubeObject>(informer, ({ object }, enqueue) => {
            if (keyOf(object) === floatingServiceKey) enqueue(all);
          }),
        ),
        watchChanges(nodes, (change, enqueue) => {
          if (affectsLoadBalancers(change)) enqueue(all);
        }),
      ],
      async reconcile() {
        if (options.ingress === undefined) return undefined;
        await createClass();
        const floatingAddress = updateFloatingAddress(options.ingress);
        // A failure must not hold back the statuses, and is rethrown below.
        const workingAddress = await floatingAddress.catch(() => undefined);
        await Promise.all([
          updateServed(options.ingress, workingAddress),
          floatingAddress,
          writeAll([...ingresses.list()].filter(mayHaveLeftoverStatus), clearOwnStatus),
        ]);
        return seenMs.size > reported.size ? { requeueAfterMs: problemGraceMs } : undefined;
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
