/**
 * Mirrors the Endpoints of selectorless Services into EndpointSlices, which Service proxies and DNS read. User-created
 * slices are left alone.
 *
 * @see k8s.io/kubernetes/pkg/controller/endpointslicemirroring
 */
import { isNamespaceTerminating, keyOf, serviceNameLabel } from "#api/index.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { createWriteTracker, resourceReferences } from "#api/client/index.ts";
import { defineController, watch } from "../controller.ts";
import { managedByLabel } from "../endpointslice/plan.ts";
import { writeSlices } from "../endpointslice/write-slices.ts";
import { isMirrored, mirroringControllerName, planMirroredSlices } from "./plan.ts";
import { planSliceRemoval } from "../endpointslice/slices.ts";

const resources = resourceReferences;
const byService = "mirroredFor";

export const endpointSliceMirroringController = defineController({
  name: "endpointslicemirroring-controller",
  for: resources.endpoints,
  concurrency: 5,
  permissions: [
    { apiGroups: [""], resources: ["endpoints/finalizers"], verbs: ["update"] },
    { apiGroups: ["discovery.k8s.io"], resources: ["endpointslices"], verbs: ["create", "delete", "update"] },
  ],
  setUp({ client, informers }) {
    const services = informers.informer(resources.services);
    const slices = informers.informer(resources.endpointSlices);
    slices.addIndex(byService, keysForSlice);
    const written = createWriteTracker(slices);
    return {
      watches: [watch(services, (service) => [keyOf(service)]), watch(slices, keysForSlice)],
      memories: [written],
      cleanUp: (key) => writeSlices(client, planSliceRemoval(slices.byIndex(byService, key)), () => undefined),
      async reconcile(endpoints, key) {
        const present = slices.byIndex(byService, key);
        const plan = isMirrored(endpoints, services.get(key))
          ? planMirroredSlices(endpoints, present)
          : planSliceRemoval(present);
        try {
          await writeSlices(client, plan, (version) => written.wrote(key, version));
        } catch (error) {
          if (!isNamespaceTerminating(error)) throw error;
        }
        return undefined;
      },
    };
  },
});

function keysForSlice({ metadata: { namespace, labels } }: EndpointSlice): string[] {
  const service = labels?.[serviceNameLabel];
  return service && labels[managedByLabel] === mirroringControllerName ? [`${namespace}/${service}`] : [];
}
