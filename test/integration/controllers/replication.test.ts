/** The replication controller, one step at a time, against kubelets that may lie. */
import { beforeEach, describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import {
  formerDirectoriesOf,
  localVolumeAnnotations,
  localVolumeInventories,
  replicatedVolumesFeature,
  volumeNodeAffinityFor,
} from "#api/index.ts";
import type { ChooseNodeForVolumes } from "#control/controllers/public.ts";
import {
  type CaptureRequest,
  standbysOf,
  type StandbyState,
  volumeReplications,
  type VolumeReplicationStatus,
  volumeSetsFeature,
} from "#features/replication/api/index.ts";
import { replicationControllers } from "#features/replication/controllers/index.ts";
import { until } from "../../support/eventually.ts";
import { ControllerStepper, SharedApiServer } from "./stepper.ts";
import {
  apiErrorResponse,
  claimOf,
  localVolumeLocation,
  nodeOf,
  podOf,
  readiness,
  volumeOf,
} from "./storage-objects.ts";

const api = new SharedApiServer();
const { nodes, persistentVolumeClaims: claims, persistentVolumes: volumes, pods } = resourceReferences;
const name = "default.m1";
const directory = "replicated.data";
const generation = "0123456789abcdef";
const current: StandbyState = {
  isReceiving: false,
  hasPoolFailed: false,
  copy: { snapshots: [{ directory, generation }], copyTime: "2026-06-10T11:59:55Z", ageMs: 5_000 },
};

beforeEach(async () => {
  for (const each of ["m1", "m2", "m3"]) {
    const node = nodeOf(each);
    await api.add(nodes, {
      metadata: { name: each, labels: { trusted: "true" } },
      status: { ...node.status, declaredFeatures: [replicatedVolumesFeature] },
    });
  }
  const annotations = { [localVolumeAnnotations.used]: "once", [localVolumeAnnotations.directory]: directory };
  await api.add(volumes, volumeOf("data", { metadata: { annotations } }));
  await api.add(claims, claimOf("data", { spec: { volumeName: "data" } }));
  await api.add(pods, podOf("db", ["data"], { spec: { nodeSelector: { trusted: "true" } } }));
});

/** `respond` returns a kubelet's response to a line such as `POST nodes/m2/proxy/replication/promote`. */
async function start(
  status: VolumeReplicationStatus | undefined,
  respond: (line: string, request: Request) => unknown = () => undefined,
  chooseNodeForVolumes?: ChooseNodeForVolumes,
) {
  await api.add(volumeReplications, { metadata: { name }, spec: { namespace: "default", nodeName: "m1" }, status });
  const options = chooseNodeForVolumes ? { chooseNodeForVolumes } : {};
  const controller = new ControllerStepper(api, replicationControllers[0]!, options);
  controller.intercept = async (line, request) => {
    const response = await respond(line, request);
    if (response instanceof Response || !line.includes("/proxy/")) return response;
    return Response.json(line.startsWith("GET") ? current : {});
  };
  return controller;
}

const statusOf = async () => (await api.get(volumeReplications, name)).status!;

describe("the standby", () => {
  const distrust = (nodeName: string) => api.patch(nodes, nodeName, { metadata: { labels: { trusted: null } } });

  test("is a node that the pods allow, even if they have no room there", async () => {
    await distrust("m2");
    await (await start(undefined, undefined, async () => ({ reason: "no room" }))).reconcile(name);
    expect(await statusOf()).toMatchObject({ phase: "Seeding", standby: "m3" });
  });

  test("is not a cordoned node, or one that has removed its host name label", async () => {
    await api.remove(pods, "db");
    const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "NotIn" as const, values: ["m2"] }];
    const nodeAffinity = {
      requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchExpressions }] },
    };
    await api.add(pods, podOf("db", ["data"], { spec: { affinity: { nodeAffinity } } }));
    await api.patch(nodes, "m3", { spec: { unschedulable: true } });
    await (await start(undefined, undefined, async () => ({ reason: "no room" }))).reconcile(name);
    expect((await statusOf()).phase).toBe("Unprotected");
  });

  test("is not chosen while a pod's constraints are too large to check in each cycle", async () => {
    const tolerations = Array.from({ length: 1_000 }, (_, index) => ({ key: `key-${index}`, value: "value" }));
    await api.add(pods, podOf("large", ["data"], { spec: { tolerations } }));
    await (await start(undefined)).reconcile(name);
    expect(await statusOf()).toMatchObject({ phase: "Unprotected", message: expect.stringContaining("too large") });
  });

  test("is not chosen while no pod has said where the data may be", async () => {
    await api.remove(pods, "db");
    await (await start(undefined)).reconcile(name);
    expect(await statusOf()).toMatchObject({ phase: "Unprotected", message: expect.stringContaining("no pod") });
  });

  test("follows the last pod of a volume that has none", async () => {
    for (const each of ["m2", "m3"]) await distrust(each);
    const controller = await start(undefined);
    await controller.reconcile(name);
    await api.remove(pods, "db");
    await api.patch(nodes, "m3", { metadata: { labels: { trusted: "true" } } });
    await controller.reconcile(name);
    expect((await statusOf()).standby).toBe("m3");
  });

  test.each([
    ["loses its label", () => distrust("m2")],
    ["is tainted", () => api.patch(nodes, "m2", { spec: { taints: [{ key: "public", effect: "NoSchedule" }] } })],
  ])("that %s gets no more data, and is replaced at once", async (_, exclude) => {
    await exclude();
    const lines: string[] = [];
    const controller = await start({ phase: "Current", standby: "m2" }, (line) => void lines.push(line));
    await controller.reconcile(name);
    expect(await statusOf()).toMatchObject({ phase: "Seeding", standby: "m3", formerStandby: "m2" });
    expect(lines.filter((line) => /capture|sync/.test(line))).toEqual([]);
  });

  test("cannot make the primary keep more than one snapshot of a volume", async () => {
    const snapshots = ["0", "1", "2"].map((digit) => ({ directory, generation: digit.repeat(16) }));
    let capture: CaptureRequest | undefined;
    const controller = await start({ phase: "Current", standby: "m2" }, async (line, request) => {
      if (line.endsWith("/capture")) capture = (await request.json()) as CaptureRequest;
      return line.includes("/copies/") && Response.json({ ...current, copy: { ...current.copy, snapshots } });
    });
    await controller.reconcile(name);
    await until(() => capture !== undefined);
    expect(capture!.parents).toEqual(snapshots.slice(0, 1));
  });

  test("that is not ready does not count as current", async () => {
    const controller = await start({ phase: "Seeding", standby: "m2" });
    await until(async () => {
      await controller.reconcile(name);
      return (await statusOf()).phase === "Current";
    });
    await api.patch(nodes, "m2", readiness(false));
    await controller.reconcile(name);
    expect(await statusOf()).toMatchObject({ phase: "Behind", message: "the standby m2 is not ready" });
  });

  test("is remembered while the primary is lost, even if the VolumeReplication is deleted", async () => {
    const controller = await start(undefined);
    await api.client.delete(volumeReplications, { name });
    for (let step = 0; step < 2; step++) await controller.reconcile(name);
    await api.patch(nodes, "m1", readiness(false));
    await api.client.delete(volumeReplications, { name });
    await controller.reconcile(name);
    expect(await statusOf()).toMatchObject({ phase: "Waiting", standby: "m2" });

    await api.patch(nodes, "m1", readiness(true));
    await controller.reconcile(name);
    expect(await api.names(volumeReplications)).toEqual([]);
  });

  test("that was replaced takes over again if the primary is lost before the new one has a copy", async () => {
    await api.patch(nodes, "m1", readiness(false));
    const empty = { isReceiving: false, hasPoolFailed: false };
    const controller = await start(
      { phase: "Seeding", standby: "m3", formerStandby: "m2" },
      (line) => line.startsWith("GET nodes/m3/proxy") && Response.json(empty),
    );
    await controller.reconcile(name);
    await controller.reconcile(name);
    expect(await statusOf()).toMatchObject({ phase: "Waiting", standby: "m2", copyTime: current.copy!.copyTime });
  });
});

