/** A Service for the pods of `newDeployment`, and a proxy that reports its traffic. */
import { resourceReferences } from "#api/client/index.ts";
import { zeroTrafficCounts, serviceTraffic, type TrafficCounts } from "#api/index.ts";
import type { TestCluster } from "./cluster.ts";

export async function exposeWeb(cluster: TestCluster) {
  const name = { name: "web", namespace: "default" };
  const spec = { selector: { app: "web" }, ports: [{ port: 80 }] };
  await cluster.client.create(resourceReferences.services, { apiVersion: "v1", kind: "Service", metadata: name, spec });
  const informer = cluster.informers.informer(serviceTraffic);
  const proxy = cluster.clientAs({ username: "system:kube-proxy", groups: ["system:authenticated"] });
  let count = 0;
  return {
    informer,
    spec: () => informer.get("default/web")?.spec,
    /** Reports one second's counts, or `null` if the traffic has stopped. */
    report(counts: Partial<TrafficCounts> | null) {
      const report = counts && { ...zeroTrafficCounts, ...counts, periodMs: 1000, time: String(count++) };
      const patch = { status: { reports: { "n1/ingress": report } } };
      return proxy.patch(serviceTraffic, name, patch, { type: "merge", subresource: "status" });
    },
  };
}
