/** Local volumes and mounts on real file systems, through `agent storage-operation`. */
import { afterEach, describe, expect, test } from "bun:test";
import * as fs from "node:fs";
import { join, resolve } from "node:path";
import { mustRun, run } from "#scripts/run.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";
import {
  getExtendedAttribute,
  makeDeviceNode,
  mount,
  mountPointsBelow,
  setExtendedAttribute,
  unmountTree,
} from "#lib/linux/io.ts";
import { MS, S_IFIFO } from "#lib/linux/index.ts";
import type { Disk } from "../../storage/storage-host.ts";
import type { LocalCopyPaths } from "../../storage/storage-host.ts";
import { createStorageHost } from "./storage-host.ts";

const here = createStorageHost();
const apart = createStorageHost([process.execPath, resolve(import.meta.dir, "../../../../../cmd/agent/main.ts")]);
const { signal } = new AbortController();
const mebibyte = 2 ** 20;
const sized = (sizeBytes: number) => ({ sizeBytes, mayCreate: true });
const idleCopy = (paths: Omit<LocalCopyPaths, "mayBeMissing">) => ({
  directories: [{ ...paths, mayBeMissing: false }],
  writers: { podUids: [], freezeMsMax: 0 },
});
const watch = { signal, onFreeze() {} };

const directories: string[] = [];
const newDirectory = () => {
  directories.push(testDirectory());
  return directories.at(-1)!;
};
afterEach(async () => {
  for (const directory of directories.splice(0)) await unmountTree(directory);
});

/** Returns undefined if the host lacks the command or the kernel feature. */
async function newFileSystem(make: readonly string[], options: string): Promise<string | undefined> {
  const directory = newDirectory();
  const image = join(directory, "image");
  const root = join(directory, "root");
  fs.mkdirSync(root);
  fs.writeFileSync(image, "");
  fs.truncateSync(image, 320 * mebibyte);
  const isMade = Bun.which(make[0]!) !== null && (await run([...make, image])).code === 0;
  return isMade && (await run(["mount", "-o", options, image, root])).code === 0 ? root : undefined;
}

const fileSystems = [
  { make: ["mkfs.btrfs", "-q", "-R", "quota"], options: "loop" },
  { make: ["mkfs.ext4", "-q", "-O", "quota,project", "-I", "256"], options: "loop,prjquota" },
  { make: ["mkfs.xfs", "-q"], options: "loop,prjquota" },
];
const supported = new Set<unknown>();
for (const each of noRoot ? [] : fileSystems) {
  if (await newFileSystem(each.make, each.options)) supported.add(each);
  await unmountTree(directories.pop()!);
}
const skipReasonOf = (fileSystem: (typeof fileSystems)[number]) =>
  !supported.has(fileSystem) && `this machine cannot mount a file system of ${fileSystem.make[0]} with quotas`;

/** As a container, which has no CAP_SYS_RESOURCE. */
const fits = async (volume: string, mebibytes: number): Promise<boolean> => {
  const write = ["dd", "if=/dev/zero", `of=${volume}/file`, "bs=1M", `count=${mebibytes}`, "conv=fsync"];
  const { code, stderr } = await run(["setpriv", "--bounding-set=-sys_resource", ...write]);
  if (code !== 0) expect(stderr).toMatch(/quota exceeded|No space left/);
  return code === 0;
};

