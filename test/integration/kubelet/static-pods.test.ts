import { describe, expect, test } from "bun:test";
import { nodeName, startKubelet, type TestKubelet } from "./harness.ts";
import { container, isReady, containerNamesInState, deleteTestPod, containerStatusByName } from "./pods.ts";

const manifestDirectory = "/etc/manifests";
const file = `${manifestDirectory}/web.yaml`;
const mirror = `web-${nodeName}`;
const manifest = (name: string, spec: object = {}) =>
  JSON.stringify({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "web" },
    spec: { containers: [container(name)], ...spec },
  });
const untilRunning = (t: TestKubelet, ...names: string[]) =>
  t.eventually(async () => (await containerNamesInState(t, "running")).join() === names.join());

describe("a static pod", () => {
  test("has a mirror pod, and is unaffected by the mirror pod's deletion", async () => {
    await using t = await startKubelet({ manifestDirectory });
    t.host.put(file, manifest("app"));
    const first = await t.until(mirror, isReady);
    expect(first.metadata.ownerReferences).toMatchObject([{ kind: "Node", name: nodeName }]);
    await deleteTestPod(t, mirror);
    await t.restart();
    const second = await t.until(mirror, (each) => isReady(each) && each!.metadata.uid !== first.metadata.uid);
    expect(containerStatusByName(second, "app")!.containerID).toBe(containerStatusByName(first, "app")!.containerID);
    t.host.put(file, undefined);
    await t.until(mirror, (each) => each === undefined);
    expect(await t.runtime.listSandboxes()).toEqual([]);
  });

  test("starts and is replaced without an API server, stopping the old pod first", async () => {
    await using t = await startKubelet({ manifestDirectory, simulation: { script: () => ({ stopDelayMs: 5000 }) } });
    t.isLost = () => true;
    t.host.put(file, manifest("one"));
    await untilRunning(t, "one");
    await t.kubelet.stop();
    t.host.put(file, manifest("two"));
    const restarted = t.restart();
    await t.eventually(() => t.runtime.calls["stopContainer"] === 1);
    expect(await containerNamesInState(t, "running")).toEqual(["one"]);
    await t.world.advance(5000);
    await untilRunning(t, "two");
    t.isLost = () => false;
    await t.until(mirror, (each) => containerStatusByName(each, "two")?.ready === true);
    await restarted;
  });

  test.each([
    ["{{", ""],
    [manifest("app", { containerz: [] }), 'unknown field "spec.containerz"'],
    [manifest("APP"), "spec.containers[0].name: Invalid value"],
    [manifest("app", { imagePullSecrets: [{ name: "s" }] }), "cannot have the Secret s"],
  ])("keeps running when its manifest becomes %j", async (text, message) => {
    await using t = await startKubelet({ manifestDirectory });
    t.host.put(file, manifest("app"));
    await t.until(mirror, isReady);
    t.host.put(file, text);
    expect((await t.events(nodeName)).find((each) => each.startsWith(`InvalidStaticPod: ${file}`))).toContain(message);
    expect(t.runtime.calls["stopContainer"]).toBeUndefined();
  });

  test("cannot be created through the API", async () => {
    await using t = await startKubelet();
    const annotations = { "kubernetes.io/config.mirror": "x", "kubernetes.io/config.source": "file" };
    await t.createPod("forged", {}, { annotations });
    await t.until("forged", (each) => each === undefined);
    expect(t.runtime.calls["runSandbox"]).toBeUndefined();
  });
});