test("a replaced standby takes over again if the primary is lost and the new standby is removed", async () => {
  await api.patch(nodes, "m1", readiness(false));
  await api.remove(nodes, "m3");
  await (await start({ phase: "Seeding", standby: "m3", formerStandby: "m2" })).reconcile(name);
  expect((await statusOf()).standby).toBe("m2");
});

test("the failover of a deleted claim's volume spares the pod of a new claim with its name", async () => {
  await api.patch(volumes, "data", { spec: { persistentVolumeReclaimPolicy: "Delete" } });
  await api.patch(volumes, "data", { status: { phase: "Released" } });
  const controller = await start({ phase: "Behind", standby: "m2" });
  for (let step = 0; step < 2; step++) await controller.reconcile(name);
  expect(localVolumeLocation(await api.get(volumes, "data"))).toStartWith("m2/");
  expect((await api.get(pods, "db")).metadata.deletionTimestamp).toBeUndefined();
});

test("a fence that the primary has not confirmed is requested again at once", async () => {
  const controller = await start({ phase: "Seeding", standby: "m2" }, (line) =>
    line.endsWith("/fence") ? new Response("starting", { status: 500 }) : undefined,
  );
  await until(async () => {
    await controller.reconcile(name);
    return (await statusOf()).phase === "Current";
  });
  expect((await controller.reconcile(name))!.requeueAfterMs).toBeLessThanOrEqual(2_000);
  expect(controller.writes).toContain("POST nodes/m1/proxy/replication/fence");
});

