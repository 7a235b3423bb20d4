/** What the leader concludes from a volume's record and the labels on the disks. */
import { beforeEach, describe, expect, test } from "bun:test";
import { changeVolume, createClient, resourceReferences, switchVolumes } from "#api/client/index.ts";
import {
  commitVolume,
  isSuperseded,
  type LocalDirectory,
  localVolumeAnnotations,
  localVolumeInventories,
  rewindsOf,
  volumeRecordOf,
} from "#api/index.ts";
import { volumeRecordController } from "#control/controllers/volume-record/controller.ts";
import { rewindProblems } from "#features/volumes/problems/index.ts";
import { ControllerStepper, SharedApiServer, startMs } from "./stepper.ts";
import { claimOf, nodeOf, podOf, volumeOf } from "./storage-objects.ts";

const api = new SharedApiServer();
const {
  nodes,
  persistentVolumeClaims: claims,
  persistentVolumes: volumes,
  pods,
  roles,
  roleBindings,
} = resourceReferences;
const restore = { kind: "restore", name: "" } as const;
const forgotten = "2026-06-10T11:00:00Z";

let controller: ControllerStepper;
let labeled: object[];

beforeEach(async () => {
  for (const name of ["m1", "m2", "m3"]) await api.add(nodes, nodeOf(name));
  await api.add(volumes, volumeOf("data"));
  await api.add(claims, claimOf("data", { spec: { volumeName: "data" } }));
  await api.add(pods, podOf("db", ["data"]));
  controller = new ControllerStepper(api, volumeRecordController);
  labeled = [];
  controller.intercept = (line, { url }) => {
    if (!line.includes("/proxy/")) return undefined;
    labeled.push({ line, ...Object.fromEntries(new URL(url).searchParams) });
    return Response.json({});
  };
});

const volume = () => api.get(volumes, "data");
const record = async () => volumeRecordOf(await volume());

async function report(nodeName: string, name: string, label: Partial<LocalDirectory>): Promise<void> {
  const directory = { kind: "localVolumes" as const, name, volumeUid: (await volume()).metadata.uid, ...label };
  await api.add(localVolumeInventories, { metadata: { name: nodeName }, spec: { directories: [directory] } });
}

async function choose(to: string): Promise<void> {
  const kept = { mayBeNewer: false, cause: "restore", dataTime: "2026-06-10T12:00:00Z", isUnreported: true } as const;
  const change = { volume: await volume(), from: (await record()).current, to, nowMs: startMs, kept };
  await switchVolumes(api.client, restore, [change], () => false);
}

describe("after a restore of the cluster has forgotten a failover", () => {
  test.each([
    ["the new directory", () => report("m2", "data.new", { epoch: forgotten })],
    ["only the old one", () => report("m1", "data", { supersededAt: forgotten, supersededBy: "m2/data.new" })],
  ])("the pods stop if a node reports %s", async (_, appear) => {
    await appear();
    await controller.reconcile("data");
    expect(await record()).toMatchObject({
      current: "m1/data",
      holder: { kind: "conflict" },
      former: [{ location: "m2/data.new", mayBeNewer: true, dataTime: forgotten }],
    });
    expect(await api.names(pods)).toEqual(["db (terminating)"]);
  });

  test("the kubelet refuses the old directory before the leader has noticed", async () => {
    const { uid: volumeUid } = (await volume()).metadata;
    const label = { volumeUid, supersededAt: forgotten };
    expect([isSuperseded(await record(), volumeUid, label), isSuperseded(await record(), "other", label)]).toEqual([
      true,
      false,
    ]);
  });

  test.each(["m1/data", "m2/data.new"])("the choice of %s is final, and keeps the other", async (chosen) => {
    await report("m1", "data", { supersededAt: forgotten, supersededBy: "m2/data.new" });
    await report("m2", "data.new", { epoch: forgotten });
    await controller.reconcile("data");
    await choose(chosen);
    await controller.reconcile("data");
    const { current, holder, former } = await record();
    expect([current, holder, former.length]).toEqual([chosen, undefined, 1]);
    const { uid: volumeUid } = (await volume()).metadata;
    expect(isSuperseded(await record(), volumeUid, { volumeUid, supersededAt: forgotten })).toBe(false);
  });

  test("the newest of several forgotten directories is listed last", async () => {
    await report("m2", "data.last", { epoch: "2026-06-10T11:30:00Z" });
    await report("m3", "data.first", { epoch: forgotten });
    await controller.reconcile("data");
    expect((await record()).former.map(({ location }) => location)).toEqual(["m3/data.first", "m2/data.last"]);
  });

  test("a directory of another volume changes nothing", async () => {
    await report("m2", "data.new", { epoch: forgotten, volumeUid: "another" });
    await controller.reconcile("data");
    expect(controller.writes).toEqual([]);
  });
});

