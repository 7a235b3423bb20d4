/**
 * Tests local copies and node-to-node transfers on a real file system. Both sides of a transfer run in this process.
 */
import { describe, expect, test } from "bun:test";
import * as fs from "node:fs";
import { join } from "node:path";
import { mulberry32, streamFromChunks } from "#lib/base/index.ts";
import { getExtendedAttribute, setExtendedAttribute } from "#lib/linux/io.ts";
import { firstSeed } from "#test/support/seed.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { copyTrees } from "./copy-tree.ts";
import type { TreeEntry } from "./entry.ts";
import { receiveTree } from "./receive-tree.ts";
import { sendTree } from "./send-tree.ts";
import { SourceTree, statFingerprintOf } from "./source-tree.ts";
import { TargetTree } from "./target-tree.ts";
import {
  blockBytes,
  encodeTransferMessage,
  fileChunkBytesMax,
  transferRequestFormat,
  type TransferMessage,
} from "./transfer-format.ts";

function setUp() {
  const directory = testDirectory();
  const from = join(directory, "from");
  const to = join(directory, "to");
  for (const path of [from, to]) fs.mkdirSync(path);
  const open = () => new TargetTree({ root: to, records: join(directory, "records") });
  /** Makes one pass with fresh in-memory state, as a new process would. Returns the number of bytes sent. */
  const pass = async ({ isLast = false, answer = (request: Uint8Array) => sendTree(from, request) } = {}) => {
    let bytes = 0;
    using target = open();
    const ask = async (request: Uint8Array) => streamFromChunks(answer(request));
    const outcome = await receiveTree(target, {
      ask,
      isLive: !isLast,
      onData: (count) => {
        bytes += count;
      },
    });
    if (isLast) target.finish();
    return { ...outcome, bytes };
  };
  return { directory, from, to, open, pass };
}

/** Returns everything about a tree that a copy must keep. Hard links show as the first name of their file. */
function describeTree(root: string): readonly object[] {
  const firstNames = new Map<bigint, string>();
  const visit = (name: string): object[] => {
    const path = join(root, name);
    const info = fs.lstatSync(path, { bigint: true });
    const { mode, uid, mtimeNs } = info;
    const first = firstNames.getOrInsert(info.ino, name);
    if (info.isSymbolicLink()) return [{ name, first, mtimeNs, target: fs.readlinkSync(path) }];
    const note = getExtendedAttribute(path, "user.note")?.join();
    if (info.isFile()) return [{ name, first, mode, uid, mtimeNs, note, content: Bun.hash(fs.readFileSync(path)) }];
    return [
      { name, mode, uid, mtimeNs, note },
      ...fs
        .readdirSync(path)
        .toSorted()
        .flatMap((each) => visit(join(name, each))),
    ];
  };
  return visit(".");
}

/** Makes one random change, as an application might. Many attempts fail, which is fine. */
function changeAtRandom(root: string, random: () => number): void {
  const below = (count: number) => Math.floor(random() * count);
  const name = () => join(root, ...Array.from({ length: 1 + below(3) }, () => "abc"[below(3)]!));
  const write = (path: string) => {
    const fd = fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_CREAT | fs.constants.O_NOFOLLOW);
    fs.writeSync(fd, Buffer.alloc(below(2 * blockBytes), below(256)), 0, undefined, below(4 * blockBytes));
    fs.closeSync(fd);
  };
  const changes = [
    () => fs.mkdirSync(name(), { recursive: true }),
    () => write(name()),
    () => write(name()),
    () => fs.truncateSync(name(), below(5 * blockBytes)),
    () => fs.renameSync(name(), name()),
    () => fs.linkSync(name(), name()),
    () => fs.symlinkSync("nowhere/at/all", name()),
    () => fs.chmodSync(name(), 0o700 | below(0o100)),
    () => fs.utimesSync(name(), 1000, 1000),
    () => setExtendedAttribute(name(), "user.note", Uint8Array.of(below(256))),
    () => random() < 0.3 && fs.rmSync(name(), { recursive: true }),
  ];
  try {
    changes[below(changes.length)]!();
  } catch (error) {
    if (typeof (error as NodeJS.ErrnoException).code !== "string") throw error;
  }
}

/** Lets all entries count as settled, as they do when their last change is long ago. */
function* asSettled(chunks: Iterable<Uint8Array>): Generator<Uint8Array> {
  const now = Date.now;
  Date.now = () => now() + 3_600_000;
  try {
    const all = [...chunks];
    Date.now = now;
    yield* all;
  } finally {
    Date.now = now;
  }
}

