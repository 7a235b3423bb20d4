import { beforeEach, describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import {
  volumeNodeAffinityFor,
  formatTime,
  localVolumeAnnotations,
  type VolumeMoveStatus,
  volumeMoves,
} from "#api/index.ts";
import { volumeMoveController } from "#control/controllers/volume-move/controller.ts";
import { precedingVolumeMoveOf, volumeMoveBlockerOf } from "#control/controllers/volume-move/plan.ts";
import { asCreated, liveMeta } from "#test/support/live-objects.ts";
import { SharedApiServer, startMs, ControllerStepper } from "./stepper.ts";
import {
  claimOf,
  apiErrorResponse,
  thirdPartyCsiSource,
  localVolumeLocation,
  nodeOf,
  ownedBy,
  podOf,
  readiness,
  volumeOf,
} from "./storage-objects.ts";

const { nodes, persistentVolumeClaims: claims, persistentVolumes: volumes, pods } = resourceReferences;
const api = new SharedApiServer();
const spec = { volumeName: "data", sourceNodeName: "m1" };
const planned = (name: string) => ({ name, sourceDirectory: name, targetDirectory: `${name}.new` });
const inPhase = (phase: VolumeMoveStatus["phase"]) => ({
  phase,
  targetNodeName: "m2",
  volumes: [planned("data")],
  completedPasses: 2,
});
const removeOld = "DELETE nodes/m1/proxy/localVolumes/data";
const removeNew = "DELETE nodes/m2/proxy/localVolumes/data.new";

/** Creates a move, and lets the controller add its finalizer. The scheduler chooses m2, and rejects the node `full`. */
async function start(status?: VolumeMoveStatus, changes: object = {}) {
  const { metadata } = await api.add(volumeMoves, {
    metadata: { name: "move" },
    spec: { ...spec, ...changes },
    status,
  });
  const controller = new ControllerStepper(api, volumeMoveController, {
    chooseNodeForVolumes: async ({ targetNodeName, volumeNames }) =>
      targetNodeName === "full" ? { reason: `no space for ${volumeNames.join()}` } : { nodeName: "m2" },
  });
  const kubelet = { isInUse: false, transfers: [] as string[] };
  const faults = new Map<string, () => Response>();
  controller.intercept = (line, { url }) => {
    if (line.endsWith("/transfer")) kubelet.transfers.push(new URL(url).search);
    return faults.get(line)?.() ?? (line.includes("/proxy/") && Response.json({ isInUse: kubelet.isInUse }));
  };
  const step = async () => {
    await controller.reconcile("move");
    return (await api.get(volumeMoves, "move")).status!;
  };
  await step();
  return { controller, step, kubelet, faults, unique: metadata.uid.slice(0, 8) };
}

const place = (nodeName: string, directory: string, moving: string | null = null) =>
  api.patch(volumes, "data", {
    metadata: {
      annotations: { [localVolumeAnnotations.directory]: directory, [localVolumeAnnotations.moving]: moving },
    },
    spec: { nodeAffinity: volumeNodeAffinityFor(nodeName) },
  });

async function volumeState(): Promise<string> {
  const volume = await api.get(volumes, "data");
  return `${localVolumeLocation(volume)}${volume.metadata.annotations![localVolumeAnnotations.moving] ? " (moving)" : ""}`;
}

describe("a volume move", () => {
  beforeEach(async () => {
    for (const name of ["m1", "m2"]) await api.add(nodes, nodeOf(name));
    await api.add(volumes, volumeOf("data"));
    await api.add(claims, claimOf("data"));
    await api.add(pods, podOf("db", ["data"]));
    await api.add(pods, podOf("web", []));
  });

  test("deletes the old directory only after the pod has stopped and the final sync is complete", async () => {
    const { controller, step, kubelet, unique } = await start();
    const targetDirectory = `data.${unique}`;
    kubelet.isInUse = true;
    expect(await step()).toEqual({
      phase: "Copying",
      targetNodeName: "m2",
      volumes: [{ name: "data", sourceDirectory: "data", targetDirectory }],
      completedPasses: 0,
      lastTransitionTime: formatTime(startMs),
    });
    await controller.world.advance(1_000);
    expect(await controller.reconcile("move")).toEqual({ requeueAfterMs: 500 });
    expect(await step()).toMatchObject({ completedPasses: 2, lastTransitionTime: formatTime(startMs) });
    expect(await controller.reconcile("move")).toEqual({ requeueAfterMs: 50 });
    expect([await volumeState(), await api.names(pods)]).toEqual(["m1/data", ["db", "web"]]);

    expect(await step()).toMatchObject({ phase: "Switching", message: "waiting for pod default/db to stop" });
    expect([await volumeState(), await api.names(pods)]).toEqual([
      `m2/${targetDirectory} (moving)`,
      ["db (terminating)", "web"],
    ]);
    await step();
    expect(controller.writes).toEqual([]);
    await api.remove(pods, "db");
    expect((await step()).phase).toBe("Switching");
    kubelet.isInUse = false;
    expect((await step()).phase).toBe("Finishing");
    expect(kubelet.transfers).toEqual(
      [1, 2, "last"].map((pass) => `?node=m1&address=192.0.2.1&port=10250&directory=data&sizeBytes=1024&pass=${pass}`),
    );

    await api.add(pods, podOf("misplaced", ["data"]));
    await api.add(pods, podOf("new", ["data"], { spec: { nodeName: "m2" } }));
    expect((await step()).phase).toBe("Succeeded");
    expect(controller.writes.slice(0, -1)).toEqual([
      "PATCH persistentvolumes/data",
      "PATCH persistentvolumeclaims/data",
      "DELETE pods/misplaced",
      removeOld,
    ]);
    expect([await volumeState(), controller.events]).toEqual([`m2/${targetDirectory}`, []]);

    expect(await controller.reconcile("move")).toEqual({ requeueAfterMs: 3_600_000 });
    await controller.world.advance(3_600_000);
    await controller.reconcile("move");
    expect(await api.names(volumeMoves)).toEqual([]);
  });

  test.each([1, 2, 3, 4, 5, 6, 7, 8])("is completed by a new leader if its write %d is lost", async (lost) => {
    await api.remove(pods, "db");
    const { controller, step } = await start(inPhase("Switching"));
    const { intercept } = controller;
    let writes = 0;
    controller.intercept = (line, request) => {
      if (request.method !== "GET") writes++;
      return writes >= lost ? apiErrorResponse(500, "InternalError") : intercept(line, request);
    };
    await expect(step().then(step)).rejects.toThrow("InternalError");

    const successor = new ControllerStepper(api, volumeMoveController);
    successor.intercept = intercept;
    expect((await successor.settle()).filter((line) => line.startsWith("DELETE"))).toEqual([removeOld]);
    expect(await volumeState()).toBe("m2/data.new");
    expect((await api.get(claims, "data")).metadata.annotations).toContainValue("m2");
  });

  test.each<[string, () => Promise<unknown>, VolumeMoveStatus["phase"]]>([
    ["labeled", () => api.patch(volumeMoves, "move", { metadata: { labels: { a: "b" } } }), "Finishing"],
    ["canceled", () => api.client.delete(volumeMoves, { name: "move" }), "Switching"],
    ["rolled back", () => api.patch(volumeMoves, "move", { status: { phase: "RollingBack" } }), "RollingBack"],
  ])("that is %s during its last pass advances only if that is still wanted", async (_, change, phase) => {
    await api.remove(pods, "db");
    const { controller, step } = await start(inPhase("Switching"));
    const { intercept } = controller;
    controller.intercept = async (line, request) => {
      if (line.endsWith("/transfer")) await change();
      return intercept(line, request);
    };
    expect((await step()).phase).toBe(phase);
  });

  test("of several volumes waits for every pod and every transfer", async () => {
    await api.add(volumes, volumeOf("wal"));
    const { step, faults } = await start({ ...inPhase("Switching"), volumes: ["data", "wal"].map(planned) });
    expect((await step()).phase).toBe("Switching");
    await api.remove(pods, "db");
    faults.set("PUT nodes/m2/proxy/localVolumes/wal.new/transfer", () => new Response("", { status: 202 }));
    expect((await step()).phase).toBe("Switching");
  });

  test.each<[string, object, () => unknown]>([
    ["x is not a local volume", { volumeName: "x" }, () => undefined],
    [
      "y is not a local volume",
      { volumeName: "y" },
      () => api.add(volumes, volumeOf("y", { spec: thirdPartyCsiSource })),
    ],
    ["the node m1 is not ready, so its files cannot be read", {}, () => api.patch(nodes, "m1", readiness(false))],
    [
      "the node has not reported files of data yet",
      {},
      () => api.patch(volumes, "data", { metadata: { annotations: null } }),
    ],
    [
      "the node full cannot take it: no space for data",
      { targetNodeName: "full" },
      () => api.patch(volumes, "data", { spec: { claimRef: null } }),
    ],
    [
      "the pod default/db of a DaemonSet uses it, and must stay on its node",
      { force: true },
      () => api.patch(pods, "db", { metadata: ownedBy("DaemonSet") }),
    ],
  ])("fails, and is kept, with the error: %s", async (message, changes, prepare) => {
    await prepare();
    const { controller, step } = await start(undefined, changes);
    expect((await controller.settle()).filter((line) => !line.includes("volumemoves"))).toEqual([]);
    await controller.world.advance(7_200_000);
    expect(await step()).toMatchObject({ phase: "Failed", message });
    expect(controller.events).toEqual([`Warning MoveFailed move: ${message}`]);
  });

  test.each([{ sourceNodeName: "m2" }, { targetNodeName: "m1" }])("with %j is a no-op", async (changes) => {
    expect(await (await start(undefined, changes)).step()).toMatchObject({ phase: "Succeeded", targetNodeName: "m1" });
  });

  test("waits for an earlier move, and needs a scheduler", async () => {
    await api.add(volumeMoves, { metadata: { name: "first" }, spec });
    expect(await (await start()).step()).toMatchObject({ phase: "Pending", message: "waiting for move first" });
    await new ControllerStepper(api, volumeMoveController).settle();
    expect((await api.get(volumeMoves, "first")).status!.message).toBe("this cluster cannot move volumes");
  });

  test.each([
    ["preview", "Copying"],
    ["default", "Pending"],
  ] as const)("behind a blocked move of the namespace %s is soon %s", async (namespace, phase) => {
    await api.add(volumes, volumeOf("other"));
    await api.patch(volumes, "other", { spec: { claimRef: { namespace } } });
    const status = { phase: "Copying", targetNodeName: "m2", message: "a disruption budget" } as const;
    await api.add(volumeMoves, { metadata: { name: "blocked" }, spec: { ...spec, volumeName: "other" }, status });
    await api.add(volumeMoves, { metadata: { name: "behind" }, spec: { ...spec, volumeName: "other" } });
    const { controller, step } = await start();
    expect((await step()).phase).toBe("Pending");
    await controller.world.advance(40_000);
    expect((await step()).phase).toBe(phase);
  });

  const budget = "a disruption budget does not allow the eviction of default/db";
  test.each([
    ["Copying", "TooManyRequests", budget],
    ["Switching", "TooManyRequests", budget],
    ["Switching", "NotFound", "waiting for pod default/db to stop"],
    ["Switching", "Conflict", "waiting for pod default/db to stop"],
    ["Copying", "Forbidden", "Forbidden"],
  ] as const)("stays in %s if the eviction returns %s", async (phase, reason, message) => {
    const { step, faults } = await start(inPhase(phase));
    faults.set("POST pods/db/eviction", () => apiErrorResponse(400, reason));
    expect(await step()).toMatchObject({ phase, message });
  });

  const replaced = "the volume data was deleted, restored or failed over during the move";
  test.each<[string, () => unknown, string]>([
    ["is restored", () => place("m1", "data.restored"), replaced],
    ["is deleted", () => api.remove(volumes, "data"), replaced],
    [
      "gets a bare pod",
      () => api.patch(pods, "db", { metadata: { ownerReferences: null } }),
      "no controller would create the pod default/db again; delete it first, or allow that with --force",
    ],
  ])("deletes only its own copy if the volume %s", async (_, change, message) => {
    const { controller, step } = await start(inPhase("Switching"));
    await change();
    expect((await controller.settle()).filter((line) => /DELETE|eviction/.test(line))).toEqual([removeNew]);
    expect(await step()).toMatchObject({ phase: "Failed", message });
  });

  test("that is canceled rolls back to the old directory, and deletes the pods that wait on the new node", async () => {
    await place("m2", "data.new", "move");
    await api.add(pods, podOf("waiting", ["data"], { spec: { nodeName: "m2" } }));
    await api.add(pods, podOf("unrelated", [], { spec: { nodeName: "m2" } }));
    const { controller } = await start(inPhase("Switching"));
    await api.client.delete(volumeMoves, { name: "move" });
    expect((await controller.settle()).filter((line) => line.includes("proxy"))).toEqual([removeNew]);
    expect([await volumeState(), await api.names(pods), await api.names(volumeMoves)]).toEqual([
      "m1/data",
      ["db", "unrelated", "web"],
      [],
    ]);
    expect(controller.events).toEqual(["Warning MoveFailed move: the move was cancelled"]);
  });

  test.each<[VolumeMoveStatus["phase"], string, () => unknown, string[]]>([
    ["Finishing", "the volume still uses the old directory", () => undefined, []],
    ["Finishing", "another move holds the volume", () => place("m1", "data.other", "other"), [removeOld]],
    ["Finishing", "the volume is deleted", () => api.remove(volumes, "data"), [removeOld]],
    [
      "RollingBack",
      "pods may have used the new directory",
      () => place("m2", "data.new").then(() => api.add(pods, podOf("new", ["data"], { spec: { nodeName: "m2" } }))),
      [],
    ],
    [
      "RollingBack",
      "the new node is down",
      () => api.patch(nodes, "m2", readiness(false)),
      ["PATCH persistentvolumeclaims/data"],
    ],
    [
      "RollingBack",
      "the volume is released",
      () => api.patch(volumes, "data", { status: { phase: "Released" } }),
      [removeNew],
    ],
  ])("in phase %s deletes no data in use if %s", async (phase, _, prepare, writes) => {
    await prepare();
    const { controller, step } = await start(inPhase(phase));
    expect((await step()).phase).toBe(phase === "Finishing" ? "Succeeded" : "Failed");
    expect(controller.writes.slice(0, -1)).toEqual(writes);
  });

  test.each([
    ["Switching", "RollingBack", "InternalError"],
    ["Finishing", "Finishing", "InternalError"],
    ["RollingBack", "RollingBack", "the cause"],
  ] as const)("in %s is %s after 30 s of errors", async (phase, next, message) => {
    const { controller, step, faults } = await start({
      ...inPhase(phase),
      message: "the cause",
      lastTransitionTime: formatTime(startMs),
    });
    faults.set("GET persistentvolumes/data", () => apiErrorResponse(500, "InternalError"));
    await controller.world.advance(60_000);
    expect(await controller.reconcile("move")).toEqual({ requeueAfterMs: 3_000 });
    await controller.world.advance(29_999);
    expect([(await step()).phase, controller.events]).toEqual([phase, []]);
    await controller.world.advance(1);
    expect(await step()).toMatchObject({ phase: next, message });
  });

  test.each([
    ["Copying", "m1"],
    ["Copying", "m2"],
    ["Switching", "m1"],
  ] as const)("in %s is undone if %s stays down, even if its pod never stops", async (phase, nodeName) => {
    const { controller, step } = await start(inPhase(phase));
    if (phase === "Switching") await step();
    await api.patch(nodes, nodeName, readiness(false));
    const message = `the node ${nodeName} is not ready`;
    expect(await step()).toMatchObject({ phase, message });
    await controller.world.advance(30_000);
    await step();
    expect(await step()).toMatchObject({ phase: "Failed", message });
    expect(await volumeState()).toBe("m1/data");
  });

  test("counts only consecutive errors", async () => {
    const { controller, step } = await start({ ...inPhase("Copying"), completedPasses: 0 });
    const loseAddress = () => api.patch(nodes, "m1", { status: { addresses: null } });
    await loseAddress();
    await step();
    await api.patch(nodes, "m1", nodeOf("m1"));
    expect((await step()).message).toBeUndefined();
    await controller.world.advance(60_000);
    await loseAddress();
    expect(await step()).toMatchObject({ phase: "Copying", message: "the node m1 has no address yet" });
  });
});

test("only --force deletes a bare pod or an ephemeral volume", () => {
  const pod = podOf("db", [], {
    metadata: { ownerReferences: [] },
    spec: { volumes: [{ name: "a" }, { name: "b", ephemeral: {} }] },
  });
  const refusal = (force: boolean) =>
    volumeMoveBlockerOf({ volumes: [], pods: [asCreated(pod)] }, { metadata: liveMeta(), spec: { ...spec, force } });
  expect(refusal(false)).toBe(
    "the pod default/db has an ephemeral volume, which would be deleted with it; allow that with --force",
  );
  expect(refusal(true)).toBeUndefined();
});

test.each<[string, string, VolumeMoveStatus, boolean]>([
  ["a", "m1", { phase: "Pending" }, true],
  ["z", "m1", { phase: "Pending" }, false],
  ["z", "m1", { phase: "Copying" }, true],
  ["a", "m1", { phase: "Failed" }, false],
  ["a", "m2", { phase: "Copying", targetNodeName: "m1" }, true],
  ["a", "m2", { phase: "Copying", targetNodeName: "m3" }, false],
])("a move from m1 waits for the move %s from %s with %j: %p", (name, sourceNodeName, status, waits) => {
  const others = [
    { metadata: liveMeta({ name: "a" }), spec: { ...spec, sourceNodeName: "m4" } },
    { metadata: liveMeta({ name }), spec: { ...spec, sourceNodeName }, status },
  ];
  expect(precedingVolumeMoveOf({ metadata: liveMeta({ name: "move" }), spec }, others) !== undefined).toBe(waits);
});