test("a former directory is labeled as superseded", async () => {
  await report("m1", "data", {});
  await choose("m2/data.new");
  await controller.reconcile("data");
  expect(labeled).toMatchObject([{ line: expect.stringContaining("nodes/m1/"), supersededBy: "m2/data.new" }]);
});

test("the files that an import has replaced are listed, with their time", async () => {
  await report("m1", "data.old", { setAsideFrom: "data", setAsideAt: forgotten });
  await controller.reconcile("data");
  expect((await record()).former).toEqual([
    { location: "m1/data.old", mayBeNewer: false, cause: "import", dataTime: forgotten },
  ]);
});

test("a restore whose command has died is finished", async () => {
  const commit = { from: "m1/data", to: "m2/data.new", nowMs: startMs };
  await changeVolume(api.client, await volume(), (old) => commitVolume(old, restore, commit));
  await controller.reconcile("data");
  expect([(await record()).holder, await api.names(pods)]).toEqual([restore, ["db"]]);
  await controller.world.advance(15_000);
  await controller.reconcile("data");
  expect([(await record()).holder, await api.names(pods)]).toEqual([undefined, ["db (terminating)"]]);
});

test("a claim that accepts no annotation delays no switch, and its rewind is reported anyway", async () => {
  const pad = (padding: string | null) => api.patch(claims, "data", { metadata: { annotations: { padding } } });
  await pad("x".repeat(256 * 1024 - 20));
  await choose("m2/data.new");
  expect(await record()).toMatchObject({ current: "m2/data.new", holder: undefined });
  const state = { persistentVolumes: [await volume()], persistentVolumeClaims: [await api.get(claims, "data")] };
  expect([...rewindProblems(state)]).toMatchObject([{ code: "VolumeFilesReplaced", detail: expect.any(String) }]);

  await pad(null);
  await controller.reconcile("data");
  expect(rewindsOf(await api.get(claims, "data"))).toMatchObject([{ directory: "m1/data" }]);
});

test("a tenant can acknowledge a rewind, but cannot add one", async () => {
  const rules = [{ apiGroups: [""], resources: ["persistentvolumeclaims"], verbs: ["patch"] }];
  await api.add(roles, { metadata: { name: "claims" }, rules });
  await api.add(roleBindings, {
    metadata: { name: "claims" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "Role", name: "claims" },
    subjects: [{ apiGroup: "rbac.authorization.k8s.io", kind: "User", name: "tenant" }],
  });
  const transport = api.cluster.transportAs({ username: "tenant", groups: ["system:authenticated"] });
  const annotate = async (text: string | null) => {
    const patch = { metadata: { annotations: { [localVolumeAnnotations.rewinds]: text } } };
    const key = { namespace: "default", name: "data" };
    return rewindsOf(await createClient({ transport, userAgent: "test" }).patch(claims, key, patch, { type: "merge" }));
  };
  await choose("m2/data.new");
  const real = (await api.get(claims, "data")).metadata.annotations![localVolumeAnnotations.rewinds];
  expect(await annotate(`${real}\n${forgotten} failover ${forgotten} m1/any.text`)).toHaveLength(1);
  expect(await annotate(null)).toEqual([]);
});