/** Waits for the next file system timestamp tick, so that the next change gets a different stamp. */
function nextTick(directory: string): void {
  const touch = () => {
    fs.writeFileSync(join(directory, "tick"), "");
    return fs.statSync(join(directory, "tick"), { bigint: true }).ctimeNs;
  };
  for (const before = touch(); touch() === before;);
}

describe("a volume transfer", () => {
  test.each(Array.from({ length: 12 }, (_, index) => firstSeed + index))(
    "equals its source after random changes between and during the passes (seed %d)",
    async (seed) => {
      const { directory, from, to, pass } = setUp();
      const random = mulberry32(seed);
      const change = (count: number) => {
        nextTick(directory);
        for (let done = 0; done < count; done++) changeAtRandom(from, random);
      };
      const answer = (request: Uint8Array) => asSettled(sendTree(from, request));
      change(120);
      for (let round = 0; round < 4; round++) {
        await pass({
          answer: (request) => {
            change(10);
            return answer(request);
          },
        });
        change(25);
      }
      expect(await pass({ isLast: true, answer })).toMatchObject({ misses: 0 });
      expect(describeTree(from).length).toBeGreaterThan(1);
      expect(describeTree(to)).toEqual(describeTree(from));
    },
  );

  test("sends only changed blocks, and preserves sparse regions across chunks", async () => {
    const { directory, from, to, pass } = setUp();
    const fd = fs.openSync(join(from, "table"), "w");
    fs.writeSync(fd, Buffer.alloc(16 * blockBytes, 1));
    fs.writeSync(fd, "end", 3 * fileChunkBytesMax);
    const answer = (request: Uint8Array) => asSettled(sendTree(from, request));
    expect((await pass({ answer })).bytes).toBe(16 * blockBytes + 3);
    expect(await pass({ answer })).toEqual({ changes: 0, misses: 0, bytes: 0 });
    nextTick(directory);
    fs.writeSync(fd, "changed", 5 * blockBytes + 1);
    fs.closeSync(fd);
    expect(await pass({ answer, isLast: true })).toEqual({ changes: 1, misses: 0, bytes: blockBytes });
    const copy = fs.statSync(join(to, "table"));
    expect(copy.size).toBe(3 * fileChunkBytesMax + 3);
    expect(copy.blocks * 512).toBeLessThan(20 * blockBytes);
  });

  test("detects directories that were swapped, although their files have the same sizes and timestamps", async () => {
    const { directory, from, to, pass } = setUp();
    for (const name of ["blue", "green"]) {
      fs.mkdirSync(join(from, name));
      fs.writeFileSync(join(from, name, "release"), name.slice(0, 4));
      fs.utimesSync(join(from, name, "release"), 1, 1);
    }
    const answer = (request: Uint8Array) => asSettled(sendTree(from, request));
    await pass({ answer });
    nextTick(directory);
    for (const [a, b] of [
      ["blue", "spare"],
      ["green", "blue"],
      ["spare", "green"],
    ])
      fs.renameSync(join(from, a!), join(from, b!));
    await pass({ answer, isLast: true });
    expect(fs.readFileSync(join(to, "blue/release"), "utf8")).toBe("gree");
  });

  test("detects data that is corrupted in transit", async () => {
    const { from, pass } = setUp();
    fs.writeFileSync(join(from, "file"), "precious");
    const answer = function* (request: Uint8Array) {
      for (const chunk of sendTree(from, request))
        yield Buffer.from(Buffer.from(chunk).toString("latin1").replace("precious", "prEcious"), "latin1");
    };
    expect(await pass({ answer })).toMatchObject({ misses: 1 });
  });

  test("fails when the response is truncated, or the volume is missing", async () => {
    const { from, pass } = setUp();
    const cut = function* (request: Uint8Array) {
      for (const chunk of sendTree(from, request)) yield chunk.subarray(0, -1);
    };
    await expect(pass({ answer: cut })).rejects.toThrow("was closed");
    fs.rmdirSync(from);
    await expect(pass()).rejects.toThrow("the other node cannot read the volume");
  });
});

