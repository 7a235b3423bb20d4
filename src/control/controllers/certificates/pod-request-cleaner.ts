/**
 * Deletes PodCertificateRequests after 15 minutes. By then the kubelet has either received its certificate or will
 * submit a new request.
 *
 * @see k8s.io/kubernetes/pkg/controller/certificates/cleaner
 */
import { resourceReferences } from "#api/client/index.ts";
import { parseTime } from "#api/index.ts";
import { defineController } from "../controller.ts";
import { deleteObject } from "../shared/writes.ts";

const { podCertificateRequests } = resourceReferences;
const lifeMs = 15 * 60_000;

export const podCertificateRequestCleaner = defineController({
  name: "podcertificaterequest-cleaner-controller",
  identity: "podcertificaterequestcleaner",
  for: podCertificateRequests,
  concurrency: 2,
  permissions: [{ apiGroups: ["certificates.k8s.io"], resources: ["podcertificaterequests"], verbs: ["delete"] }],
  setUp: ({ client, world }) => ({
    async reconcile(request) {
      const requeueAfterMs = parseTime(request.metadata.creationTimestamp)! + lifeMs - world.clock.now();
      if (requeueAfterMs > 0) return { requeueAfterMs };
      await deleteObject(client, podCertificateRequests, request);
      return undefined;
    },
  }),
});