test("a replaced standby takes over again if the primary responds, but has lost the files", async () => {
  const controller = await start({ phase: "Seeding", standby: "m3", formerStandby: "m2" }, (line) => {
    if (line.endsWith("capture")) return new Response("the directory is missing", { status: 500 });
    return line.startsWith("GET nodes/m3/proxy") && Response.json({ isReceiving: false, hasPoolFailed: false });
  });
  await until(async () => {
    await controller.reconcile(name);
    return (await statusOf()).standby === "m2";
  });
});

describe("copies on several nodes", () => {
  /** The hour of each node's copy of each volume. */
  type Copies = Readonly<Record<string, Readonly<Record<string, number>>>>;
  const replacing: VolumeReplicationStatus = { phase: "Seeding", standby: "m3", formerStandby: "m2" };
  const nodeOfVolume = async (volume: string) => localVolumeLocation(await api.get(volumes, volume)).split("/")[0];
  const keptOf = async (volume: string) =>
    formerDirectoriesOf(await api.get(volumes, volume), "newerFiles").map((each) => each.split("/")[0]);
  const namedNodes = async () => standbysOf(await api.get(volumeReplications, name)).toSorted();

  /** The primary can take no snapshots. */
  async function startWith(copies: Copies, status = replacing) {
    for (const each of new Set(Object.values(copies).flatMap(Object.keys)).difference(new Set(["data"]))) {
      const annotations = {
        [localVolumeAnnotations.used]: "once",
        [localVolumeAnnotations.directory]: `replicated.${each}`,
      };
      await api.add(volumes, volumeOf(each, { metadata: { annotations } }));
      await api.add(claims, claimOf(each, { spec: { volumeName: each } }));
      await api.add(pods, podOf(each, [each]));
    }
    const controller = await start(status, (line) => {
      if (line.endsWith("capture")) return new Response("the pool is read-only", { status: 500 });
      if (!/\/copies\/|stop-transfer/.test(line)) return undefined;
      const snapshots = Object.entries(copies[line.split("/")[1]!] ?? {}).map(([volume, hour]) => ({
        directory: `replicated.${volume}`,
        generation: String(hour).repeat(16),
        copyTime: `2026-06-10T0${hour}:00:00Z`,
      }));
      return Response.json({ ...current, copy: { snapshots, copyTime: current.copy!.copyTime } });
    });
    async function settle(): Promise<void> {
      for (let step = 0; step < 4; step++) await controller.reconcile(name);
    }
    async function promote(volume: string): Promise<void> {
      await api.patch(volumeReplications, name, { spec: { promote: true, promoteVolumes: [volume] } });
      await settle();
    }
    return { controller, settle, promote };
  }

  test("a failed snapshot does not bring back a former standby whose copy is older", async () => {
    const { controller } = await startWith({ m2: { data: 1, log: 1 }, m3: { data: 2 } });
    await until(async () => {
      await controller.reconcile(name);
      return (await statusOf()).phase === "Unprotected";
    });
    expect(await statusOf()).toMatchObject({ standby: "m3", formerStandby: "m2" });
  });

  test("a second replacement forgets neither former standby", async () => {
    const status = { ...nodeOf("m4").status, declaredFeatures: [replicatedVolumesFeature] };
    await api.add(nodes, { metadata: { name: "m4", labels: { trusted: "true" } }, status });
    for (const each of ["m2", "m3"]) await api.patch(nodes, each, { metadata: { labels: { trusted: null } } });
    await (await startWith({ m2: { data: 1 }, m3: { data: 2 } })).controller.reconcile(name);
    expect([(await statusOf()).standby, await namedNodes()]).toEqual(["m4", ["m2", "m3", "m4"]]);
  });

  test("standbys without a copy do not take turns", async () => {
    await api.patch(nodes, "m1", readiness(false));
    const { controller, settle } = await startWith({});
    await settle();
    await controller.reconcile(name);
    expect([controller.writes, await namedNodes()]).toEqual([[], ["m2", "m3"]]);
  });

  const orders = ["data log wal", "data wal log", "log data wal", "log wal data", "wal data log", "wal log data"];
  test.each(orders.flatMap((order) => [[order, "m2", "m3"] as const, [order, "m3", "m2"] as const]))(
    "%s fail over to their newest copies, if the standby is %s",
    async (order, standby, formerStandby) => {
      await api.patch(nodes, "m1", readiness(false));
      const copies = { m2: { data: 1, log: 1, wal: 1 }, m3: { data: 2, log: 2 } };
      const { promote } = await startWith(copies, { phase: "Seeding", standby, formerStandby });
      for (const volume of order.split(" ")) await promote(volume);
      expect(await Promise.all(["data", "log", "wal"].map(nodeOfVolume))).toEqual(["m3", "m3", "m2"]);
      expect(await Promise.all(["data", "log", "wal"].map(keptOf))).toEqual([["m1"], ["m1"], ["m1"]]);
      expect(await api.names(volumeReplications)).toEqual([]);
    },
  );

  test("the only copy of a volume is set aside if that is restored after the others have failed over", async () => {
    await api.patch(nodes, "m1", readiness(false));
    const { promote, settle } = await startWith({ m2: { data: 1, log: 1, wal: 1 }, m3: { data: 2, log: 2 } });
    for (const volume of ["data", "log"]) await promote(volume);
    const annotations = {
      [localVolumeAnnotations.directory]: "wal.restored",
      [localVolumeAnnotations.newerFiles]: "m1/replicated.wal",
    };
    await api.patch(volumes, "wal", { metadata: { annotations } });
    await settle();
    expect(await keptOf("wal")).toEqual(["m1", "m2"]);
  });

  test.each([
    ["is newer", 3, undefined, ["m1", "m2"]],
    ["is older", 1, undefined, ["m1"]],
    ["has writes that the primary has forgotten", 1, [{ run: "11111111", last: 1 }], ["m1", "m2"]],
  ])("a copy that returns after a failover and %s", async (_, hour, lineage, kept) => {
    for (const each of ["m1", "m2"]) await api.patch(nodes, each, readiness(false));
    const { promote, settle } = await startWith({ m2: { data: hour }, m3: { data: 2 } }, { ...replacing, lineage });
    await promote("data");
    expect([await nodeOfVolume("data"), await namedNodes()]).toEqual(["m3", ["m2"]]);
    await api.patch(nodes, "m2", readiness(true));
    await settle();
    expect(await keptOf("data")).toEqual(kept);
  });

  test("a deleted claim's volume waits for every node, and takes the newest copy", async () => {
    await api.patch(volumes, "data", { spec: { persistentVolumeReclaimPolicy: "Delete" } });
    await api.patch(volumes, "data", { status: { phase: "Released" } });
    for (const each of ["m1", "m2"]) await api.patch(nodes, each, readiness(false));
    const { settle } = await startWith({ m2: { data: 2 }, m3: { data: 1 } });
    await settle();
    await api.patch(nodes, "m2", readiness(true));
    await settle();
    expect(await nodeOfVolume("data")).toBe("m2");
  });

  test.each([
    ["older", "2026-06-10T11:59:50Z", true],
    ["newer", "2026-06-10T11:59:58Z", false],
  ])("a failed pool's handover begins only without a newer copy: the other is %s", async (_, copyTime, begins) => {
    const declaredFeatures = [replicatedVolumesFeature, volumeSetsFeature];
    for (const each of ["m1", "m3"]) await api.patch(nodes, each, { status: { declaredFeatures } });
    const copy = { snapshots: [{ directory, generation: "f".repeat(16) }], copyTime };
    const controller = await start(replacing, (line) => {
      if (line.endsWith("capture")) return new Response("the pool is read-only", { status: 500 });
      if (line.startsWith("GET nodes/m1/proxy")) return Response.json({ poolFault: "read-only" });
      return line.startsWith("GET nodes/m2/proxy") && Response.json({ ...current, copy });
    });
    await until(async () => {
      await controller.reconcile(name);
      return (await statusOf()).phase === "Current";
    });
    // As if another volume had no current copy yet.
    await api.patch(volumeReplications, name, { status: replacing });
    await controller.world.advance(16_000);
    await controller.reconcile(name);
    expect((await statusOf()).promotion?.handover === true).toBe(begins);
  });

  test("nothing fails over by itself to the older copy", async () => {
    const directories = [{ kind: "localVolumes" as const, name: directory, fenced: true }];
    await api.add(localVolumeInventories, { metadata: { name: "m1" }, spec: { directories } });
    await api.patch(nodes, "m1", readiness(false));
    const copy = { snapshots: [{ directory, generation: "f".repeat(16) }], copyTime: "2026-06-10T11:59:58Z" };
    const controller = await start(
      replacing,
      (line) => line.startsWith("GET nodes/m2/proxy") && Response.json({ ...current, copy }),
    );
    await controller.reconcile(name);
    await controller.world.advance(13_000);
    await controller.reconcile(name);
    expect(await statusOf()).toMatchObject({ phase: "Waiting", message: "m2 has a newer copy" });
  });
});

