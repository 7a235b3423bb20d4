/** Tests how the kubelet sets up and refreshes a pod's own volumes. */
import { expect, spyOn, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { startKubelet } from "./harness.ts";
import { container, isReady, waitingReason } from "./pods.ts";

const { configMaps } = resourceReferences;

test("one volume's refresh failure does not block other volumes", async () => {
  await using t = await startKubelet();
  const names = ["deleted", "updated"];
  const metadataOf = (name: string) => ({ name, namespace: "default" });
  for (const name of names) await t.client.create(configMaps, { metadata: metadataOf(name) });
  await t.createPod("p", { volumes: names.map((name) => ({ name, configMap: { name } })) });
  await t.until("p", isReady);
  await t.client.delete(configMaps, metadataOf("deleted"));
  await t.eventually(async () => (await t.events("p")).join().includes("FailedMount"));
  await t.client.update(configMaps, { metadata: metadataOf("updated"), data: { key: "new" } });
  await t.until("p", () => [...t.host.volumes.values()].flat().length === 1, { seconds: 5 });
});

test("an empty variable in subPathExpr does not mount the whole volume", async () => {
  await using t = await startKubelet();
  const volumeMounts = [{ name: "data", mountPath: "/data", subPathExpr: "$(TENANT)" }];
  const containers = [container("app", { env: [{ name: "TENANT" }], volumeMounts })];
  await t.createPod("p", { containers, volumes: [{ name: "data", emptyDir: {} }] });
  await t.until("p", (pod) => waitingReason(pod) === "CreateContainerConfigError", { seconds: 5 });
});

test("a memory-backed emptyDir's size defaults to allocatable memory", async () => {
  await using t = await startKubelet({ allocatable: { memory: "1Gi" } });
  const mount = spyOn(t.host, "mountTmpfs");
  await t.createPod("p", { volumes: [{ name: "data", emptyDir: { medium: "Memory" } }] });
  await t.until("p", isReady);
  expect(mount.mock.calls[0]![1]).toEqual({ sizeBytes: 2 ** 30 });
});

test("the volumes of a pod that finished while the kubelet was down are removed", async () => {
  await using t = await startKubelet({ simulation: { script: () => ({ exitAfterMs: 1000 }) } });
  await t.createPod("p", { restartPolicy: "Never", volumes: [{ name: "info", downwardAPI: {} }] });
  await t.until("p", isReady);
  await t.kubelet.stop();
  await t.world.advance(1000);
  expect(t.host.volumes.size).toBe(1);
  await t.restart();
  await t.until("p", () => t.host.volumes.size === 0, { seconds: 5 });
});

test("a claim that is still being bound is reported only after several attempts", async () => {
  await using t = await startKubelet();
  const spec = { accessModes: ["ReadWriteOnce" as const], resources: { requests: { storage: "1Gi" } } };
  await t.client.create(resourceReferences.persistentVolumeClaims, {
    metadata: { name: "data", namespace: "default" },
    spec,
  });
  const pod = await t.createPod("p", { volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }] });
  const failure = async () =>
    (await t.client.list(resourceReferences.events, { namespace: "default" })).items.find(({ message }) =>
      message?.endsWith("is not bound"),
    );
  await t.eventually(async () => {
    await t.world.advance(500);
    return (await failure()) !== undefined;
  });
  expect(Date.parse((await failure())!.firstTimestamp!) - Date.parse(pod.metadata.creationTimestamp!)).toBeGreaterThan(
    3000,
  );
});
