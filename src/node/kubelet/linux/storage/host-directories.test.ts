import { describe, expect, test } from "bun:test";
import * as fs from "node:fs";
import { join } from "node:path";
import { mount, unmountTree } from "#lib/linux/io.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import type { HostPathRestoreRequest } from "../../storage/storage-host.ts";
import { beginHostPathRestore, discardHostPathRestore, commitHostPathRestore } from "./host-directories.ts";
import { copyLocalVolumes } from "./local-disk.ts";
import { tracePath } from "./symlinks.ts";
import { syncFileContent } from "./tree/content.ts";
import { prepareHostPath, resolveBeneath, setVolumeOwnership } from "./volume-files.ts";

const writeRows = (directory: string) => fs.writeFileSync(join(directory, "rows"), "saved");
const rowsIn = (directory: string) => fs.readFileSync(join(directory, "rows"), "utf8");

/** `unpack` stands in for restic. */
async function restore(path: string, more: Partial<HostPathRestoreRequest> = {}, unpack = writeRows) {
  const fill = { path, inner: "volume", isFile: false, sizeBytes: 1, mountPoints: [], reserved: [], ...more };
  const start = await beginHostPathRestore(fill, []);
  if (start.state !== "staged") return start.state;
  try {
    unpack(join(start.stage, "volume"));
    return commitHostPathRestore(fill, start.stage);
  } finally {
    discardHostPathRestore(start.stage);
  }
}

describe.skipIf(cannotRun(noRoot))("restoring a host path", () => {
  test("creates a missing directory, and moves existing files aside only on request", async () => {
    const project = join(testDirectory(), "project");
    const path = join(project, "pgdata");
    expect([await restore(path), rowsIn(path)]).toEqual(["restored", "saved"]);
    fs.writeFileSync(join(path, "rows"), "newer");
    expect([await restore(path), rowsIn(path)]).toEqual(["kept", "newer"]);
    expect(await restore(path, { asideSuffix: ".old" })).toBe("replaced");
    expect([rowsIn(path), rowsIn(`${path}.old`), fs.readdirSync(project).length]).toEqual(["saved", "newer", 2]);
  });

  test("at another path, keeps the owner and mode of an existing directory, and opens no new one to all users", async () => {
    const unpack = (directory: string) => fs.chmodSync(directory, 0o777);
    const existing = testDirectory();
    fs.chownSync(existing, 7, 8);
    fs.chmodSync(existing, 0o700);
    const created = join(testDirectory(), "out");
    const original = join(testDirectory(), "data");
    for (const path of [existing, created, original]) await restore(path, { isElsewhere: path !== original }, unpack);
    expect([existing, created, original].map((path) => fs.statSync(path))).toMatchObject([
      { uid: 7, gid: 8, mode: 0o40_700 },
      { mode: 0o40_755 },
      { mode: 0o40_777 },
    ]);
  });

  test("restores into an empty disk mounted at the path", async () => {
    const path = testDirectory();
    mount({ source: "tmpfs", target: path, type: "tmpfs" });
    try {
      fs.mkdirSync(join(path, "lost+found"));
      expect([await restore(path), fs.readdirSync(path).sort()]).toEqual(["restored", ["lost+found", "rows"]]);
      await expect(restore(path, { asideSuffix: ".old" })).rejects.toThrow("is a mount point");
    } finally {
      await unmountTree(path);
    }
  });

  test("accepts a mounted symlink that stays in the directory", async () => {
    const unpack = (directory: string) => fs.symlinkSync("v1", join(directory, "current"));
    expect(await restore(join(testDirectory(), "a"), { mountPoints: ["current"] }, unpack)).toBe("restored");
  });

  test("moves no other directory into place if a container replaces the staging directory", async () => {
    const outside = testDirectory();
    fs.mkdirSync(join(outside, "volume"));
    const swap = (directory: string) => {
      const stage = join(directory, "..");
      fs.renameSync(stage, `${stage}.moved`);
      fs.symlinkSync(outside, stage);
    };
    await expect(restore(join(testDirectory(), "a"), {}, swap)).rejects.toMatchObject({ code: "ELOOP" });
    expect(fs.readdirSync(outside)).toEqual(["volume"]);
  });

  test("accepts no symlink or privilege from a forged snapshot, and follows no symlink", async () => {
    const root = testDirectory();
    const outside = testDirectory();
    const linkAs = (name: string) => (directory: string) => fs.symlinkSync(outside, join(directory, name));
    expect(await restore(join(root, "a"), { isFile: true }, linkAs("file"))).toEqual({
      refusal: "holds no file",
    });
    expect(await restore(join(root, "a"), { mountPoints: ["db/x"] }, linkAs("db"))).toEqual({
      refusal: expect.stringContaining("symbolic link"),
    });
    expect(fs.readdirSync(root)).toEqual([]);

    await restore(join(root, "a"), {}, (directory) => {
      linkAs("link")(directory);
      fs.writeFileSync(join(directory, "shell"), "");
      fs.chmodSync(join(directory, "shell"), 0o6755);
    });
    expect(fs.statSync(join(root, "a/shell")).mode & 0o7777).toBe(0o755);
    await expect(restore(join(root, "a/link/cron.d"))).rejects.toThrow("is a symbolic link");
    for (const path of ["/etc/systemd/system/kubun-test.d", `${outside}/../x`, join(outside, "volumes")])
      await expect(restore(path, { reserved: [outside] })).rejects.toThrow("cannot be restored");
    expect(fs.readdirSync(outside)).toEqual([]);
  });
});