describe("the standby's copy of a volume that was restored while its files were lost", () => {
  const restored = "replicated.data.restored";
  const promoteLine = "POST nodes/m2/proxy/replication/promote";
  const newerFilesOf = async () =>
    (await api.get(volumes, "data")).metadata.annotations![localVolumeAnnotations.newerFiles];
  const withoutCopyOn = (nodeName: string) => (line: string) =>
    line.startsWith(`GET nodes/${nodeName}/proxy`) && Response.json({ isReceiving: false, hasPoolFailed: false });
  const restore = (nodeName: string, to: string) =>
    api.patch(volumes, "data", {
      metadata: {
        annotations: { [localVolumeAnnotations.directory]: to, [localVolumeAnnotations.newerFiles]: `m1/${directory}` },
      },
      spec: { nodeAffinity: volumeNodeAffinityFor(nodeName) },
    });

  test.each([restored, "data.unreplicated"])("is set aside when the standby returns, for %s", async (to) => {
    for (const each of ["m1", "m2"]) await api.patch(nodes, each, readiness(false));
    await restore("m3", to);
    const lines: string[] = [];
    const controller = await start({ phase: "Waiting", standby: "m2" }, (line) => {
      lines.push(line);
      return withoutCopyOn("m3")(line);
    });
    await controller.reconcile(name);
    expect((await statusOf()).message).toContain("cannot keep the copy");

    await api.patch(nodes, "m2", readiness(true));
    await controller.reconcile(name);
    expect(lines).toContain(promoteLine);
    expect(await newerFilesOf()).toBe(`m1/${directory},m2/replicated.data.01234567`);
    expect(await api.names(volumeReplications)).toEqual([]);
  });

  test("is neither overwritten nor forgotten while the standby is not ready, even if it is replaced", async () => {
    await api.patch(nodes, "m2", readiness(false));
    await restore("m1", restored);
    const snapshots = [{ directory: restored, generation }];
    const lines: string[] = [];
    const controller = await start({ phase: "Behind", standby: "m2" }, (line) => {
      lines.push(line);
      if (line.endsWith("capture")) return Response.json(snapshots);
      return (
        line.startsWith("GET nodes/m3/proxy") && Response.json({ ...current, copy: { ...current.copy, snapshots } })
      );
    });
    await until(async () => {
      await controller.reconcile(name);
      if ((await statusOf()).standby === "m2") await controller.world.advance(30_000);
      return (await statusOf()).phase === "Current";
    });
    expect(await statusOf()).toMatchObject({ standby: "m3", uncheckedStandbys: ["m2"] });
    expect(lines.filter((line) => line.startsWith("POST nodes/m2"))).toEqual([]);

    await api.patch(nodes, "m2", readiness(true));
    await controller.reconcile(name);
    expect(await newerFilesOf()).toEndWith("m2/replicated.data.01234567");
    expect((await statusOf()).uncheckedStandbys).toBeUndefined();
  });

  test("is found on another node if a cluster restore has brought back an old status", async () => {
    await restore("m1", restored);
    const controller = await start({ phase: "Current", standby: "m2" }, withoutCopyOn("m2"));
    for (let step = 0; step < 2; step++) await controller.reconcile(name);
    expect(await newerFilesOf()).toEndWith("m3/replicated.data.01234567");
  });

  test("is found on a node that the old status does not name, even if that node returns later", async () => {
    await api.patch(nodes, "m3", readiness(false));
    await restore("m1", restored);
    const controller = await start({ phase: "Current", standby: "m2" }, withoutCopyOn("m2"));
    await until(async () => {
      await controller.reconcile(name);
      return (await statusOf()).phase !== "Current";
    });
    expect((await statusOf()).uncheckedStandbys).toEqual(["m3"]);

    await api.patch(nodes, "m3", readiness(true));
    await controller.reconcile(name);
    expect(await newerFilesOf()).toEndWith("m3/replicated.data.01234567");
  });

  test("delays the deletion of the VolumeReplication", async () => {
    const controller = await start(undefined, withoutCopyOn("m3"));
    await api.client.delete(volumeReplications, { name });
    for (let step = 0; step < 2; step++) await controller.reconcile(name);
    await api.patch(nodes, "m2", readiness(false));
    await restore("m1", restored);
    await api.client.delete(volumeReplications, { name });
    await controller.reconcile(name);
    expect((await statusOf()).uncheckedStandbys).toEqual(["m2"]);
  });

  test("is looked for only once, so that a standby that fails much later causes no alarm", async () => {
    await restore("m1", restored);
    const controller = await start(undefined);
    for (let step = 0; step < 2; step++) await controller.reconcile(name);
    expect(controller.writes).not.toContain(promoteLine);
    await api.patch(nodes, "m2", readiness(false));
    await until(async () => {
      await controller.reconcile(name);
      return (await statusOf()).message === "the standby m2 is not ready";
    });
    expect((await statusOf()).uncheckedStandbys).toBeUndefined();
  });

  test("is an ordinary copy again once the volume has its former files back", async () => {
    await restore("m1", directory);
    const controller = await start({ phase: "Current", standby: "m2" });
    await controller.reconcile(name);
    expect(controller.writes).not.toContain(promoteLine);
  });
});

