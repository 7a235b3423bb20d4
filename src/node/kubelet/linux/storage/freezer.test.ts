/** Tests copies of volumes while a process in a pod's cgroup keeps writing to them. */
import { describe, expect, onTestFinished, test } from "bun:test";
import * as fs from "node:fs";
import { join, resolve } from "node:path";
import { mount, unmountTree } from "#lib/linux/io.ts";
import { eventually } from "#test/support/eventually.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { InconsistentCopyError, type VolumeWriters } from "../../storage/storage-host.ts";
import { createStorageHost } from "./storage-host.ts";

const storage = createStorageHost([process.execPath, resolve(import.meta.dir, "../../../../../cmd/agent/main.ts")]);
const isVersion2 = fs.existsSync("/sys/fs/cgroup/cgroup.controllers");

/** Starts the writer, in a pod's cgroup unless `isInPod` is false. */
async function startWriter(method: "write" | "mmap", { isInPod = true, isOnTmpfs = false } = {}) {
  const directory = testDirectory();
  if (isOnTmpfs) mount({ source: "tmpfs", target: directory, type: "tmpfs" });
  const from = join(directory, "volume");
  fs.mkdirSync(from);
  const uid = crypto.randomUUID();
  const group = `/sys/fs/cgroup${isVersion2 ? "" : "/freezer"}/kubun-test-pod${uid}`;
  fs.mkdirSync(group);
  const writer = Bun.spawn([process.execPath, join(import.meta.dir, "freezer.fixture.ts"), from, method]);
  const stateFile = join(group, isVersion2 ? "cgroup.freeze" : "freezer.state");
  onTestFinished(async () => {
    fs.writeFileSync(stateFile, isVersion2 ? "0" : "THAWED");
    writer.kill("SIGKILL");
    await writer.exited;
    await eventually("the group is removed", async () => {
      fs.rmdirSync(group);
      return true;
    });
    await unmountTree(directory);
  });
  if (isInPod) fs.writeFileSync(join(group, "cgroup.procs"), String(writer.pid));
  await writer.stdout.getReader().read();
  let copies = 0;
  const copy = async (
    more: Partial<VolumeWriters> = {},
    watch: Partial<Parameters<typeof storage.copyLocal>[1]> = {},
  ) => {
    const to = join(directory, `copy-${copies++}`);
    const writers = { podUids: [uid], freezeMsMax: 60_000, ...more };
    const { signal } = new AbortController();
    await storage.copyLocal(
      { directories: [{ from, to, sizeBytes: 0, mayBeMissing: false }], writers },
      { signal, onFreeze() {}, ...watch },
    );
    return to;
  };
  const isFrozen = () => !["0", "THAWED"].includes(fs.readFileSync(stateFile, "utf8").trim());
  return { directory, from, uid, stateFile, copy, isFrozen };
}

const counterOf = (directory: string, name: string) => fs.readFileSync(join(directory, name)).readInt32LE();

describe.skipIf(cannotRun(noRoot))("a copy of a volume that is being written", () => {
  test.each([
    ["write", false],
    ["mmap", false],
    ["mmap", true],
  ] as const)("is a point-in-time copy (%s, on tmpfs: %p)", async (method, isOnTmpfs) => {
    const { from, copy, isFrozen } = await startWriter(method, { isOnTmpfs });
    const freezes: boolean[] = [];
    let atFreeze = 0;
    const before = counterOf(from, "second");
    const onFreeze = (is: boolean) => void freezes.push(is);
    for (let round = 0; round < 2; round++) {
      const to = await copy({}, { onFreeze });
      expect(counterOf(to, "first") - counterOf(to, "second")).toBeWithin(0, 2);
      expect(counterOf(to, "second")).toBeGreaterThan(Math.max(before, atFreeze));
      atFreeze = counterOf(to, "second");
    }
    expect({ freezes, isFrozen: isFrozen() }).toEqual({ freezes: [true, false, true, false], isFrozen: false });
  });

  test("includes mmap writes to a page that was already dirty", async () => {
    const { from, copy } = await startWriter("write");
    const path = join(from, "mapped");
    fs.writeFileSync(path, new Uint8Array(4096));
    const mapped = Bun.mmap(path);
    mapped[0] = 1;
    const { ctimeMs } = fs.statSync(path);
    await eventually("the file counts as settled", async () => Date.now() - ctimeMs > 1_500);
    await copy();
    // The copy has made the page clean, so this write leaves a trace for the next pass.
    mapped[0] = 2;
    expect(fs.statSync(path).ctimeMs).toBeGreaterThan(ctimeMs);
  });

  test("fails if the writer is in no pod, and leaves nothing behind", async () => {
    const { directory, copy } = await startWriter("write", { isInPod: false });
    const failure = await copy().catch((error: unknown) => error);
    expect(failure).toBeInstanceOf(InconsistentCopyError);
    expect((failure as Error).message).toContain("cannot be frozen");
    expect(fs.readdirSync(directory)).toEqual(["volume"]);
  });

  test("fails if the freeze times out, and thaws the pod", async () => {
    const { directory, copy, isFrozen } = await startWriter("write");
    await expect(copy({ freezeMsMax: 0 })).rejects.toThrow("local.kubun.dev/freeze-timeout");
    expect({ isFrozen: isFrozen(), left: fs.readdirSync(directory) }).toEqual({ isFrozen: false, left: ["volume"] });
  });

  test("leaves no pod frozen when its process is killed", async () => {
    const { directory, uid, isFrozen } = await startWriter("write");
    const script = `await (await import("./freezer.ts")).freezePods(["${uid}"], 600_000, () => {}); console.log(); await Bun.sleep(600_000)`;
    const freezing = Bun.spawn([process.execPath, "-e", script], { cwd: import.meta.dir });
    await freezing.stdout.getReader().read();
    expect(isFrozen()).toBe(true);
    freezing.kill("SIGKILL");
    await eventually(`the pod of ${directory} is thawed`, async () => !isFrozen());
  });

  test("leaves no pod frozen for longer than its limit when its process hangs", async () => {
    const { uid, isFrozen } = await startWriter("write");
    const script = `await (await import("./freezer.ts")).freezePods(["${uid}"], 5_000, () => {}); console.log(); await Bun.sleep(600_000)`;
    const freezing = Bun.spawn([process.execPath, "-e", script], { cwd: import.meta.dir });
    onTestFinished(() => freezing.kill("SIGKILL"));
    await freezing.stdout.getReader().read();
    await eventually("the pod is thawed", async () => !isFrozen());
    expect(freezing.exitCode).toBeNull();
  });

  test("is thawed by the next kubelet if the watchdog process was killed too", async () => {
    const { uid, stateFile, isFrozen } = await startWriter("write");
    fs.writeFileSync(stateFile, isVersion2 ? "1" : "FROZEN");
    await storage.removeLeftovers([], [uid]);
    expect(isFrozen()).toBe(false);
  });
});
