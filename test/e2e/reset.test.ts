/** A node in a directory that also holds the user's files and mounts. */
import { describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { scanDataDirectory } from "#app/config/data-directory/ownership.ts";
import { bindMountPrivate, mountPointsBelow, unmount } from "#lib/linux/io.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, Cluster, skipReason, run } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

const timeoutMs = 400_000;

const workload = [
  {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: "data" },
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "10Mi" } } },
  },
  {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "writer" },
    spec: {
      terminationGracePeriodSeconds: 0,
      volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }],
      containers: [
        {
          name: "main",
          image: busyboxImage,
          command: ["sh", "-c", "echo row > /data/table; exec sleep 100000"],
          volumeMounts: [{ name: "data", mountPath: "/data" }],
        },
      ],
    },
  },
];

/** Returns the directory of the pod's volume. */
async function runWorkload(cluster: Cluster): Promise<string> {
  await importBusybox(cluster);
  const stdin = JSON.stringify({ apiVersion: "v1", kind: "List", items: workload });
  await eventually("the pod is accepted", () => cluster.must(["apply", "-f", "-"], { stdin }));
  await cluster.must(["wait", "--for=condition=Ready", "pod/writer", "--timeout=2m"]);
  const name = await cluster.must(["get", "pvc", "data", "-o", "jsonpath={.spec.volumeName}"]);
  return join(cluster.dataDirectory, "kubelet/volumes", name);
}

function plant(path: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, "precious");
}

/** Bind-mounts a directory from the same device, which a comparison of device numbers would not notice. */
async function mountDisk(target: string): Promise<Disposable & { readonly file: string }> {
  const file = join(testDirectory(), "file");
  plant(file);
  mkdirSync(target, { recursive: true });
  bindMountPrivate(dirname(file), target);
  expect(await mountPointsBelow(target)).toEqual([target]);
  return { file, [Symbol.dispose]: () => unmount(target) };
}

const reset = (cluster: Cluster, ...flags: string[]) =>
  cluster.cli(["reset", "--yes", "--data-dir", cluster.dataDirectory, ...flags]);

describe.skipIf(cannotRun(skipReason))("agent reset", () => {
  test(
    "covers every path that a running node creates",
    async () => {
      await using cluster = new Cluster();
      await cluster.start();
      await runWorkload(cluster);
      for (const command of ["snapshot save", "encryption rotate", "certs rotate", "status"]) {
        const { stderr } = await cluster.cli([...command.split(" "), "--data-dir", cluster.dataDirectory]);
        expect(stderr).not.toContain("Error");
      }
      // If this fails, declare the new path in src/app/config/data-directory/paths.ts, or add a rule to ownership.ts.
      expect(scanDataDirectory(cluster.dataDirectory).foreign).toEqual([]);
      await cluster.stop();
      expect(await reset(cluster, "--delete-volumes")).toMatchObject({ code: 0 });
      expect(existsSync(cluster.dataDirectory)).toBe(false);
    },
    timeoutMs,
  );

  test(
    "leaves and lists the user's files and mounts, and so does the deletion of a volume",
    async () => {
      await using cluster = new Cluster();
      const inside = (path: string) => join(cluster.dataDirectory, path);
      const files = ["films/holiday.mkv", "backups/taxes.tar", "history/diary.txt"].map(inside);
      for (const file of files) plant(file);
      using usb = await mountDisk(inside("usb"));
      await cluster.start();
      expect(cluster.output).toContain("holds files that are not kubun's");

      const volume = await runWorkload(cluster);
      using inVolume = await mountDisk(join(volume, "media"));
      await cluster.must(["annotate", "namespace", "kube-system", "kubun.dev/deletion-retention=off"]);
      await cluster.must(["delete", "pod/writer", "pvc/data"]);
      await eventually(
        "the deletion is refused",
        async () =>
          (await cluster.cli(["status", "-o", "json"])).stdout.includes(`a file system is mounted at ${volume}/media`),
        timeoutMs,
        2_000,
      );
      expect(readdirSync(volume).toSorted()).toEqual(["media", "table"]);

      await cluster.stop();
      using inState = await mountDisk(inside("runtime/images/disk"));
      const { code, stdout } = await reset(cluster, "--delete-volumes");
      expect(code).toBe(0);
      for (const file of [...files, usb.file, inVolume.file, inState.file]) {
        expect(readFileSync(file, "utf8")).toBe("precious");
      }
      for (const path of ["films", "backups/taxes.tar", "usb", "runtime/images/disk"]) {
        expect(stdout).toContain(inside(path));
      }
      const names = ["backups", "films", "history", "kubelet", "runtime", "usb"];
      expect(readdirSync(cluster.dataDirectory).toSorted()).toEqual(names);
    },
    timeoutMs,
  );
});

test.skipIf(cannotRun(skipReason))(
  "agent up does not bootstrap a cluster under an unmounted /etc/fstab mount point",
  async () => {
    const directory = testDirectory();
    writeFileSync(join(directory, "fstab"), `# disks\nUUID=1234 ${directory}/ssd ext4 defaults,nofail 0 2\n`);
    const script = `mount --bind ${directory}/fstab /etc/fstab && exec timeout 60 "$@"`;
    const up = [agentPath, "up", "--data-dir", `${directory}/ssd/kubun`];
    expect(await run(["unshare", "--mount", "sh", "-c", script, "sh", ...up])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`run "mount ${directory}/ssd"`),
    });
    expect(readdirSync(directory)).toEqual(["fstab"]);
  },
);