describe.skipIf(cannotRun(noRoot))("local volumes", () => {
  for (const fileSystem of fileSystems) {
    const { make, options } = fileSystem;
    test.skipIf(cannotRun(noRoot, skipReasonOf(fileSystem)))(
      `enforce their size, expand, and are restored from snapshots with ${make[0]}`,
      async () => {
        const root = (await newFileSystem(make, options))!;
        const one = join(root, "volumes/one");
        const other = join(root, "volumes/other");
        const snapshot = join(root, "snapshots/s");
        const restored = join(root, "volumes/restored");
        for (const path of [one, other])
          expect(await here.prepareLocal(path, sized(8 * mebibyte))).toEqual({ isNew: true });
        fs.writeFileSync(join(one, "text"), "before");
        await here.copyLocal(idleCopy({ from: one, to: snapshot, sizeBytes: 0 }), watch);
        fs.writeFileSync(join(one, "text"), "after");
        expect([await fits(one, 12), await fits(other, 4)]).toEqual([false, true]);
        expect(await here.prepareLocal(one, sized(32 * mebibyte))).toEqual({ isNew: false });
        expect(await fits(one, 12)).toBe(true);

        await here.copyLocal(idleCopy({ from: snapshot, to: restored, sizeBytes: 8 * mebibyte }), watch);
        expect([fs.readFileSync(join(restored, "text"), "utf8"), await fits(restored, 12)]).toEqual(["before", false]);
        for (const path of [one, other, snapshot, restored]) await here.removeLocal(path);
        expect([fs.readdirSync(join(root, "volumes")), fs.readdirSync(join(root, "snapshots"))]).toEqual([[], []]);
      },
    );
  }

  const [btrfs] = fileSystems;
  test.skipIf(cannotRun(noRoot, skipReasonOf(btrfs!))).each(["subvolume", "mount"])(
    "are copied with the files in a nested %s on btrfs",
    async (nested) => {
      const root = (await newFileSystem(btrfs!.make, btrfs!.options))!;
      const from = join(root, "volumes/one");
      const to = join(root, "snapshots/s");
      await here.prepareLocal(from, sized(0));
      fs.mkdirSync(join(from, nested === "mount" ? "lib/db" : "lib"), { recursive: true });
      if (nested === "mount") mount({ source: "tmpfs", target: join(from, "lib/db"), type: "tmpfs" });
      else await mustRun(["btrfs", "subvolume", "create", join(from, "lib/db")]);
      fs.writeFileSync(join(from, "lib/db/rows"), "precious");
      await here.copyLocal(idleCopy({ from, to, sizeBytes: 0, isResolved: true }), watch);
      expect(fs.readFileSync(join(to, "lib/db/rows"), "utf8")).toBe("precious");
    },
  );

  test.skipIf(cannotRun(noRoot, skipReasonOf(btrfs!))).each(["btrfs", "other"])(
    "are copied from a btrfs subvolume to a second disk of type %s",
    async (type) => {
      const from = (await newFileSystem(btrfs!.make, btrfs!.options))!;
      const root = type === "btrfs" ? (await newFileSystem(btrfs!.make, btrfs!.options))! : newDirectory();
      const to = join(root, "snapshots/s");
      fs.writeFileSync(join(from, "rows"), "precious");
      await here.copyLocal(idleCopy({ from, to, sizeBytes: 0, isResolved: true }), watch);
      expect(fs.readFileSync(join(to, "rows"), "utf8")).toBe("precious");
    },
  );

  test
    .skipIf(cannotRun(noRoot, skipReasonOf(btrfs!)))
    .each([
      "btrfs subvolume snapshot data copy",
      "mkdir copy; tar -C data --one-file-system --xattrs -c . | tar -C copy --xattrs -x",
    ])("are missing from a copy of the host that omits subvolumes, and can be restored there: %s", async (command) => {
    const root = (await newFileSystem(btrfs!.make, btrfs!.options))!;
    await mustRun(["btrfs", "subvolume", "create", join(root, "data")]);
    await here.prepareLocal(join(root, "data/volumes/one"), sized(0));
    fs.writeFileSync(join(root, "data/volumes/one/rows"), "precious");
    await mustRun(["sh", "-ec", `cd ${root}; ${command}`]);

    const path = join(root, "copy/volumes/one");
    expect(await here.prepareLocal(path, { sizeBytes: 0, mayCreate: false })).toBeUndefined();
    const fill = { path, inner: "volume", capacityBytes: 0, sizeBytes: 0 };
    fs.writeFileSync(`${await here.beginFill(fill)}/volume/rows`, "restored");
    await here.endFill(fill);
    expect(fs.readFileSync(join(path, "rows"), "utf8")).toBe("restored");
  });

  test("report why their size limit is not enforced", async () => {
    const root = newDirectory();
    mount({ source: "tmpfs", target: root, type: "tmpfs" });
    expect(await apart.prepareLocal(join(root, "one"), sized(mebibyte))).toEqual({
      isNew: true,
      unlimited: expect.stringContaining("prjquota"),
    });
  });

  test("are copied with ownership, links, sparse regions and unusual names, without following symlinks", async () => {
    const root = newDirectory();
    const from = join(root, "from");
    const to = join(root, "to");
    fs.mkdirSync(join(from, "sub"), { recursive: true });
    fs.writeFileSync(join(from, "sub/program"), "text");
    fs.chownSync(join(from, "sub/program"), 7, 8);
    fs.chmodSync(join(from, "sub/program"), 0o4750);
    fs.utimesSync(join(from, "sub"), 1000, 2000);
    setExtendedAttribute(join(from, "sub/program"), "trusted.note", Uint8Array.of(1, 2));
    fs.linkSync(join(from, "sub/program"), join(from, "second"));
    fs.symlinkSync("/etc", join(from, "out"));
    makeDeviceNode(join(from, "pipe"), S_IFIFO | 0o600);
    const odd = (parent: string) => Buffer.concat([Buffer.from(`${parent}/`), Buffer.of(0xff, 0xfe)]);
    const sparse = fs.openSync(odd(from), "w");
    fs.writeSync(sparse, "end", 2 ** 33);
    fs.closeSync(sparse);

    await apart.copyLocal(idleCopy({ from, to, sizeBytes: 0 }), watch);
    const stat = (name: string) => fs.lstatSync(join(to, name));
    expect(stat("second")).toMatchObject({ uid: 7, gid: 8, mode: 0o104750, nlink: 2, size: 4 });
    expect(getExtendedAttribute(join(to, "second"), "trusted.note")).toEqual(Uint8Array.of(1, 2));
    expect([stat("sub").mtimeMs, fs.readlinkSync(join(to, "out")), stat("pipe").isFIFO()]).toEqual([
      2_000_000,
      "/etc",
      true,
    ]);
    expect(fs.statSync(odd(to)).size).toBe(2 ** 33 + 3);
    expect(fs.statSync(odd(to)).blocks).toBeWithin(1, 1000);
  });

  test("are neither copied nor restored if that would reduce free disk space below its eviction threshold", async () => {
    const disk = newDirectory();
    mount({ source: "tmpfs", target: disk, type: "tmpfs", data: "size=200m" });
    const guarded = createStorageHost(undefined, () => [{ directory: disk, bytes: 100 * mebibyte, inodes: 0 }]);
    const from = join(disk, "volume");
    const to = join(disk, "copy");
    fs.mkdirSync(from);
    // A tenth of the disk would stay free after the copy.
    fs.writeFileSync(join(from, "data"), Buffer.alloc(80 * mebibyte, 1));
    await expect(guarded.copyLocal(idleCopy({ from, to, sizeBytes: 0 }), watch)).rejects.toThrow("no pod is evicted");
    const fill = { path: to, inner: "volume", capacityBytes: 0, sizeBytes: 80 * mebibyte };
    await expect(guarded.beginFill(fill)).rejects.toThrow("no pod is evicted");
    expect(fs.readdirSync(disk)).toEqual(["volume"]);
  });

  test("are not restored from a snapshot that is missing", async () => {
    const root = newDirectory();
    const copy = idleCopy({ from: join(root, "snapshots/lost"), to: join(root, "volumes/new"), sizeBytes: 0 });
    await expect(apart.copyLocal(copy, watch)).rejects.toThrow("are missing");
    expect(fs.readdirSync(root)).toEqual([]);
  });
});

