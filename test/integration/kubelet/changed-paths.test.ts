/** Host paths whose disk is missing, whose mount hangs, or that are replaced under a running container. */
import { expect, spyOn, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { isNodeReady } from "#api/index.ts";
import type { KubeletExtensionContext } from "#node/kubelet/extension.ts";
import { type FileSystemMount, UnresponsiveError } from "#node/kubelet/storage/storage-host.ts";
import { PointInTimeVolumeCopies } from "#features/backup/node/point-in-time-volume-copies.ts";
import { nodeName, startKubelet } from "./harness.ts";
import { isReady, containerStatusByName, waitingReason } from "./pods.ts";

const path = "/mnt/usb/db";
const root = { point: "/", root: "/", type: "ext4", id: "UUID=root" };
const usb = { ...root, point: "/mnt/usb", id: "UUID=usb" };
const mounting = (hostPath: string) => ({ volumes: [{ name: "data", hostPath: { path: hostPath } }] });
const { signal } = new AbortController();

/** Starts the pod `db` with `path`. Changing `disk` changes what everything in /mnt and the volumes directory leads to. */
async function start(mount: FileSystemMount = usb) {
  let parts: KubeletExtensionContext;
  const t = await startKubelet({
    extensions: [
      {
        routes(kubelet) {
          parts = kubelet;
        },
      },
    ],
  });
  const disk = { mount, inode: "1", isDirectory: true, isHung: false };
  const isOnDisk = (each: string) => /^\/mnt|kubelet\/volumes/.test(each);
  const { storage } = t.host;
  storage.fileSystemOf = async (realPath) => {
    if (isOnDisk(realPath) && disk.isHung) throw new UnresponsiveError(10_000, disk.mount.point);
    return { realPath, mount: isOnDisk(realPath) ? disk.mount : root, isRemote: false, isPersistent: true };
  };
  storage.fileIdOf = async (each) => ({
    device: "8",
    inode: isOnDisk(each) ? disk.inode : "1",
    isDirectory: disk.isDirectory,
  });
  storage.findMountSource = async () => ({ isDeleted: false, candidates: ["/old/db"] });
  await t.createPod("db", mounting(path));
  await t.until("db", isReady);
  return {
    t,
    disk,
    parts: () => parts,
    codes: () => t.kubelet.problems().map(({ code }) => code),
    crash: async () => t.runtime.exit(containerStatusByName(await t.pod("db"), "app")!.containerID!.split("//")[1]!, 1),
    untilRestarted: () => t.until("db", (pod) => isReady(pod) && containerStatusByName(pod, "app")!.restartCount === 1),
    untilProblem: () => t.until("db", (pod) => !isReady(pod) && t.kubelet.problems().length > 0),
    [Symbol.asyncDispose]: t[Symbol.asyncDispose],
  };
}

test.each([
  ["is not mounted", usb, root],
  ["is replaced by another", usb, { ...usb, id: "UUID=other" }],
  ["has no known UUID, and is not mounted", { ...usb, id: undefined }, { ...root, id: undefined }],
  ["is a subvolume of the root disk, and is not mounted", { ...root, point: usb.point, root: "/@data" }, root],
  ["is hidden by an empty one", root, usb],
])("a pod waits and backups fail while its disk %s", async (_, before, after) => {
  await using s = await start(before);
  const prepare = spyOn(s.t.host, "prepareHostPath");
  s.disk.mount = after;
  await s.crash();
  await s.t.restart();
  await s.untilProblem();
  expect(s.codes()).toEqual(["FileSystemMissing"]);
  expect(prepare).not.toHaveBeenCalled();
  await expect(new PointInTimeVolumeCopies(s.parts()).view([{ directory: "db", path }], signal)).rejects.toThrow(
    "belongs on",
  );

  s.disk.mount = before;
  await s.untilRestarted();
  expect(s.codes()).toEqual([]);
});

test("after a reboot, the status of a container says that it waits for its disk", async () => {
  await using s = await start();
  s.disk.mount = root;
  await s.t.kubelet.stop();
  s.t.runtime.killSandbox((await s.t.runtime.listSandboxes())[0]!.id);
  await s.t.restart();
  const pod = await s.t.until("db", (each) => waitingReason(each, "app") === "ContainerCreating");
  expect(containerStatusByName(pod, "app")).toMatchObject({
    state: { waiting: { message: expect.stringContaining("belongs on") } },
    lastState: { terminated: { exitCode: expect.any(Number) } },
  });
});

test("a new hostPath on a missing disk blocks its pod until agent volume accept", async () => {
  await using s = await start();
  s.disk.mount = root;
  await s.t.createPod("new", mounting("/mnt/usb/new"));
  await s.t.until("new", () => s.codes().length > 0);
  expect(s.t.kubelet.problems()[0]!.remedy).toContain('"agent volume accept node-1:/mnt/usb"');
  expect(await s.parts().paths.accept("/mnt/usb")).toEqual([expect.stringContaining("is empty")]);
  await s.t.until("new", isReady);
});

test("files moved off the root disk need no confirmation, and are then expected on the new disk", async () => {
  await using s = await start(root);
  s.t.host.put(`${path}/rows`, "1");
  s.disk.mount = usb;
  await s.parts().paths.check(path);
  s.disk.mount = root;
  await expect(s.parts().paths.check(path)).rejects.toThrow("UUID=usb");
});

test("local volumes are neither moved nor cloned while their separate disk is missing, but can be restored", async () => {
  await using s = await start();
  const { localVolumes } = s.parts();
  await localVolumes.check("a");
  s.disk.mount = root;
  await expect(localVolumes.check("b")).rejects.toThrow("belongs on");
  const copy = { from: { kind: "localVolumes", handle: "a" }, sizeBytes: 0, mayBeMissing: true } as const;
  await expect(localVolumes.copy("localSnapshots", "c", copy)).rejects.toThrow("belongs on");
  // This API server has no inventories, so the restored directory must not be listed.
  s.t.host.storage.endFill = async () => {};
  await localVolumes.fill("a", { inner: "volume", sizeBytes: 0, capacityBytes: 0, write: async () => {} }, signal);
  await localVolumes.check("a");
});

test.each(["copied again", "accepted"])(
  "no container starts on a replaced directory until it is %s",
  async (remedy) => {
    await using s = await start();
    s.disk.inode = "2";
    await s.t.restart();
    await s.t.eventually(() => s.codes().length > 0);
    expect(s.t.kubelet.problems()).toMatchObject([
      { code: "VolumeReplaced", remedy: expect.stringContaining(`cp -aT /old/db ${path}`) },
    ]);
    await s.crash();
    await s.t.restart();
    await s.untilProblem();
    await expect(s.parts().paths.check("/mnt/usb")).rejects.toThrow("was replaced");

    if (remedy === "accepted") await s.parts().paths.accept(path);
    else s.disk.inode = "3";
    await s.untilRestarted();
    expect(s.codes()).toEqual([]);
  },
);

test("a backup detects a replaced directory, and a restart is enough if the original is deleted", async () => {
  await using s = await start();
  s.disk.inode = "2";
  s.t.host.storage.findMountSource = async () => ({ isDeleted: true, candidates: [] });
  await expect(new PointInTimeVolumeCopies(s.parts()).stage([{ directory: "db", path }], [], signal)).rejects.toThrow(
    "was replaced",
  );
  expect(s.codes()).toEqual(["VolumeReplaced"]);
  s.disk.isDirectory = false;
  await s.crash();
  await s.untilRestarted();
  await s.t.until("db", () => s.codes().length === 0);

  // An editor saves a mounted file.
  s.disk.inode = "3";
  await s.parts().paths.check(path);
});

test("a hung mount is reported with its path", async () => {
  await using s = await start();
  s.disk.isHung = true;
  await s.crash();
  expect(waitingReason(await s.untilProblem())).toBe("ContainerCreating");
  expect(s.t.kubelet.problems()).toEqual([
    { code: "VolumeUnresponsive", detail: expect.stringContaining(`/mnt/usb (holds ${path}), used by pod default/db`) },
  ]);
  s.disk.isHung = false;
  await s.untilRestarted();
  await s.t.until("db", () => s.codes().length === 0);
});

test("while all file access is blocked, neither the node nor its pods are ready", async () => {
  await using s = await start();
  const { host, client } = s.t;
  const isUp = async () => isNodeReady(await client.get(resourceReferences.nodes, { name: nodeName }));
  const pool = Promise.withResolvers<void>();
  const { list, readFile } = host;
  host.list = (each) => pool.promise.then(() => list(each));
  host.readFile = (each) => pool.promise.then(() => readFile(each));
  await s.crash();
  expect(containerStatusByName(await s.untilProblem(), "app")!.ready).toBe(false);
  expect(s.codes()).toEqual(["KubeletStalled"]);
  await s.t.eventually(async () => !(await isUp()));

  pool.resolve();
  await s.untilRestarted();
  await s.t.eventually(isUp);
  expect(s.codes()).toEqual([]);
});