describe("a failover", () => {
  const setFenced = (fenced: boolean) =>
    api.patch(localVolumeInventories, "m1", {
      spec: { directories: [{ kind: "localVolumes", name: directory, fenced }] },
    });
  const locationOfVolume = async () => localVolumeLocation(await api.get(volumes, "data"));

  /** Returns a controller that has recorded the failover, and has not carried out any of it. */
  async function begin(respond?: Parameters<typeof start>[1]) {
    await api.add(localVolumeInventories, { metadata: { name: "m1" }, spec: { directories: [] } });
    await setFenced(true);
    await api.patch(nodes, "m1", readiness(false));
    const controller = await start({ phase: "Current", standby: "m2" }, respond);
    await controller.reconcile(name);
    await controller.world.advance(12_000);
    await controller.reconcile(name);
    expect((await statusOf()).phase).toBe("Waiting");
    await controller.world.advance(100);
    await controller.reconcile(name);
    expect((await statusOf()).phase).toBe("FailingOver");
    return controller;
  }

  test("waits for the fence, reports the rewind, switches the volume and removes the pod", async () => {
    await (await begin()).reconcile(name);
    expect(await locationOfVolume()).toStartWith("m2/replicated.data.");
    expect((await api.get(claims, "data")).metadata.annotations![localVolumeAnnotations.rewinds]).toEndWith(
      `failover ${current.copy!.copyTime} m1/${directory}`,
    );
    expect([await api.names(pods), (await statusOf()).standby]).toEqual([[], undefined]);
  });

  test("finishes although the namespace refuses every write to the pod's status and the claim", async () => {
    const isRefused = (line: string) => /^(PUT|PATCH) (pods|persistentvolumeclaims)\//.test(line);
    await (await begin((line) => isRefused(line) && apiErrorResponse(403, "Forbidden"))).reconcile(name);
    expect([(await statusOf()).promotion, await api.names(pods)]).toEqual([undefined, []]);
    expect((await api.get(volumes, "data")).metadata.annotations).not.toHaveProperty([localVolumeAnnotations.moving]);
  });

  test("that cannot finish says why", async () => {
    const controller = await begin((line) => line === "DELETE pods/db" && apiErrorResponse(403, "Forbidden"));
    await expect(controller.reconcile(name)).rejects.toMatchObject({ code: 403 });
    expect(await statusOf()).toMatchObject({ phase: "FailingOver", message: expect.any(String) });
  });

  test("goes ahead if the standby has restarted, but this leader knows the age of its copy", async () => {
    const restarted = { ...current, copy: { ...current.copy, ageMs: undefined } };
    let probes = 0;
    await begin((line) => line.includes("/copies/") && probes++ > 0 && Response.json(restarted));
  });

  test("is canceled if the primary lifts its fence before the pod is marked for deletion", async () => {
    const controller = await begin((line) => line === "DELETE pods/db" && setFenced(false));
    await controller.reconcile(name);
    expect(controller.writes).not.toContain("POST nodes/m2/proxy/replication/promote");
    await controller.reconcile(name);
    expect((await api.get(volumes, "data")).metadata.annotations).not.toHaveProperty([localVolumeAnnotations.moving]);
    expect([await locationOfVolume(), await api.names(pods)]).toEqual([`m1/${directory}`, ["db (terminating)"]]);
  });

  test("that another leader has committed is not undone by the deposed one", async () => {
    const controller = await begin(async (line) => {
      if (!line.endsWith("/promote")) return undefined;
      await api.patch(volumeReplications, name, { status: { promotion: { committed: true } } });
      return new Response("the connection was lost", { status: 500 });
    });
    await expect(controller.reconcile(name)).rejects.toMatchObject({ code: 409 });
    expect(controller.writes.filter((line) => line.startsWith("DELETE nodes/"))).toEqual([]);
  });
});

