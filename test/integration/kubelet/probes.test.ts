import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { startKubelet } from "./harness.ts";
import { container, isReady, containerStatusByName } from "./pods.ts";

const httpGet = { port: 80 };

test.each(["livenessProbe", "startupProbe"])("a %s gives a new container one probe period to start", async (kind) => {
  await using t = await startKubelet();
  const beganMs = t.world.clock.now();
  await t.createPod("p", {
    containers: [container("app", { [kind]: { httpGet, periodSeconds: 2, failureThreshold: 1 } })],
  });
  await t.until("p", (pod) => containerStatusByName(pod, "app")?.restartCount === 1);
  expect(t.world.clock.now() - beganMs).toBeWithin(2000, 4000);
});

test("a pod that was marked unready while its kubelet was down must pass its probe again", async () => {
  await using t = await startKubelet();
  t.host.onHttp = () => ({ status: 200, body: "" });
  await t.createPod("p", { containers: [container("app", { readinessProbe: { httpGet } })] });
  await t.until("p", isReady);
  await t.kubelet.stop();
  const pod = (await t.pod("p"))!;
  pod.status!.conditions!.find(({ type }) => type === "Ready")!.status = "False";
  await t.client.update(resourceReferences.pods, pod, { subresource: "status" });
  t.host.onHttp = () => ({ status: 500, body: "" });
  await t.restart();
  await t.until("p", (each) => containerStatusByName(each, "app")?.ready === false, { seconds: 5 });
});
