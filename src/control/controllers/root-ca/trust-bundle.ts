/**
 * Publishes the cluster's CA as the ClusterTrustBundle of the signer `kubernetes.io/kube-apiserver-serving`.
 *
 * @see k8s.io/kubernetes/pkg/controller/certificates/clustertrustbundlepublisher
 */
import { ignoreAlreadyExists, resourceReferences } from "#api/client/index.ts";
import { fnv1a32 } from "#api/index.ts";
import { type ControllerDescriptor, watch } from "../controller.ts";
import { deleteObject, ignoreConflictOrNotFound } from "../shared/writes.ts";

const { clusterTrustBundles } = resourceReferences;
const group = "certificates.k8s.io";
const signerName = "kubernetes.io/kube-apiserver-serving";

export const trustBundlePublisher: ControllerDescriptor = {
  name: "kube-apiserver-serving-clustertrustbundle-publisher",
  concurrency: 1,
  permissions: [
    { apiGroups: [group], resources: ["signers"], resourceNames: [signerName], verbs: ["attest"] },
    { apiGroups: [group], resources: ["clustertrustbundles"], verbs: ["create", "delete", "update"] },
  ],
  setUp({ client, informers, options }) {
    const bundles = informers.informer(clusterTrustBundles, { fieldSelector: `spec.signerName=${signerName}` });
    const name = `${signerName.replace("/", ":")}:${fnv1a32(options.rootCa).toString(16)}`;
    const spec = { signerName, trustBundle: options.rootCa };
    const atStart = {
      synced: Promise.resolve(),
      start: (enqueue: (key: string) => void) => {
        enqueue(name);
        return () => {};
      },
    };
    return {
      watches: [atStart, watch(bundles, () => [name])],
      async reconcile() {
        if (options.rootCa === "") return undefined;
        const present = bundles.get(name);
        if (!present) {
          await ignoreAlreadyExists(client.create(clusterTrustBundles, { metadata: { name }, spec }));
        } else if (present.spec.trustBundle !== spec.trustBundle) {
          await ignoreConflictOrNotFound(client.update(clusterTrustBundles, { ...present, spec }));
        }
        // Delete old bundles only after creating the new one, so that pods always find a bundle.
        const others = [...bundles.list()].filter(({ metadata }) => metadata.name !== name);
        for (const other of others) await deleteObject(client, clusterTrustBundles, other);
        return undefined;
      },
    };
  },
};
