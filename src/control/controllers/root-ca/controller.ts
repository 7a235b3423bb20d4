/**
 * Publishes the cluster CA to every namespace, in the ConfigMap that pods mount with their ServiceAccount token.
 *
 * @see k8s.io/kubernetes/pkg/controller/certificates/rootcacertpublisher
 */
import { isNamespaceTerminating, isReason, semanticallyEqual } from "#api/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { defineController, watch } from "../controller.ts";
import { isNamespaceActive } from "../serviceaccount/controller.ts";

const { namespaces: namespaceResource, configMaps: configMapResource } = resourceReferences;
export const rootCaConfigMapName = "kube-root-ca.crt";
const descriptionAnnotation = "kubernetes.io/description";
const description =
  "Contains a CA bundle that can be used to verify the kube-apiserver when using internal endpoints such as the internal service IP or kubernetes.default.svc. " +
  "No other usage is guaranteed across distributions of Kubernetes clusters.";

export const rootCaPublisher = defineController({
  name: "root-ca-cert-publisher",
  for: namespaceResource,
  concurrency: 2,
  permissions: [{ apiGroups: [""], resources: ["configmaps"], verbs: ["create", "update"] }],
  setUp({ client, informers, options }) {
    const configMaps = informers.informer(configMapResource, { fieldSelector: `metadata.name=${rootCaConfigMapName}` });
    const data = { "ca.crt": options.rootCa };
    return {
      watches: [watch(configMaps, ({ metadata }) => [metadata.namespace])],
      async reconcile(namespace, name) {
        if (!isNamespaceActive(namespace)) return;
        const present = configMaps.get(`${name}/${rootCaConfigMapName}`);
        if (present?.metadata.annotations?.[descriptionAnnotation] && semanticallyEqual(present.data, data, "data"))
          return;
        try {
          const annotations = { ...present?.metadata.annotations, [descriptionAnnotation]: description };
          const metadata = { ...present?.metadata, name: rootCaConfigMapName, namespace: name, annotations };
          if (present) await client.update(configMapResource, { ...present, metadata, data });
          else await client.create(configMapResource, { metadata, data });
        } catch (error) {
          if (!isReason(error, "AlreadyExists", "Conflict", "NotFound") && !isNamespaceTerminating(error)) throw error;
        }
      },
    };
  },
});
