/** Tests CSI volumes, local volumes with snapshots, and NFS on the compiled binary. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClientFromKubeconfig } from "#api/client/index.ts";
import { mount, mountPointsBelow, unmount, unmountTree } from "#lib/linux/io.ts";
import { MS } from "#lib/linux/index.ts";
import { driverName, startFakeAttacher, TestCsiDriver } from "../support/csi-driver.ts";
import { eventually } from "../support/eventually.ts";
import { testDirectory } from "../support/test-directory.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason, run } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

const claim = (name: string, spec: object = {}) => ({
  apiVersion: "v1",
  kind: "PersistentVolumeClaim",
  metadata: { name },
  spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "10Mi" } }, ...spec },
});

const pod = (
  name: string,
  volume: object,
  container: object = { volumeMounts: [{ name: "v", mountPath: "/data" }] },
) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name },
  spec: {
    terminationGracePeriodSeconds: 0,
    volumes: [{ name: "v", ...volume }],
    containers: [{ name: "main", image: busyboxImage, command: ["sleep", "100000"], ...container }],
  },
});

const of = (claimName: string) => ({ persistentVolumeClaim: { claimName } });

const disk = (name: string, volumeMode = "Filesystem") => [
  {
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: { name },
    spec: {
      accessModes: ["ReadWriteOnce"],
      capacity: { storage: "10Mi" },
      volumeMode,
      csi: { driver: driverName, volumeHandle: name },
    },
  },
  claim(name, { storageClassName: "", volumeName: name, volumeMode }),
];

describe.skipIf(cannotRun(skipReason))("volumes", () => {
  const root = testDirectory();
  const disks = testDirectory();
  const driver = new TestCsiDriver();
  const ends: (() => unknown)[] = [];
  let cluster: Cluster;

  const apply = (...items: object[]) =>
    cluster.must(["apply", "-f", "-"], { stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }) });
  const ready = (...names: string[]) =>
    cluster.must(["wait", "--for=condition=Ready", "--timeout=50s", "pod", ...names]);
  const shell = (name: string, script: string) => cluster.must(["exec", name, "--", "sh", "-c", script]);
  const mounts = async () => (await mountPointsBelow(root)).filter((each) => each.includes("csi/"));

  /** Volumes are directories in `disks`, or symlinks there to devices. */
  async function bind(source: string, target: string, isBlock: boolean): Promise<void> {
    if ((await mountPointsBelow(target)).length > 0) return;
    if (isBlock) writeFileSync(target, "");
    else for (const path of [source, target]) mkdirSync(path, { recursive: true });
    mount({ source, target, flags: MS.BIND });
  }

  beforeAll(async () => {
    // Use a separate private mount, so that the agent has to make it shared and no host mount changes.
    mount({ source: "tmpfs", target: root, type: "tmpfs" });
    mount({ source: "none", target: root, flags: MS.PRIVATE });
    cluster = new Cluster(["--node-name", "n1", "--driver-dir", root]);
    await cluster.start();
    await importBusybox(cluster);
    driver.onCall = {
      stage: ({ volumeId, stagingPath, capability }) =>
        capability!.block ?? bind(join(disks, volumeId), stagingPath, false),
      publish: ({ volumeId, stagingPath, targetPath, capability }) =>
        capability!.block ? bind(join(disks, volumeId), targetPath, true) : bind(stagingPath, targetPath, false),
      unpublish: ({ targetPath }) => unmount(targetPath),
      unstage: ({ stagingPath }) => unmount(stagingPath),
    };
    ends.push(await driver.listen(join(root, "plugins_registry/disks.sock")));
    ends.push(startFakeAttacher(await createClientFromKubeconfig(cluster.kubeconfig, { userAgent: "attacher" })));
  });

  afterAll(async () => {
    for (const end of ends) await end();
    await unmountTree(root);
    await cluster?.[Symbol.asyncDispose]();
  });

  test("CSI volumes are mounted, report usage, are remounted after a reboot, and are removed with their pod", async () => {
    await apply(...disk("files"), pod("files", of("files")));
    await ready("files");
    await shell("files", "echo kept > /data/text");
    expect(readFileSync(join(disks, "files/text"), "utf8")).toBe("kept\n");
    const metrics = await cluster.must(["get", "--raw", "/api/v1/nodes/n1/proxy/metrics"]);
    expect(metrics).toContain('kubelet_volume_stats_used_bytes{namespace="default",persistentvolumeclaim="files"} 300');

    await cluster.crash();
    for (const point of (await mounts()).toReversed()) unmount(point);
    await cluster.start();
    await eventually("the volume is staged and published", async () => (await mounts()).length === 2);
    await cluster.must(["delete", "pod", "files"]);
    await eventually(
      "no attachment is left",
      async () => (await cluster.must(["get", "volumeattachments", "-o", "name"])) === "",
    );
    expect([await mountPointsBelow(root), readdirSync(join(root, "pods"))]).toEqual([[root], []]);
  });

  test.skipIf(cannotRun(!existsSync("/dev/loop-control") && "this machine cannot make a loop device"))(
    "can be raw block devices",
    async () => {
      const image = join(disks, "image");
      writeFileSync(image, "");
      truncateSync(image, 2 ** 20);
      const device = (await run(["losetup", "--find", "--show", image])).stdout.trim();
      ends.push(() => run(["losetup", "--detach", device]));
      symlinkSync(device, join(disks, "raw"));
      const volumeDevices = [{ name: "v", devicePath: "/dev/disk" }];
      await apply(
        ...disk("raw", "Block"),
        pod("raw", of("raw"), { volumeDevices }),
        pod("reader", { persistentVolumeClaim: { claimName: "raw", readOnly: true } }, { volumeDevices }),
      );
      await ready("raw", "reader");
      await shell("raw", "echo blocks | dd of=/dev/disk conv=fsync");
      expect(await shell("reader", "echo damage > /dev/disk; head -c 6 /dev/disk")).toBe("blocks");
      expect(readFileSync(image, "utf8").slice(0, 6)).toBe("blocks");
    },
  );

  test("mounts from a privileged pod propagate to the node", async () => {
    const volumeMounts = [{ name: "v", mountPath: "/node", mountPropagation: "Bidirectional" }];
    const hostPath = { path: join(root, "plugins/own"), type: "DirectoryOrCreate" };
    await apply(pod("driver", { hostPath }, { volumeMounts, securityContext: { privileged: true } }));
    await ready("driver");
    await shell("driver", "mkdir /node/made && mount -t tmpfs none /node/made && echo seen > /node/made/text");
    expect(readFileSync(join(hostPath.path, "made/text"), "utf8")).toBe("seen\n");
    await shell("driver", "umount /node/made");
  });

  test("the default StorageClass supports expansion, snapshots and clones", async () => {
    await apply(claim("data"), pod("data", of("data")));
    await ready("data");
    await shell("data", "echo first > /data/text");
    const spec = { source: { persistentVolumeClaimName: "data" } };
    await apply({
      apiVersion: "snapshot.storage.k8s.io/v1",
      kind: "VolumeSnapshot",
      metadata: { name: "early" },
      spec,
    });
    await cluster.must(["wait", "--for=jsonpath={.status.readyToUse}=true", "volumesnapshot/early"]);
    await shell("data", "echo second > /data/text");
    await apply(
      claim("restored", { dataSource: { apiGroup: "snapshot.storage.k8s.io", kind: "VolumeSnapshot", name: "early" } }),
      claim("clone", { dataSource: { kind: "PersistentVolumeClaim", name: "data" } }),
      ...["restored", "clone"].map((name) => pod(name, of(name))),
    );
    await ready("restored", "clone");
    expect([await shell("restored", "cat /data/text"), await shell("clone", "cat /data/text")]).toEqual([
      "first\n",
      "second\n",
    ]);

    await apply(claim("data", { resources: { requests: { storage: "20Mi" } } }));
    await cluster.must(["wait", "--for=jsonpath={.status.capacity.storage}=20Mi", "pvc/data"]);
    await cluster.must(["annotate", "namespace", "kube-system", "kubun.dev/deletion-retention=off"]);
    await cluster.must([
      "delete",
      "volumesnapshot/early",
      ...["data", "restored", "clone"].flatMap((name) => [`pod/${name}`, `pvc/${name}`]),
    ]);
    const left = () =>
      ["volumes", "snapshots"].flatMap((name) => readdirSync(join(cluster.dataDirectory, "kubelet", name)));
    await eventually("the disk is empty", async () => left().length === 0);
  });

  test("an unreachable NFS server is reported, and does not block pod deletion", async () => {
    await apply(pod("nfs", { nfs: { server: "nowhere.invalid", path: "/export" } }));
    await eventually("the event", async () =>
      (await cluster.must(["get", "events"])).includes("cannot resolve the NFS server"),
    );
    await cluster.must(["delete", "pod", "nfs"]);
  });

  test("are unmounted by agent reset, and keep their data", async () => {
    await apply(pod("files", of("files")));
    await ready("files");
    await cluster.stop();
    expect((await cluster.cli(["reset", "--yes", "--data-dir", cluster.dataDirectory])).code).toBe(0);
    expect([await mounts(), readdirSync(join(root, "pods")), readdirSync(join(disks, "files"))]).toEqual([
      [],
      [],
      ["text"],
    ]);
  });
});
