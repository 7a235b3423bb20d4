/**
 * The Service `kube-dns`, by which programs find the cluster's DNS. Each node answers its address without rules of the
 * Service proxy, so DNS works whatever happens to the object. When it is deleted, it is created again.
 */
import { isReason } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { defineController, watch } from "../controller.ts";

const { namespaces: namespaceResource, services: serviceResource } = resourceReferences;
const namespace = "kube-system";
const name = "kube-dns";

export const clusterDnsController = defineController({
  name: "cluster-dns-controller",
  for: namespaceResource,
  filter: ({ metadata }) => metadata.name === namespace,
  concurrency: 1,
  permissions: [{ apiGroups: [""], resources: ["services"], verbs: ["create"] }],
  setUp({ client, informers, options: { dnsAddress } }) {
    const services = informers.informer(serviceResource);
    const isDns = ({ metadata, spec }: Service) =>
      spec?.clusterIP === dnsAddress || (metadata.namespace === namespace && metadata.name === name);
    return {
      watches: [watch(services, (service) => (isDns(service) ? [namespace] : []))],
      async reconcile() {
        // Another Service with the address takes its place.
        if (dnsAddress === undefined || [...services.list()].some(isDns)) return;
        try {
          await client.create(serviceResource, dnsService(dnsAddress));
        } catch (error) {
          if (!isReason(error, "AlreadyExists", "Invalid")) throw error;
        }
      },
    };
  },
});

/** The labels are those that charts and `kubectl cluster-info` look for. */
function dnsService(clusterIP: string): Service {
  const labels = { "k8s-app": name, "kubernetes.io/cluster-service": "true", "kubernetes.io/name": "CoreDNS" };
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name, namespace, labels },
    spec: {
      clusterIP,
      ports: [
        { name: "dns", protocol: "UDP", port: 53 },
        { name: "dns-tcp", protocol: "TCP", port: 53 },
      ],
    },
  };
}
