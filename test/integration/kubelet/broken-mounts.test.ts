/** CSI volumes that stop working while they are mounted, as CephFS volumes do. */
import { expect, test } from "bun:test";
import type { Pod } from "#api/types/core.v1.ts";
import { startCsiKubelet, podSpecWithClaim } from "./csi-harness.ts";

/** Starts the pod `podSpecWithClaim` on a volume whose current mounts `breakMounts` breaks, as the exit of a FUSE daemon would. */
async function startOnFuse() {
  const s = await startCsiKubelet();
  const { t, driver } = s;
  const broken = new Set<string>();
  t.host.storage.findBrokenMounts = async (paths) =>
    paths.filter((path) => broken.has(path)).map((path) => ({ path, message: "not connected" }));
  driver.onCall = {
    stage: ({ stagingPath }) => broken.delete(stagingPath),
    publish: ({ stagingPath, targetPath }) => broken.has(stagingPath) && broken.add(targetPath),
    unpublish: ({ targetPath }) => broken.delete(targetPath),
  };
  await s.bind();
  await t.createPod("user", podSpecWithClaim);
  await t.untilPhase("user", "Running");
  return {
    ...s,
    breakMounts: () => [...driver.staged, ...driver.published].forEach((path) => broken.add(path)),
    /** Advances the clock by several of the kubelet's checks. */
    async passChecks() {
      for (let step = 0; step < 15; step++) await t.world.advance(5_000);
    },
  };
}

test("a broken mount is reported as a problem until its pod is deleted, and a new pod does not inherit it", async () => {
  await using s = await startOnFuse();
  const { t, driver } = s;
  s.breakMounts();
  await t.createPod("new", podSpecWithClaim);
  await t.untilPhase("new", "Running");
  await s.passChecks();
  expect(t.kubelet.problems()).toEqual([
    { code: "VolumeMountBroken", detail: "claim default/data, used by pod default/user: not connected" },
  ]);
  expect(driver.order).toEqual(["stage", "publish", "stage", "publish"]);
  await s.remove("user");
  expect(t.kubelet.problems()).toEqual([]);
});

test("a broken mount is replaced before a crashed container restarts", async () => {
  await using s = await startOnFuse();
  const { t, driver } = s;
  s.breakMounts();
  const containerOf = (pod: Pod | undefined) => pod!.status!.containerStatuses![0]!;
  const unmounted = Promise.withResolvers<void>();
  driver.onCall.unstage = () => unmounted.promise;
  t.runtime.exit(containerOf(await t.pod("user")).containerID!.split("//")[1]!, 1);
  const waiting = await t.until("user", (pod) => containerOf(pod).state?.waiting?.message !== undefined);
  expect(containerOf(waiting).state!.waiting).toEqual({
    reason: "ContainerCreating",
    message: 'MountVolume.SetUp failed for volume "v" : not connected',
  });
  await s.pass(() => driver.order.includes("unstage"));
  await t.world.advance(5_000);
  expect(containerOf(await t.pod("user")).restartCount).toBe(0);

  unmounted.resolve();
  await t.until("user", (pod) => containerOf(pod).restartCount === 1 && containerOf(pod).ready);
  expect(driver.order).toEqual(["stage", "publish", "unpublish", "unstage", "stage", "publish"]);
  expect(t.kubelet.problems()).toEqual([]);
});

test("only the hung volume is reported as a problem, until it responds", async () => {
  await using s = await startOnFuse();
  const { t, driver } = s;
  await t.createPod("other", { ...podSpecWithClaim, volumes: [{ name: "v", nfs: { server: "files", path: "/" } }] });
  await t.untilPhase("other", "Running");
  let isHanging = true;
  t.host.storage.findBrokenMounts = async (paths) => {
    if (isHanging && paths.some((path) => driver.published.has(path))) throw new Error("no answer");
    return [];
  };
  await s.passChecks();
  expect(t.kubelet.problems()).toEqual([
    { code: "VolumeUnresponsive", detail: "claim default/data, used by pod default/user: no answer" },
  ]);
  isHanging = false;
  await s.passChecks();
  expect(t.kubelet.problems()).toEqual([]);
});