/** Returns undefined if the host has no free loop device or lacks a command. */
async function newDisk() {
  const directory = newDirectory();
  const image = join(directory, "image");
  const target = join(directory, "target");
  fs.mkdirSync(target);
  fs.writeFileSync(image, "");
  fs.truncateSync(image, 16 * mebibyte);
  const device = (await mustRun(["losetup", "--find", "--show", image])).trim();
  return {
    device,
    directory,
    target,
    mount: (more: Partial<Disk> = {}) =>
      here.mountDisk({ device, fsType: undefined, options: [], mayFormat: true, ...more }, target, signal),
    [Symbol.asyncDispose]: async () => {
      await run(["losetup", "--detach", device]);
    },
  };
}

const canMakeDisks =
  fs.existsSync("/dev/loop-control") && ["losetup", "blkid", "mkfs.ext4", "mkswap"].every((each) => Bun.which(each));

describe.skipIf(cannotRun(noRoot, !canMakeDisks && "this machine cannot make a loop device"))("disks", () => {
  test("are formatted once, and mounted with their options", async () => {
    await using disk = await newDisk();
    const { device, directory, target } = disk;
    const kinds = await Promise.all([device, directory, join(directory, "missing")].map(here.isBlockDevice));
    expect(kinds).toEqual([true, false, false]);
    await expect(disk.mount({ mayFormat: false })).rejects.toThrow("has no file system");
    await expect(disk.mount({ fsType: "../x" })).rejects.toThrow("is not a valid file system name");
    await expect(disk.mount({ fsType: "none" })).rejects.toThrow("needs the command mkfs.none");
    await disk.mount();
    fs.writeFileSync(join(target, "precious"), "kept");
    await unmountTree(target);
    await expect(disk.mount({ fsType: "xfs" })).rejects.toThrow("the device holds ext4");
    await disk.mount({ options: ["noexec,nodelalloc"] });
    expect(fs.readFileSync(join(target, "precious"), "utf8")).toBe("kept");
    const line = fs
      .readFileSync("/proc/self/mounts", "utf8")
      .split("\n")
      .find((each) => each.includes(target));
    expect(line).toMatch(/ext4 rw,noexec,.*nodelalloc/);
  });

  test("that hold something other than a file system are not formatted", async () => {
    await using disk = await newDisk();
    const partitions = Buffer.alloc(512);
    // One entry of the type Linux, from sector 2048 on, and the signature of a master boot record.
    partitions.writeUInt8(0x83, 450);
    partitions.writeUInt32LE(2048, 454);
    partitions.writeUInt32LE(2048, 458);
    partitions.writeUInt16BE(0x55aa, 510);
    fs.writeFileSync(disk.device, partitions);
    await expect(disk.mount()).rejects.toThrow("holds a partition table");
    fs.writeFileSync(disk.device, Buffer.alloc(512));
    await run(["mkswap", disk.device]);
    await expect(disk.mount()).rejects.toThrow("holds swap");
  });
});

