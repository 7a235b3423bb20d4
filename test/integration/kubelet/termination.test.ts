/** Tests grace periods, preStop hooks and the retries of failed stops. */
import { expect, test } from "bun:test";
import type { Container } from "#api/types/core.v1.ts";
import type { ContainerScript } from "#node/runtime/index.ts";
import { startKubelet } from "./harness.ts";
import { container, isReady, deleteTestPod, containerStatusByName } from "./pods.ts";

const preStop = { exec: { command: ["drain"] } };
const hooked = (name: string, extra: Partial<Container> = {}) => container(name, { lifecycle: { preStop }, ...extra });
const sidecar = (name: string) => hooked(name, { restartPolicy: "Always" });

/** `calls` lists the hook commands, and each stop with its grace period. */
async function start(scripts: Readonly<Record<string, ContainerScript>> = {}) {
  const calls: string[] = [];
  const script = ({ name }: { name: string }): ContainerScript => ({
    exec([command]) {
      calls.push(`${command} ${name}`);
      return { exitCode: Number(command === "false") };
    },
    ...scripts[name],
  });
  const t = await startKubelet({ simulation: { script } });
  const faults = { stops: 0 };
  const stop = t.runtime.stopContainer.bind(t.runtime);
  t.runtime.stopContainer = async (id, graceSeconds) => {
    calls.push(`stop ${t.runtime.configOf(id).name} ${Math.round(graceSeconds)}`);
    if (faults.stops-- > 0) throw new Error("the runtime is down");
    return stop(id, graceSeconds);
  };
  // The kubelet captures its runtime's methods at startup.
  await t.restart();
  return Object.assign(t, { calls, faults });
}

test("the grace period starts when the kubelet learns of the deletion", async () => {
  await using t = await start();
  await t.createPod("p", { terminationGracePeriodSeconds: 15, containers: [hooked("app")] });
  await t.until("p", isReady);
  await t.kubelet.stop();
  await deleteTestPod(t, "p");
  await t.world.advance(17_000);
  await t.restart();
  await t.until("p", (pod) => !pod);
  expect(t.calls).toEqual(["drain app", "stop app 15"]);
});

test("sidecar preStop hooks start immediately, and stop signals follow in order within one grace period", async () => {
  await using t = await start({ app: { exitAfterMs: 1000 }, second: { stopDelayMs: 4000 } });
  await t.createPod("p", { restartPolicy: "Never", initContainers: [sidecar("first"), sidecar("second")] });
  await t.untilPhase("p", "Succeeded");
  expect(t.calls.slice(0, 2).sort()).toEqual(["drain first", "drain second"]);
  expect(t.calls.slice(2)).toEqual(["stop second 30", "stop first 26"]);
});

test("a failed container stop is retried with backoff, without rerunning preStop", async () => {
  await using t = await start();
  await t.createPod("p", { containers: [hooked("app")] });
  await t.until("p", isReady);
  t.faults.stops = 5;
  const beganMs = t.world.clock.now();
  await deleteTestPod(t, "p");
  await t.until("p", (pod) => !pod);
  expect(t.world.clock.now() - beganMs).toBeGreaterThan(3000);
  expect(t.calls.filter((each) => each === "drain app")).toHaveLength(1);
  expect((await t.events("p")).join()).toContain("FailedKillPod");
});

test("a container whose postStart hook fails still runs its preStop hook", async () => {
  await using t = await start();
  const lifecycle = { preStop, postStart: { exec: { command: ["false"] } } };
  await t.createPod("p", { restartPolicy: "Never", containers: [container("app", { lifecycle })] });
  await t.until("p", (pod) => containerStatusByName(pod, "app")?.state?.terminated !== undefined);
  expect(t.calls).toEqual(["false app", "drain app", "stop app 30"]);
});

test("a termination message is truncated to its tail, with a 12 KiB limit per pod", async () => {
  await using t = await start({ a: { exitAfterMs: 1000 } });
  const containers = ["a", "b", "c", "d"].map((name) => container(name));
  await t.createPod("p", { restartPolicy: "Never", containers });
  await t.until("p", isReady);
  t.host.put(
    [...t.host.files.keys()].find((path) => path.endsWith("/a/0"))!,
    `head${"x".repeat(4096)}`,
  );
  const pod = await t.until("p", (each) => containerStatusByName(each, "a")?.state?.terminated !== undefined);
  expect(containerStatusByName(pod, "a")!.state!.terminated!.message).toBe("x".repeat(3072));
});
