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

test.each(["livenessProbe", "startupProbe"])("a kill by the %s stays in the status after a restart", async (kind) => {
  await using t = await startKubelet();
  t.host.onHttp = () => ({ status: 404, body: "" });
  await t.createPod("p", {
    containers: [container("app", { [kind]: { httpGet, failureThreshold: 1 }, readinessProbe: { httpGet } })],
  });
  await t.until("p", (pod) => containerStatusByName(pod, "app")?.restartCount === 1);

  await t.kubelet.stop();
  t.host.onHttp = () => ({ status: 200, body: "" });
  await t.restart();
  const pod = await t.until("p", isReady);

  expect(containerStatusByName(pod, "app")?.lastState?.terminated?.message).toBe(
    `The kubelet stopped the container because its ${kind} failed: HTTP probe failed with statuscode: 404`,
  );
});

test("a container's status names the volume that it waits for", async () => {
  await using t = await startKubelet();
  await t.createPod("p", {
    containers: [container("app", { volumeMounts: [{ name: "v", mountPath: "/v" }] })],
    volumes: [{ name: "v", configMap: { name: "absent" } }],
  });
  const pod = await t.until("p", (each) => !!containerStatusByName(each, "app")?.state?.waiting?.message);
  expect(containerStatusByName(pod, "app")?.state?.waiting).toEqual({
    reason: "ContainerCreating",
    message: 'MountVolume.SetUp failed for volume "v" : configmap "absent" not found',
  });
});