describe.skipIf(cannotRun(noRoot))("mount points", () => {
  test("are removed without deleting the volume's files, even through a symlink", async () => {
    const root = newDirectory();
    for (const name of ["data", "real/pod/volume/inner"]) fs.mkdirSync(join(root, name), { recursive: true });
    fs.writeFileSync(join(root, "data/precious"), "");
    fs.symlinkSync("real", join(root, "link"));
    mount({ source: join(root, "data"), target: join(root, "real/pod/volume/inner"), flags: MS.BIND });
    await apart.removeMountPoint(join(root, "link/pod/volume"), join(root, "link"));
    expect([fs.readdirSync(join(root, "real")), fs.readdirSync(join(root, "data"))]).toEqual([[], ["precious"]]);
  });

  test.skipIf(cannotRun(!fs.existsSync("/dev/fuse") && "this machine has no /dev/fuse"))(
    "with an unresponsive server block nothing, and can be removed",
    async () => {
      const root = newDirectory();
      const path = join(root, "silent");
      fs.mkdirSync(path);
      // No process serves this FUSE file system, so every access blocks.
      const device = fs.openSync("/dev/fuse", "r+");
      try {
        mount({
          source: "silent",
          target: path,
          type: "fuse",
          data: `fd=${device},rootmode=40000,user_id=0,group_id=0`,
        });
        const usage = apart.findBrokenMounts([path]).catch(() => "failed");
        await apart.makeMountPoint(path);
        await apart.mountNfs({ server: "192.0.2.9", path: "/", options: [] }, path, signal);
        expect(Bun.peek.status(usage)).toBe("pending");
        await apart.removeMountPoint(path, root);
        expect([await mountPointsBelow(root), fs.readdirSync(root)]).toEqual([[], []]);
      } finally {
        fs.closeSync(device);
      }
    },
  );
});
