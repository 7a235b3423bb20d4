/** Pods that must never run twice, on a node that is cut off from the cluster. */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { nodeName, startKubelet, type TestKubelet } from "./harness.ts";

const annotations = { "kubun.dev/fence-after": "10s" };
const running = async (t: TestKubelet): Promise<number> =>
  (await t.runtime.listContainers()).filter(({ state }) => state === "running").length;

const everything = () => true;
const nothing = () => false;

/** Advances one second at a time, because heartbeats need responses in between. */
async function pass(t: TestKubelet, seconds: number): Promise<void> {
  const renewals = async () => {
    const { body } = await t.api.call(
      "GET",
      `/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/${nodeName}`,
    );
    return body.metadata.resourceVersion;
  };
  for (let i = 0; i < seconds; i++) {
    const before = await renewals();
    await t.world.advance(1_000);
    if (t.isLost !== everything) await t.eventually(async () => (await renewals()) !== before);
  }
}

test("heartbeats extend a pod's fence-after deadline, and the pod is stopped when it expires", async () => {
  await using t = await startKubelet();
  await t.createPod("db", {}, { annotations });
  await t.untilPhase("db", "Running");
  await pass(t, 30);
  expect(await running(t)).toBe(1);

  t.isLost = everything;
  await pass(t, 8);
  expect(await running(t)).toBe(1);
  await pass(t, 3);
  expect(await running(t)).toBe(0);
  expect((await t.runtime.listContainers()).some(({ reason }) => reason === "Fenced")).toBe(true);
  await pass(t, 60);
  expect((await t.runtime.listContainers()).map(({ attempt }) => attempt)).toEqual([0]);

  t.isLost = nothing;
  const back = await t.until("db", (pod) => (pod?.status?.containerStatuses?.[0]?.restartCount ?? 0) > 0);
  expect(back.status?.phase).toBe("Running");
  expect(back.status?.containerStatuses).toMatchObject([
    { restartCount: 1, lastState: { terminated: { reason: "Fenced" } } },
  ]);
});

test("a new container waits without failing until its fence-after deadline is set", async () => {
  await using t = await startKubelet();
  // The kubelet reads the pod before it sets the fence.
  t.isLost = ({ url }) => new URL(url).pathname.endsWith("/pods/job");
  await t.createPod("job", { restartPolicy: "Never" }, { annotations });
  await t.until("job", (pod) => /has a fence/.test(pod?.status?.containerStatuses?.[0]?.state?.waiting?.message ?? ""));
  t.isLost = nothing;
  const { status } = await t.untilPhase("job", "Running");
  expect(status?.containerStatuses).toMatchObject([{ restartCount: 0 }]);
});

test("a pod that was deleted while the node was disconnected is not started again", async () => {
  await using t = await startKubelet();
  await t.createPod("db", {}, { annotations });
  await t.untilPhase("db", "Running");
  t.isLost = everything;
  await pass(t, 12);
  await t.client.delete(resourceReferences.pods, { name: "db", namespace: "default" });
  let hasRun = false;
  t.runtime.onChange(() => void running(t).then((count) => (hasRun ||= count > 0)));
  // Heartbeats arrive, but the node sees no changes, either from its watch or from status responses.
  t.isLost = ({ url }) => /\/pods(\/db\/status)?$/.test(new URL(url).pathname);
  await pass(t, 60);
  t.isLost = nothing;
  await t.until("db", (pod) => pod === undefined);
  expect(hasRun).toBe(false);
});
