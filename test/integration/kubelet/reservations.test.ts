import { expect, test } from "bun:test";
import { allocatableOf } from "#node/kubelet/eviction/allocatable.ts";
import type { Reservations } from "#node/kubelet/eviction/reserved.ts";
import type { KubepodsCgroup, KubepodsLimits } from "#node/runtime/index.ts";
import { startKubelet } from "./harness.ts";
import { diagnosesText } from "../../support/problems.ts";

const gibibyte = 2 ** 30;

test("reserved resources are not allocatable, and are enforced by limits and eviction until the flags are removed", async () => {
  let reservations: Reservations = {
    systemReserved: { cpu: "1", memory: "1Gi", "ephemeral-storage": "5Gi" },
    kubeReserved: { cpu: "500m", memory: "1Gi", pid: "100" },
  };
  await using t = await startKubelet({ atEachStart: async () => reservations });
  expect(t.kubelet.node!.status!.allocatable).toMatchObject({
    cpu: "2500m",
    memory: "6044Mi",
    "ephemeral-storage": "85Gi",
  });

  const written: KubepodsLimits[] = [];
  const allPodsCgroup: KubepodsCgroup = {
    setLimits: async (limits) => void written.push(limits),
    usedMemoryBytes: () => 0,
  };
  Object.assign(t.runtime, { allPodsCgroup });
  await t.createPod("p", {});
  await t.untilPhase("p", "Running");
  const pids = (await t.runtime.nodeStats("")).supplies["pid.available"]!.capacity - 100;
  expect(written[0]).toEqual({ cpuShares: 2560, memoryBytes: 6 * gibibyte, pids });

  allPodsCgroup.usedMemoryBytes = () => 6 * gibibyte - 1024;
  expect((await t.untilPhase("p", "Failed")).status!.message).toContain("low on resource: memory");

  written.length = 0;
  reservations = {};
  await t.restart();
  await t.restart();
  expect(written).toEqual([{}]);
});

test("a node cannot reserve more than its capacity", () => {
  expect(() => allocatableOf({ cpu: "1" }, [], { kubeReserved: { cpu: "2" } })).toThrow("more cpu than the node has");
});

test("a failure to remove old reservations is reported as a problem until a retry succeeds", async () => {
  let reservations: Reservations = { kubeReserved: { memory: "1Gi" } };
  await using t = await startKubelet({ atEachStart: async () => reservations });
  const allPodsCgroup: KubepodsCgroup = {
    setLimits: () => Promise.reject(new Error("EROFS")),
    usedMemoryBytes: () => 0,
  };
  Object.assign(t.runtime, { allPodsCgroup });
  reservations = {};
  await t.restart();
  await t.world.advance(70_000);
  expect(diagnosesText(t.kubelet.problems())).toContain("failed to lift");
  allPodsCgroup.setLimits = async () => undefined;
  await t.world.advance(10_000);
  expect(diagnosesText(t.kubelet.problems())).not.toContain("failed to lift");
});
