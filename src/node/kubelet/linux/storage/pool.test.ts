/** The pool against the kernel's btrfs, in an image on a small ext4 disk. */
import { beforeAll, afterEach, beforeEach, describe, expect, test } from "bun:test";
import { existsSync, statfsSync, statSync } from "node:fs";
import { join } from "node:path";
import { commandDirectory } from "#scripts/tools.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { unmountTree } from "#lib/linux/io.ts";
import { mustRun } from "#scripts/run.ts";
import { cannotRun, noBtrfs, noRoot } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { eventually } from "#test/support/eventually.ts";
import { VolumePool } from "../../storage/volume-pool.ts";
import { createLinuxHost } from "../linux-host.ts";
import { resizePool } from "./pool.ts";

const gibibyte = 2 ** 30;
const timeoutMs = 120_000;

describe.skipIf(cannotRun(noRoot, noBtrfs))("a pool", () => {
  const scratch = testDirectory();
  const directory = `${scratch}/disk`;
  const volume = "pool/volumes/replicated.db";
  const sh = (script: string) => mustRun(["sh", "-ec", script], { cwd: directory });
  const diskUsedBytes = () => (({ blocks, bfree, bsize }) => (blocks - bfree) * bsize)(statfsSync(directory));
  let world: ReturnType<typeof createFakeWorld>;
  let pool: VolumePool;
  const until = (what: string, condition: () => boolean) =>
    eventually(what, () => world.advance(5_000).then(condition), timeoutMs / 2, 50);

  // Imitates a Raspberry Pi 5, where mkfs.btrfs chooses sectors that other machines cannot use.
  beforeAll(async () => {
    const unpacked = join(commandDirectory, "mkfs.btrfs");
    const script = `cp "$0" real; printf '#!/bin/sh\\nexec %s --sectorsize 16384 "$@"' "$1" > mkfs; chmod +x mkfs; mount --bind mkfs "$0"`;
    const cwd = testDirectory();
    const real = existsSync(unpacked) ? unpacked : join(cwd, "real");
    await mustRun(["sh", "-ec", script, Bun.which("mkfs.btrfs")!, real], { cwd });
  });

  beforeEach(async () => {
    const script = "rm -f image; truncate -s 12G image; mkfs.ext4 -q image; mkdir -p disk; mount -o loop image disk";
    await mustRun(["sh", "-ec", script], { cwd: scratch });
    world = createFakeWorld();
    const host = createLinuxHost({ directory });
    pool = new VolumePool({ world, host, directory, usersOf: () => [] });
    await pool.open();
    await sh(`btrfs subvolume create ${volume}
      echo '{"claim":"shop/db","capacityBytes":${8 * gibibyte}}' > pool/volumes/.replicated.db.label`);
  }, timeoutMs);

  afterEach(() => {
    pool.stop();
    return unmountTree(scratch);
  });

  test(
    "lets a claim allocate its size at once, and returns the space when it is freed",
    async () => {
      const emptyBytes = diskUsedBytes();
      await pool.fit();
      expect(diskUsedBytes() - emptyBytes).toBeLessThan(2 ** 20);
      await sh(
        `fallocate -l 7G ${volume}/large; head -c 20M /dev/urandom > ${volume}/rows; sync -f ${volume}; cp ${volume}/rows .`,
      );
      await until("the disk has allocated the space", () => diskUsedBytes() > 8 * gibibyte);
      await sh(`rm ${volume}/large`);
      await until("the disk has the space again", () => diskUsedBytes() < emptyBytes + 2 ** 26);
      await pool.scrub();
      await sh(`cmp rows ${volume}/rows; fallocate -l 7G ${volume}/large`);
      expect(pool.problems).toEqual([]);
    },
    timeoutMs,
  );

  test("grows without shrinking first, although a pod has written since the growth was planned", async () => {
    await pool.fit();
    pool.stop();
    await sh(`fallocate -l 3G ${volume}/large; fallocate -l 4G pool.img`);
    await resizePool(pool.paths, { sizeBytes: 11 * gibibyte, backedBytes: 2 * gibibyte });
    expect(statSync(pool.paths.image).size).toBe(11 * gibibyte);
    expect(diskUsedBytes()).toBeGreaterThanOrEqual(4 * gibibyte);
  });

  test("leaves an image alone that was put in its place while it is mounted", async () => {
    await sh("truncate -s 3G earlier.img; mv earlier.img pool.img");
    const size = { sizeBytes: 4 * gibibyte, backedBytes: 2 * gibibyte };
    await expect(resizePool(pool.paths, size)).rejects.toThrow("reboot");
    expect(statSync(pool.paths.image)).toMatchObject({ size: 3 * gibibyte, blocks: 0 });
  });

  test("counts the writes that btrfs has not committed", async () => {
    const spareBytes = pool.measureSpareBytes();
    await sh(
      `dd if=/dev/zero of=${volume}/direct bs=1M count=64 oflag=direct; head -c 64M /dev/zero > ${volume}/cached`,
    );
    expect(spareBytes - pool.measureSpareBytes()).toBeGreaterThanOrEqual(128 * 2 ** 20);
  });

  test(
    "names the files with a flipped bit, and follows them into later snapshots",
    async () => {
      const copies = "pool/received/shop.m1/replicated.db";
      await sh(`mkdir -p ${volume}/ä ${copies}; cd ${volume}; mkfifo fifo; ln -s / root; truncate -s 100T sparse
      for name in ä/rows intact; do (head -c 5M /dev/zero; echo "the file $name"; head -c 1M /dev/zero) > $name; done
      cd ${directory}; btrfs subvolume snapshot -r ${volume} ${copies}/01; sync -f pool`);
      await pool.scrub();
      expect(pool.damaged).toEqual([]);

      await sh(`at=$(head -c 300M pool.img | tr '\\0' '\\n' | LC_ALL=C grep -abo -m 1 "the file ä" | cut -d: -f1)
      printf T | dd of=pool.img bs=1 seek=$at conv=notrunc,fsync`);
      await pool.scrub();
      expect(pool.damaged).toEqual([`${directory}/${copies}/01`, `${directory}/${volume}`]);
      expect(pool.damageOf(`${directory}/${volume}`)).toBe('"ä/rows"');

      await sh(
        `btrfs subvolume snapshot -r ${copies}/01 ${copies}/02; btrfs subvolume delete ${copies}/01; echo new > ${volume}/ä/rows`,
      );
      expect(await pool.findDamaged()).toEqual([`${directory}/${copies}/02`]);
    },
    timeoutMs,
  );

  test(
    "that an I/O error has made read-only mounts itself again once the error has passed",
    async () => {
      await sh(
        `echo 1 > ${volume}/rows; sync -f pool; chattr +i pool.img; echo 2 > ${volume}/lost; sync -f pool || true`,
      );
      try {
        await until("the pool reports why it cannot recover", () => /read-only: EPERM/.test(pool.fault ?? ""));
      } finally {
        await sh("chattr -i pool.img");
      }
      await until("the pool is writable", () => pool.fault === undefined);
      await sh(`grep 1 ${volume}/rows; echo 3 > ${volume}/rows; sync -f pool`);
    },
    timeoutMs,
  );

  test(
    "stays readable while a process keeps it from being mounted again",
    async () => {
      const holder = Bun.spawn(["unshare", "--mount", "sh", "-c", "echo; exec cat"], { stdin: "pipe" });
      try {
        await holder.stdout.getReader().read();
        await sh(
          `echo 1 > ${volume}/rows; sync -f pool; chattr +i pool.img; touch pool/lost; sync -f pool || true; chattr -i pool.img`,
        );
        await until("the pool reports why it cannot recover", () => /mounted elsewhere/.test(pool.fault ?? ""));
        await pool.open();
        await sh(`grep 1 ${volume}/rows; test $(losetup --associated pool.img | wc -l) = 1`);
      } finally {
        holder.kill();
      }
      await until("the pool is writable", () => pool.fault === undefined);
    },
    timeoutMs,
  );
});
