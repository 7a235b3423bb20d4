/**
 * Maintains the `kube-dns` Service, which applications use to discover cluster DNS, and recreates it if it is deleted.
 * Each node serves the DNS address directly, without Service proxy rules, so DNS does not depend on this object.
 */
import { type Draft, isReason } from "#api/index.ts";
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
        // Any Service that already has the DNS address counts as the DNS Service.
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

/** Helm charts and `kubectl cluster-info` find the Service by these labels. */
function dnsService(clusterIP: string): Draft<Service> {
  const labels = {
    "k8s-app": name,
    "kubernetes.io/cluster-service": "true",
    "kubernetes.io/name": "CoreDNS",
    // The Service has no endpoints. This label keeps other Service proxies, such as Cilium, from rejecting its traffic.
    "service.kubernetes.io/service-proxy-name": "kubun",
  };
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
