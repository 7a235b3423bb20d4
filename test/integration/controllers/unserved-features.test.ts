/** Warning Events about features that are disabled or missing. */
import { expect, test } from "bun:test";
import { resourceReferences as resources } from "#api/client/index.ts";
import { newPod, startCluster } from "./cluster.ts";

test("an object that uses an unsupported feature gets one Warning, unless other software implements the feature", async () => {
  const controllerOptions = { disabledParts: new Set(["load-balancer"]) };
  await using cluster = await startCluster({ controllers: true, controllerOptions });
  const { client } = cluster;
  const balancer = (name: string) =>
    client.create(resources.services, {
      metadata: { name, namespace: "default" },
      spec: { type: "LoadBalancer", ports: [{ port: 80 }] },
    });
  await client.create(resources.pods, newPod("plain"));
  await client.create(resources.pods, newPod("labelled", { securityContext: { seLinuxOptions: { level: "s0" } } }));
  await client.patch(
    resources.pods,
    { name: "labelled", namespace: "default" },
    { metadata: { labels: { a: "b" } } },
    { type: "merge" },
  );
  const status = { loadBalancer: { ingress: [{ ip: "192.0.2.1" }] } };
  await client.update(resources.services, { ...(await balancer("served")), status }, { subresource: "status" });
  await balancer("waits");

  const events = cluster.informers.informer(resources.events);
  await cluster.until(() => [...events.list()].some(({ involvedObject }) => involvedObject.name === "waits"), events);
  expect(
    [...events.list()].map(({ type, reason, involvedObject, count }) => [type, reason, involvedObject.name, count]),
  ).toEqual([
    ["Warning", "FeatureMissing", "labelled", 1],
    ["Warning", "FeatureDisabled", "waits", 1],
  ]);
});