describe("a hostile node", () => {
  const entry = (path: string, mode: number): TreeEntry => ({
    path,
    mode,
    uid: process.getuid!(),
    gid: process.getgid!(),
    size: 0,
    device: 0,
    atimeNs: 0n,
    mtimeNs: 0n,
    sharedInode: undefined,
    stamp: `${mode}`,
    isSettled: true,
  });
  const directory = (path: string) => entry(path, 0o40755);
  const link = (path: string) => entry(path, 0o120777);
  const file = (path: string) => entry(path, 0o100644);
  const sending = (entries: readonly TreeEntry[], symlinkTarget: string) =>
    function* (packed: Uint8Array): Generator<Uint8Array> {
      const request = transferRequestFormat.unpack(packed);
      const details = { attributes: [], symlinkTarget: Buffer.from(symlinkTarget) };
      const messages: TransferMessage[] =
        request.type === "entries"
          ? [{ type: "entries", entries: [directory(""), ...entries] }]
          : request.parts.map(() => ({ type: "partEnd", details, digest: Bun.hash.xxHash3("", BigInt(request.seed)) }));
      yield* [...messages, { type: "end" } as const].map(encodeTransferMessage);
    };

  test.each(["../outside/planted", "/planted", "a/../../outside/planted", "\u012e\u012e/outside/planted"])(
    "cannot send the path %j",
    async (path) => {
      await expect(setUp().pass({ answer: sending([file(path)], "") })).rejects.toThrow(
        "is not a valid path in a volume",
      );
    },
  );

  test.each(["stamp", "sharedInode", "size", "atimeNs"])("cannot fill memory with the field %s", async (field) => {
    const large = { ...file("large"), [field]: "0".repeat(1024 * 1024) };
    await expect(setUp().pass({ answer: sending([large], "") })).rejects.toThrow("sent an invalid entry");
  });

  test("cannot fill the disk with entries that have no content", async () => {
    const { to, open } = setUp();
    using target = open();
    const answer = sending([directory("a"), directory("b"), directory("c")], "");
    const onData = () => {
      if (fs.readdirSync(to).length > 0) throw new Error("the disk is full");
    };
    const ask = async (request: Uint8Array) => streamFromChunks(answer(request));
    await expect(receiveTree(target, { ask, onData, isLive: true })).rejects.toThrow("the disk is full");
    expect(fs.readdirSync(to)).toEqual(["a"]);
  });

  test.skipIf(cannotRun(noRoot))("cannot create a host device node", async () => {
    const { directory: dir, pass } = setUp();
    const devices = [
      { ...entry("disk", 0o60666), device: 0x801 },
      { ...entry("null", 0o20666), device: 0x103 },
    ];
    await pass({ answer: sending(devices, "") });
    expect(devices.map(({ path }) => fs.lstatSync(join(dir, "to", path)).rdev)).toEqual([0, 0x103]);
  });

  test.each([
    ["in the same pass", [[link("way"), file("way/planted")]]],
    ["in a later pass", [[link("way")], [link("way"), file("way/planted")], [file("way/planted")]]],
    ["that replaces a directory", [[directory("way"), file("way/planted"), link("way"), file("way/second")]]],
  ])("cannot write through a link %s", async (_title, passes) => {
    const { directory: dir, pass } = setUp();
    const outside = join(dir, "outside");
    fs.mkdirSync(outside);
    const misses = [];
    for (const entries of passes) misses.push((await pass({ answer: sending(entries, outside) })).misses);
    expect(misses.at(-1)).toBeGreaterThan(0);
    expect(fs.readdirSync(outside)).toEqual([]);
  });

  test("cannot read through a symlink in the volume", () => {
    const { directory: dir, from } = setUp();
    fs.writeFileSync(join(dir, "secret"), "secret");
    fs.symlinkSync(dir, join(from, "way"));
    fs.symlinkSync(join(dir, "secret"), join(from, "direct"));
    using source = new SourceTree(from);
    for (const path of ["way/secret", "direct"]) expect(source.open(file(path), { isLive: false })).toBeUndefined();
  });
});

test("a same-node volume copy matches its source", async () => {
  const { from, to, open } = setUp();
  const random = mulberry32(firstSeed);
  for (let done = 0; done < 300; done++) changeAtRandom(from, random);
  using target = open();
  const freezes: boolean[] = [];
  const watch = { onFreeze: (isFrozen: boolean) => void freezes.push(isFrozen), onData() {} };
  await copyTrees([{ from, target }], { podUids: [], freezeMsMax: 1 }, watch);
  expect({ tree: describeTree(to), freezes }).toEqual({ tree: describeTree(from), freezes: [] });
});

test("a new size counts as a change for a file, but not for a directory, whose size CephFS updates late", () => {
  const stampAt = (size: bigint, isDirectory: boolean) =>
    statFingerprintOf({ dev: 1n, ino: 2n, ctimeNs: 3n, size, isDirectory: () => isDirectory });
  expect(stampAt(1n, true)).toBe(stampAt(2n, true));
  expect(stampAt(1n, false)).not.toBe(stampAt(2n, false));
});
