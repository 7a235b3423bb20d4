/**
 * Marks ServiceCIDRs as ready, and blocks their removal while Services use their addresses.
 *
 * @see k8s.io/kubernetes/pkg/controller/servicecidrs
 */
import { formatTime, setCondition } from "#api/index.ts";
import type { ServiceCIDR } from "#api/types/networking.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { defineController, watchChanges } from "../controller.ts";
import { removeFinalizer, ignoreConflictOrNotFound, writeStatus } from "../shared/writes.ts";
import { serviceCidrStateOf } from "./plan.ts";

const { serviceCidrs, ipAddresses } = resourceReferences;
const finalizer = "networking.k8s.io/service-cidr-finalizer";

export const serviceCidrController = defineController({
  name: "service-cidr-controller",
  for: serviceCidrs,
  concurrency: 1,
  permissions: [
    {
      apiGroups: ["networking.k8s.io"],
      resources: ["servicecidrs", "servicecidrs/finalizers", "servicecidrs/status"],
      verbs: ["patch", "update"],
    },
  ],
  setUp({ client, informers, world }, ranges) {
    const addresses = informers.informer(ipAddresses);
    const conditionOf = (isReady: boolean) => ({
      type: "Ready",
      ...(isReady
        ? ({ status: "True", reason: "Ready", message: "Kubernetes Service CIDR is ready" } as const)
        : ({
            status: "False",
            reason: "Terminating",
            message:
              "There are still IPAddresses referencing the ServiceCIDR, please remove them or create a new ServiceCIDR",
          } as const)),
      lastTransitionTime: formatTime(world.clock.now()),
    });
    const isDeleted = ({ metadata }: ServiceCIDR) => metadata.deletionTimestamp !== undefined;
    const deletedNames = () => [...ranges.list()].filter(isDeleted).map(({ metadata }) => metadata.name);
    return {
      watches: [
        watchChanges(addresses, ({ type }, enqueue) => {
          if (type === "deleted") deletedNames().forEach(enqueue);
        }),
        // A new range may cover the addresses of a terminating range.
        watchChanges(ranges, (_, enqueue) => deletedNames().forEach(enqueue)),
      ],
      async reconcile(range) {
        const { finalizers = [] } = range.metadata;
        if (!isDeleted(range) && !finalizers.includes(finalizer)) {
          const metadata = { ...range.metadata, finalizers: [...finalizers, finalizer] };
          // The resulting watch event triggers another reconcile.
          await ignoreConflictOrNotFound(client.update(serviceCidrs, { ...range, metadata }));
          return undefined;
        }
        const nowMs = world.clock.now();
        const state = serviceCidrStateOf({ range, others: ranges.list(), addresses: addresses.list(), nowMs });
        if (state.type === "unused") {
          if (state.removeAfterMs > 0) return { requeueAfterMs: state.removeAfterMs };
          await removeFinalizer(client, serviceCidrs, range, finalizer);
          return undefined;
        }
        const condition = conditionOf(state.type === "ready");
        const conditions = setCondition(range.status?.conditions, condition, condition.lastTransitionTime);
        await writeStatus(client, serviceCidrs, range, { conditions });
        return undefined;
      },
    };
  },
});
