/** Tests the extra volume mounts under the driver directory. test/e2e/node-agents.test.ts uses real mounts. */
import { expect, test } from "bun:test";
import { startKubelet } from "./harness.ts";

test("a pod runs even if its volumes cannot be exposed at upstream's paths, which is reported until a retry succeeds", async () => {
  await using t = await startKubelet({ driverDirectory: "/drivers" });
  const { bind } = t.host.storage;
  t.host.storage.bind = () => Promise.reject(new Error("no space left on device"));
  const { metadata } = await t.createPod("web", {
    volumes: [{ name: "cache", emptyDir: {} }],
    containers: [{ name: "app", image: "busybox:1.36", volumeMounts: [{ name: "cache", mountPath: "/cache" }] }],
  });
  await t.untilPhase("web", "Running");
  expect(t.kubelet.problems()).toEqual([
    {
      code: "NodeAgentDegraded",
      detail: "Backup agents do not find the volumes of the pod default/web below /drivers: no space left on device",
    },
  ]);

  t.host.storage.bind = bind;
  await t.until("web", () => t.kubelet.problems().length === 0);
  expect(await t.host.list(`/drivers/pods/${metadata.uid}/volumes/kubernetes.io~empty-dir`)).toEqual(["cache"]);
});
