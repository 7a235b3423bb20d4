/** Checks real FUSE mounts. The test plays the FUSE daemon, see fuse(4). */
import { describe, expect, spyOn, test } from "bun:test";
import { closeSync, constants, existsSync, mkdirSync, openSync, readSync, symlinkSync, writeSync } from "node:fs";
import { join } from "node:path";
import { mount, unmountTree } from "#lib/linux/io.ts";
import { eventually } from "#test/support/eventually.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { createStorageHost } from "./storage-host.ts";

const host = createStorageHost();
const opcodes = { getattr: 3, statfs: 17, init: 26, statx: 52 } as const;
const replyHeaderBytes = 16;
const testMs = 180_000;

function mountFuse() {
  const root = testDirectory();
  const path = join(root, "volume");
  mkdirSync(path);
  const device = openSync("/dev/fuse", constants.O_RDWR | constants.O_NONBLOCK);
  const daemon = new DisposableStack();
  daemon.adopt(device, closeSync);
  mount({ source: "test", target: path, type: "fuse", data: `fd=${device},rootmode=40000,user_id=0,group_id=0` });
  const request = Buffer.alloc(2 ** 17);
  return {
    path,
    exit: () => daemon.dispose(),
    /** Reads requests until one has a wanted opcode, and returns a function that answers it. */
    async receive(...wanted: readonly number[]) {
      const isWanted = async () => readSync(device, request) > 0 && wanted.includes(request.readUInt32LE(4));
      await eventually(`FUSE request ${wanted.join()}`, isWanted);
      const id = request.readBigUInt64LE(8);
      return ({ errno = 0, body = Buffer.alloc(0) }) => {
        const reply = Buffer.concat([Buffer.alloc(replyHeaderBytes), body]);
        reply.writeUInt32LE(reply.length);
        reply.writeInt32LE(-errno, 4);
        reply.writeBigUInt64LE(id, 8);
        writeSync(device, reply);
      };
    },
    async [Symbol.asyncDispose]() {
      daemon.dispose();
      await unmountTree(root);
    },
  };
}

async function startFuse() {
  const fuse = mountFuse();
  const protocolVersion = Buffer.from(Uint32Array.of(7, 22, 0, 0, 0, 0).buffer);
  (await fuse.receive(opcodes.init))({ body: protocolVersion });
  return fuse;
}

describe.skipIf(cannotRun(noRoot, !existsSync("/dev/fuse") && "this machine has no /dev/fuse"))("a FUSE mount", () => {
  test(
    "is broken after its daemon has exited, and local paths are not checked",
    async () => {
      await using fuse = await startFuse();
      fuse.exit();
      expect(await host.findBrokenMounts(["/missing", fuse.path])).toEqual([
        { path: fuse.path, message: expect.stringContaining("ENOTCONN") },
      ]);
    },
    testMs,
  );

  test(
    "is broken if only statfs works, as after CephFS has evicted the client",
    async () => {
      await using fuse = await startFuse();
      const broken = host.findBrokenMounts([fuse.path]);
      (await fuse.receive(opcodes.statfs))({ body: Buffer.alloc(80) });
      (await fuse.receive(opcodes.getattr, opcodes.statx))({ errno: 2 });
      expect(await broken).toEqual([{ path: fuse.path, message: expect.stringContaining("ENOENT") }]);
    },
    testMs,
  );

  test(
    "that hangs blocks one process and no other path, however many paths lead to it",
    async () => {
      await using fuse = await startFuse();
      const apart = createStorageHost(["sh", "-c", `exec stat -f ${fuse.path}`]);
      const local = testDirectory();
      symlinkSync(fuse.path, join(local, "link"));
      using spawn = spyOn(Bun, "spawn");
      const paths = Array.from({ length: 40 }, (_, index) => join(local, "link", String(index)));
      const calls = Promise.allSettled(
        paths.flatMap((path) => [
          apart.prepareHostPath(path, ""),
          apart.listHostPath(path),
          apart.fileSystem(path),
          apart.resolveBelow(local, "link/sub"),
        ]),
      );
      expect(await apart.listHostPath(local)).toEqual(["link"]);
      for (const call of await calls) expect(call).toMatchObject({ reason: { mountPoint: fuse.path } });
      expect(spawn).toHaveBeenCalledTimes(1);
    },
    testMs,
  );

  test(
    "that hangs gets no second check while the first is still blocked",
    async () => {
      await using fuse = await startFuse();
      // On a busy machine, the agent might not reach the file system before the timeout.
      const apart = createStorageHost(["sh", "-c", `exec stat -f ${fuse.path}`]);
      const check = () => apart.findBrokenMounts([fuse.path]).catch((error: Error) => error.message);
      const first = check();
      await fuse.receive(opcodes.statfs);
      expect(await first).toContain("has not answered");

      using spawn = spyOn(Bun, "spawn");
      expect(await check()).toContain("has not answered");
      expect(spawn).not.toHaveBeenCalled();

      fuse.exit();
      await eventually("the checks resume", async () => String(await check()).includes("exited with"));
    },
    testMs,
  );
});
