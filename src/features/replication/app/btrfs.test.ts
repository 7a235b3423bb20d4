import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import * as fs from "node:fs";
import { join } from "node:path";
import { unmountTree } from "#lib/linux/io.ts";
import { mustRun } from "#scripts/run.ts";
import { sendCommand, sendStream } from "#test/support/btrfs-stream.ts";
import { cannotRun, noBtrfs, noRoot } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { createReplicationHost } from "./btrfs.ts";

const { signal } = new AbortController();

const host = createReplicationHost([process.execPath, fs.realpathSync("cmd/agent/main.ts")]);

/** Mounts a new file system at `directory/pool`. */
const mountPool = (directory: string) =>
  mustRun(["sh", "-ec", "truncate -s 200M image; mkfs.btrfs -q image; mkdir pool; mount -o loop image pool"], {
    cwd: directory,
  });

describe.skipIf(cannotRun(noRoot, noBtrfs))("a volume", () => {
  const directory = testDirectory();
  beforeAll(() => mountPool(directory));
  afterAll(() => unmountTree(directory));

  test("has changed if an import has replaced it, even with files from the same transaction", async () => {
    const pathOf = (name: string) => join(directory, "pool", name);
    const script = `
      btrfs subvolume create volume; btrfs subvolume create imported; sync -f .
      echo old > volume/rows; echo new > imported/rows; sync -f .
      btrfs subvolume snapshot -r volume snapshot`;
    await mustRun(["sh", "-ec", script], { cwd: pathOf(".") });
    expect(await host.hasChanged(pathOf("volume"), pathOf("snapshot"))).toBe(false);
    expect(await host.hasChanged(pathOf("imported"), pathOf("snapshot"))).toBe(true);
  });

  test("has changed if btrfs has replayed synced writes after a crash", async () => {
    const sh = (script: string) => mustRun(["sh", "-ec", script], { cwd: directory });
    const hasChanged = () => host.hasChanged(join(directory, "pool/db"), join(directory, "pool/copy"));
    await sh(`btrfs subvolume create pool/db; echo old > pool/db/rows; sync -f pool
      btrfs subvolume snapshot pool/db pool/copy; btrfs property set -t subvol pool/copy ro true
      umount pool; mount -o loop,noatime image pool; cat pool/db/rows; sync -f pool`);
    expect(await hasChanged()).toBe(false);
    await sh(`echo new >> pool/db/rows; sync pool/db/rows; cp image crashed
      umount pool; mount -o loop,noatime crashed pool; grep new pool/db/rows; sync -f pool`);
    expect(await hasChanged()).toBe(true);
  });

  test("cannot be flushed once an error has made its pool read-only", async () => {
    const own = join(directory, "failing");
    fs.mkdirSync(own);
    await mountPool(own);
    await host.flush(join(own, "pool"));
    await mustRun(["sh", "-c", "chattr +i image; touch pool/lost; sync -f pool; chattr -i image"], { cwd: own });
    await expect(host.flush(join(own, "pool"))).rejects.toThrow(/read-only/i);
  });
});

describe.skipIf(cannotRun(noRoot, noBtrfs))("the receiver of an unchecked stream", () => {
  const directory = testDirectory();
  const pool = join(directory, "pool");
  const own = join(pool, "received/a.m1/volume");
  const victim = join(pool, "victim");
  let count = 0;

  async function receive(...changes: Buffer[]): Promise<string> {
    const name = `generation${count++}`;
    await host.receive(own, new Blob([sendStream(name, ...changes)]).stream(), signal);
    return join(own, name);
  }

  beforeAll(async () => {
    await mountPool(directory);
    await host.ensureSubvolume(own);
    fs.writeFileSync(victim, "intact");
  });

  afterAll(() => unmountTree(directory));

  test("creates files, and symlinks to anywhere", async () => {
    const path = await receive(
      sendCommand("mkfile", { path: "file", ino: 257n }),
      sendCommand("write", { path: "file", offset: 0n, data: "rows" }),
      sendCommand("symlink", { path: "link", ino: 258n, pathLink: victim }),
    );
    expect([fs.readFileSync(join(path, "file"), "utf8"), fs.readlinkSync(join(path, "link"))]).toEqual([
      "rows",
      victim,
    ]);
  });

  const overwrite = (path: string) => sendCommand("write", { path, offset: 0n, data: "broken" });
  const link = (pathLink: string) => sendCommand("symlink", { path: "link", ino: 257n, pathLink });

  test.each([
    ["a path with ..", [overwrite("../../../../victim")]],
    ["a symlink to a file", [link(victim), overwrite("link")]],
    ["a symlink to a directory", [link(pool), overwrite("link/victim")]],
    ["a symlink to its own previous copy", [link(".."), sendCommand("mkfile", { path: "link/planted", ino: 258n })]],
    ["a hard link", [sendCommand("link", { path: "hard", pathLink: "../../../../victim" }), overwrite("hard")]],
  ])("cannot write through %s", async (_, changes) => {
    await expect(receive(...changes)).rejects.toThrow("btrfs exited");
    expect([fs.readFileSync(victim, "utf8"), fs.existsSync(join(own, "planted"))]).toEqual(["intact", false]);
  });
});
