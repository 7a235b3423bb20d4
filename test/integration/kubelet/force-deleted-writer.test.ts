/** A pod that was deleted by force is gone from the API, so only the kubelet can keep its volume from being taken away. */
import { expect, test } from "bun:test";
import { localVolumeDriver, localVolumeAnnotations, volumeNodeAffinityFor } from "#api/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { siblingPath } from "#node/kubelet/storage/local-directories.ts";
import type { LocalVolumes } from "#node/kubelet/storage/local-volumes.ts";
import { nodeName, startKubelet } from "./harness.ts";

const { persistentVolumes, persistentVolumeClaims, pods } = resourceReferences;
const key = { namespace: "default", name: "db" };
/** Names no pod, because the caller may be another tenant. */
const refusal = new Error(
  'a pod from before the kubelet\'s restart may still use the volume; try again later, or run "agent status"',
);

/** Runs the pod `db`, which ignores SIGTERM, with the local volume `data`. */
async function startWriter() {
  const started: LocalVolumes[] = [];
  const t = await startKubelet({
    simulation: { script: () => ({ stopDelayMs: Infinity }) },
    extensions: [{ start: ({ localVolumes }) => void started.push(localVolumes) }],
  });
  const accessModes = ["ReadWriteOnce" as const];
  const claim = await t.client.create(persistentVolumeClaims, {
    metadata: key,
    spec: { accessModes, volumeName: "data", resources: { requests: { storage: "1Gi" } } },
  });
  await t.client.create(persistentVolumes, {
    metadata: { name: "data" },
    spec: {
      accessModes,
      capacity: { storage: "1Gi" },
      claimRef: { ...key, uid: claim.metadata.uid },
      csi: { driver: localVolumeDriver, volumeHandle: "data" },
      nodeAffinity: volumeNodeAffinityFor(nodeName),
    },
  });
  await t.client.update(persistentVolumeClaims, { ...claim, status: { phase: "Bound" } }, { subresource: "status" });
  await t.createPod("db", { volumes: [{ name: "v", persistentVolumeClaim: { claimName: "db" } }] });
  await t.untilPhase("db", "Running");
  const forceDelete = async (name: string) => {
    await t.client.delete(pods, { ...key, name }, { gracePeriodSeconds: 0 });
    await t.eventually(() => t.kubelet.pods().every(({ metadata }) => metadata.name !== name));
  };
  return Object.assign(t, { volumes: () => started.at(-1)!, forceDelete });
}

type Writer = Awaited<ReturnType<typeof startWriter>>;

/** Restarts the kubelet while the volume is being moved, so that the volume is never set up again. */
async function restartDuringMove(t: Writer): Promise<void> {
  const volume = await t.client.get(persistentVolumes, { name: "data" });
  const metadata = { ...volume.metadata, annotations: { [localVolumeAnnotations.moving]: "move" } };
  await t.client.update(persistentVolumes, { ...volume, metadata });
  await t.restart();
}

test.each<[string, (t: Writer) => Promise<unknown>]>([
  ["before a kubelet restart", (t) => t.forceDelete("db").then(t.restart)],
  ["after a kubelet restart", (t) => restartDuringMove(t).then(() => t.forceDelete("db"))],
])("a volume is neither moved nor deleted until a pod that was deleted by force %s has stopped", async (_, act) => {
  await using t = await startWriter();
  await act(t);
  await expect(t.volumes().transfers.allowReader("data", "n2")).rejects.toThrow(refusal);
  await expect(t.volumes().remove("localVolumes", "data")).rejects.toThrow(refusal);
  await t.eventually(async () => {
    await t.world.advance(1000);
    return (await t.runtime.listContainers()).every(({ state }) => state !== "running");
  });
  expect(await t.volumes().transfers.allowReader("data", "n2")).toEqual({ isInUse: false });
});

test("a restarted kubelet that has not heard of the deletion protects that pod's volume, and no other", async () => {
  await using t = await startWriter();
  await restartDuringMove(t);
  // The move is not refused, because it can evict this pod.
  expect(await t.volumes().transfers.allowReader("data", "n2")).toEqual({ isInUse: true });
  await expect(t.volumes().remove("localVolumes", "data")).rejects.toThrow(refusal);
  expect(await t.volumes().transfers.allowReader("other", "n2")).toEqual({ isInUse: false });
});

test("a volume whose label could not be written is protected too", async () => {
  await using t = await startWriter();
  const path = t.volumes().pathOf("localVolumes", "data");
  t.host.put(`${path}/rows`, "1");
  t.host.put(siblingPath(path, "label"), undefined);
  await restartDuringMove(t);
  expect(await t.volumes().transfers.allowReader("data", "n2")).toEqual({ isInUse: true });
  await expect(t.volumes().remove("localVolumes", "data")).rejects.toThrow(refusal);
});

test("a container in an unknown state may still write to the volume", async () => {
  await using t = await startWriter();
  await t.forceDelete("db");
  const containers = await t.runtime.listContainers();
  t.runtime.listContainers = async () => containers.map((each) => ({ ...each, state: "unknown" }));
  await t.restart();
  await expect(t.volumes().remove("localVolumes", "data")).rejects.toThrow(refusal);
});

test("without a restart, a force-deleted pod holds up only its own volume", async () => {
  await using t = await startWriter();
  await t.createPod("web", {});
  await t.untilPhase("web", "Running");
  for (const name of ["db", "web"]) await t.forceDelete(name);
  expect(await t.volumes().transfers.allowReader("data", "n2")).toEqual({ isInUse: true });
  expect(await t.volumes().transfers.allowReader("other", "n2")).toEqual({ isInUse: false });
});

test.each<[string, (t: Writer) => Promise<unknown>]>([
  ["before", (t) => t.forceDelete("db").then(t.restart)],
  ["after", (t) => t.restart().then(() => t.forceDelete("db"))],
])("a pod that was deleted by force %s a restart is a problem for as long as it cannot be killed", async (_, act) => {
  await using t = await startWriter();
  const kill = t.runtime.stopContainer.bind(t.runtime);
  t.runtime.stopContainer = () => new Promise(() => undefined);
  await t.restart();
  await act(t);
  await t.world.advance(10_000);
  expect(t.kubelet.problems()).toEqual([]);
  await t.world.advance(60_000);
  const detail = expect.stringContaining("pod default/db");
  expect(t.kubelet.problems()).toMatchObject([{ code: "NodeAgentDegraded", detail }]);

  // A reboot ends the containers and restarts the kubelet.
  const killed = (await t.runtime.listContainers()).map(({ id }) => kill(id, 0));
  await t.world.advance(1000);
  await Promise.all(killed);
  await t.restart();
  await t.world.advance(70_000);
  expect(t.kubelet.problems()).toEqual([]);
  expect(await t.volumes().transfers.allowReader("data", "n2")).toEqual({ isInUse: false });
});

test("a runtime that is down is not mistaken for a pod that cannot be killed", async () => {
  await using t = await startWriter();
  let isDown = false;
  const list = t.runtime.listSandboxes.bind(t.runtime);
  t.runtime.listSandboxes = () => (isDown ? Promise.reject(new Error("the runtime is down")) : list());
  t.runtime.stopContainer = () => Promise.reject(new Error("the runtime is down"));
  await t.restart();
  await t.world.advance(10_000);
  isDown = true;
  await t.forceDelete("db");
  await t.world.advance(70_000);
  expect(JSON.stringify(t.kubelet.problems())).not.toContain("cannot be killed");
});