describe("a manual failover", () => {
  async function promote(respond: Parameters<typeof start>[1]) {
    const controller = await start({ phase: "Current", standby: "m2" }, respond);
    await api.patch(volumeReplications, name, { spec: { promote: true } });
    await controller.reconcile(name);
    return controller;
  }

  test("uses the copy that the standby has once its last transfer has ended", async () => {
    const snapshots = [{ directory, generation: "f".repeat(16) }];
    const stopped = { ...current, copy: { ...current.copy, snapshots } };
    await promote((line) => line.endsWith("/stop-transfer") && Response.json(stopped));
    expect((await statusOf()).promotion!.volumes).toMatchObject([{ generation: "f".repeat(16) }]);
  });

  test("remembers the standby if it has copies that cannot fail over yet", async () => {
    for (const each of ["log", "new"]) {
      const annotations = {
        [localVolumeAnnotations.used]: "once",
        [localVolumeAnnotations.directory]: `replicated.${each}`,
      };
      await api.add(volumes, volumeOf(each, { metadata: { annotations } }));
    }
    await api.add(pods, podOf("logger", ["log", "new"]));
    const snapshots = [directory, "replicated.log"].map((each) => ({ directory: each, generation }));
    const state = { ...current, copy: { ...current.copy, snapshots } };
    const controller = await promote((line) => line.endsWith("/stop-transfer") && Response.json(state));
    await controller.reconcile(name);
    expect(localVolumeLocation(await api.get(volumes, "data"))).toStartWith("m2/");
    expect(await statusOf()).toMatchObject({ phase: "Waiting", standby: "m2" });

    for (let step = 0; step < 2; step++) await controller.reconcile(name);
    expect(formerDirectoriesOf(await api.get(volumes, "data"), "newerFiles")).toEqual([`m1/${directory}`]);
  });

  test.each(["stop-transfer", "promote"])("that fails at %s still says why after the next cycle", async (action) => {
    const controller = await promote((line) => {
      if (line.endsWith(`/replication/${action}`)) return new Response("disk error", { status: 500 });
      return line.endsWith("/stop-transfer") && Response.json(current);
    });
    await until(async () => {
      await controller.reconcile(name);
      return (await statusOf()).phase === "Current";
    });
    expect((await statusOf()).promotionError).toContain("disk error");
  });
});
