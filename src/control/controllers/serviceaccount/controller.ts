/**
 * Creates the `default` ServiceAccount in every namespace, for pods that do not specify one.
 *
 * @see k8s.io/kubernetes/pkg/controller/serviceaccount
 */
import { isNamespaceTerminating, isReason } from "#api/index.ts";
import type { Namespace } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { defineController, watch } from "../controller.ts";

const { namespaces: namespaceResource, serviceAccounts: serviceAccountResource } = resourceReferences;
const accountName = "default";

export const serviceAccountController = defineController({
  name: "service-account-controller",
  for: namespaceResource,
  concurrency: 2,
  permissions: [{ apiGroups: [""], resources: ["serviceaccounts"], verbs: ["create"] }],
  setUp({ client, informers }) {
    const accounts = informers.informer(serviceAccountResource);
    return {
      watches: [watch(accounts, ({ metadata }) => (metadata.name === accountName ? [metadata.namespace] : []))],
      async reconcile(namespace, name) {
        if (!isNamespaceActive(namespace) || accounts.get(`${name}/${accountName}`)) return;
        try {
          const metadata = { name: accountName, namespace: name };
          await client.create(serviceAccountResource, { apiVersion: "v1", kind: "ServiceAccount", metadata });
        } catch (error) {
          if (!isReason(error, "AlreadyExists", "NotFound") && !isNamespaceTerminating(error)) throw error;
        }
      },
    };
  },
});

export function isNamespaceActive({ metadata, status }: Namespace): boolean {
  return !metadata.deletionTimestamp && status?.phase !== "Terminating";
}
