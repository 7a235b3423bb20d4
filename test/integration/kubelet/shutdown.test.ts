import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { isShutDown } from "#api/kubun/index.ts";
import { stopRemainingPods } from "#node/kubelet/shutdown/remaining-pods.ts";
import { nodeName, startKubelet, type TestKubelet } from "./harness.ts";
import {
  scriptsByContainer,
  container,
  isReady,
  containerNamesInState,
  deleteTestPod,
  containerStatusByName,
} from "./pods.ts";

const { nodes, pods, priorityClasses } = resourceReferences;
const periods = [
  { priority: 0, periodMs: 4_000 },
  { priority: 1000, periodMs: 10_000 },
];

/** Advances the clock until `work` is done, and returns the simulated milliseconds. */
async function finish(t: TestKubelet, work: Promise<void>): Promise<number> {
  const beganMs = t.world.clock.now();
  await t.until("none", () => Bun.peek.status(work) !== "pending");
  await work;
  return t.world.clock.now() - beganMs;
}

async function run(t: TestKubelet, name: string, spec: object = {}, metadata: object = {}) {
  await t.createPod(name, { containers: [container(name)], ...spec }, metadata);
  return t.until(name, isReady);
}

test("node shutdown removes pods from Services and stops them by priority in bounded time; they restart with the node", async () => {
  const simulation = scriptsByContainer({ low: { stopDelayMs: Infinity }, high: { stopDelayMs: 1000 } });
  await using t = await startKubelet({ manifestDirectory: "/manifests", simulation });
  await t.client.create(priorityClasses, { metadata: { name: "high" }, value: 1000 });
  const spec = { containers: [container("static")] };
  t.host.put(
    "/manifests/a.yaml",
    JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata: { name: "static" }, spec }),
  );
  await run(t, "low", { terminationGracePeriodSeconds: 3600 });
  await run(t, "high", { priorityClassName: "high" });
  await t.until(`static-${nodeName}`, isReady);

  const done = t.kubelet.shutDown(periods);
  await t.createPod("late", {});
  await t.until("low", (pod) => !isReady(pod));
  expect(isShutDown(await t.client.get(nodes, { name: nodeName }))).toBeTrue();
  expect(await containerNamesInState(t, "running")).toHaveLength(3);
  await t.until("low", (pod) => containerStatusByName(pod, "low")?.state?.terminated?.reason === "NodeShutdown", {
    seconds: 6,
  });
  expect(await containerNamesInState(t, "running")).toEqual(["high"]);
  expect(await finish(t, done)).toBeLessThan(2000);
  expect(await containerNamesInState(t, "running")).toEqual([]);

  await t.restart();
  expect(isShutDown(await t.client.get(nodes, { name: nodeName }))).toBeFalse();
  for (const name of ["low", "high", "late", `static-${nodeName}`]) await t.until(name, isReady, { seconds: 3 });
});

test("a deleted pod serves until its endpoint is withdrawn, and a pod with DisruptionTarget becomes Failed", async () => {
  await using t = await startKubelet();
  for (const name of ["deleted", "told"]) await run(t, name);
  const done = t.kubelet.shutDown(periods);
  await deleteTestPod(t, "deleted");
  const status = { conditions: [{ type: "DisruptionTarget", status: "True", reason: "NodeShutdown" }] };
  await t.client.patch(
    pods,
    { name: "told", namespace: "default" },
    { status },
    { type: "strategic", subresource: "status" },
  );
  await t.until("told", (pod) => !isReady(pod));
  expect(await containerNamesInState(t, "running")).toEqual(["deleted", "told"]);
  await finish(t, done);
  expect(await t.pod("deleted")).toBeUndefined();
  expect((await t.pod("told"))?.status).toMatchObject({ phase: "Failed", reason: "Terminated" });
});

const methods: Readonly<Record<string, (t: TestKubelet) => Promise<void>>> = {
  "with the API": (t) => t.kubelet.shutDown(periods),
  async "without the API"(t) {
    t.isLost = () => true;
    await t.kubelet.shutDown(periods);
  },
  async "without the kubelet"(t) {
    await t.kubelet.stop();
    await t.runtime.start();
    await stopRemainingPods({ ...t, nodeName: "n1", directory: "/var/lib/kubelet" }, 4_000);
  },
};

test.each(Object.keys(methods))("a pod interrupted %s is not marked Succeeded, despite exit code 0", async (method) => {
  await using t = await startKubelet({ simulation: { script: () => ({ stopExitCode: 0 }) } });
  await run(t, "never", { restartPolicy: "Never" });
  await run(t, "retried", { restartPolicy: "OnFailure" });
  await run(t, "compose", {}, { annotations: { "container.kubun.dev/compose": '{"restart":"no"}' } });
  expect(await finish(t, methods[method]!(t))).toBeLessThan(3000);
  expect((await t.runtime.listContainers()).map(({ state, exitCode }) => `${state} ${exitCode}`)).toEqual(
    Array(3).fill("exited 0"),
  );
  await t.kubelet.stop();
  t.isLost = () => false;
  await t.restart();
  const { status } = await t.untilPhase("never", "Failed");
  expect(status!.conditions).toContainEqual(expect.objectContaining({ type: "DisruptionTarget", status: "True" }));
  for (const name of ["retried", "compose"])
    await t.until(name, (pod) => isReady(pod) && containerStatusByName(pod, name)?.restartCount === 1);
});