test.skipIf(cannotRun(noRoot))("a file is copied from another file system", async () => {
  const disk = testDirectory();
  mount({ source: "tmpfs", target: disk, type: "tmpfs" });
  try {
    const content = Buffer.concat([Buffer.alloc(300_000, "rows"), Buffer.alloc(300_000)]);
    fs.writeFileSync(join(disk, "rows"), content);
    const copy = join(testDirectory(), "rows");
    const source = fs.openSync(join(disk, "rows"), "r");
    const target = fs.openSync(copy, "w+");
    syncFileContent({ source, target, size: content.length }, () => undefined);
    for (const fd of [source, target]) fs.closeSync(fd);
    expect(fs.readFileSync(copy).equals(content)).toBe(true);
  } finally {
    await unmountTree(disk);
  }
});

describe.skipIf(cannotRun(noRoot))("a resolved host path", () => {
  const copy = (from: string, isFile: boolean) =>
    copyLocalVolumes(
      {
        directories: [
          { from, to: join(testDirectory(), "copy"), sizeBytes: 0, mayBeMissing: false, isResolved: true, isFile },
        ],
        writers: { podUids: [], freezeMsMax: 1 },
      },
      [],
      () => {},
    );
  test.each<[string, (path: string) => Promise<unknown>]>([
    ["a new directory", (path) => prepareHostPath(`${path}/a/b`, "DirectoryOrCreate", true)],
    ["a new file", (path) => prepareHostPath(`${path}/a`, "FileOrCreate", true)],
    ["a subPath", (path) => resolveBeneath(path, "rows", true)],
    ["fsGroup", (path) => setVolumeOwnership(path, 4000, undefined, true)],
    ["a backup", (path) => copy(path, false)],
    ["a file backup", (path) => copy(`${path}/rows`, true)],
  ])("follows no symlink that appears after the check: %s", async (_, use) => {
    const real = testDirectory();
    const link = join(testDirectory(), "link");
    writeRows(real);
    fs.symlinkSync(real, link);
    await expect(use(link)).rejects.toThrow(/ELOOP|symbolic links|leads out/);
    expect([fs.readdirSync(real), fs.statSync(real).gid]).toEqual([["rows"], 0]);
    await use(real);
  });

  test("flags a symlink whose target has a different owner", () => {
    const target = testDirectory();
    const path = join(testDirectory(), "link");
    fs.symlinkSync(target, path);
    fs.lchownSync(path, 1000, 1000);
    expect(tracePath(path).symlinks).toEqual([{ path, target, changesOwner: true }]);
    fs.chownSync(target, 1000, 1000);
    expect(tracePath(path).symlinks).toEqual([{ path, target, changesOwner: false }]);
  });
});
