/** Interrupts and refuses the conversion of the data directories in test/testdata/releases. */
import { describe, expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { join } from "node:path";
import { dataPaths } from "#app/index.ts";
import { convertDataDirectory } from "#app/conversion/data-directory.ts";
import { needsConversion } from "#app/conversion/state.ts";
import { LoopDisk } from "#lab/chaos/loop-disk.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { systemClock } from "#lib/base/io.ts";
import { releasedCommits } from "#scripts/released-commits.ts";
import { mustRun } from "#scripts/run.ts";
import { HistoryArchive } from "#store/history/archive/archive.ts";
import { createFileDisk, readMember } from "#store/member/index.ts";
import { agentPath, run, skipReason } from "../e2e/harness.ts";
import { isLongRun } from "../support/long-run.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { unpackFixture } from "./fixtures.ts";
import { hashFiles } from "./restore.ts";

const convert = (root: string) => convertDataDirectory(createFakeWorld(), dataPaths(root), () => {});
const forever = { ageMsMax: Number.MAX_SAFE_INTEGER, bytesMax: Number.MAX_SAFE_INTEGER };

const hashesExcept = (root: string, pattern: RegExp) =>
  Object.entries(hashFiles(root)).filter(([path]) => !pattern.test(path));

/** Omits what differs between two conversions: random checksum seeds, inode numbers and the holder of the lock. */
async function convertedContentsOf(root: string) {
  const { store, damage } = await readMember({ disk: createFileDisk(), directory: join(root, "member") });
  const { clusterId } = JSON.parse(fs.readFileSync(join(root, "node.json"), "utf8")).cluster;
  const history = new HistoryArchive(join(root, "history/history.db"), clusterId, forever);
  const newestVersions = history.range({ key: "/", rangeEnd: "0" }).count;
  history.close();
  return {
    store: [store.revision, store.digest, damage],
    newestVersions,
    markers: Object.keys(hashFiles(root))
      .filter((path) => path.endsWith(".identity"))
      .toSorted(),
    files: Object.fromEntries(hashesExcept(root, /^(member|history)\/|\.identity|\/lock$/)),
  };
}

/** Runs `work`, and calls `onSync` before each of its synchronous fsync calls. These follow every rename. */
async function withSyncs(onSync: () => unknown, work: () => Promise<unknown>) {
  const fsyncSync = fs.fsyncSync;
  using _spy = spyOn(fs, "fsyncSync").mockImplementation((fd) => {
    onSync();
    fsyncSync(fd);
  });
  return await work();
}

/** A power cut would end this process. */
function closeFilesIn(directory: string) {
  for (const fd of fs.readdirSync("/proc/self/fd")) {
    const link = `/proc/self/fd/${fd}`;
    if (fs.lstatSync(link, { throwIfNoEntry: false }) && fs.readlinkSync(link).startsWith(directory))
      fs.closeSync(Number(fd));
  }
}

describe.skipIf(cannotRun(skipReason)).each(releasedCommits.filter(({ format }) => format < 3))(
  "the conversion of format $format",
  (old) => {
    const copyTo = async (root: string) => {
      await mustRun(["cp", "-aT", join(await unpackFixture(old), "data"), root]);
      await mustRun(["sync", "-f", root]);
      return root;
    };

    test("survives a power cut at any step", async () => {
      const disk = new LoopDisk(join(testDirectory(), "disk"), 512 * 2 ** 20);
      await using _disk = { [Symbol.asyncDispose]: () => disk.destroy(systemClock) };
      const original = await copyTo(join(testDirectory(), "data"));
      const root = join(disk.path, "data");
      const unconverted = Object.fromEntries(hashesExcept(original, /\/lock$/));
      const reset = () => mustRun(["sh", "-ec", `rm -rf ${root}; cp -a ${original} ${root}; sync -f ${root}`]);

      await reset();
      const isDecidedAt: boolean[] = [];
      await withSyncs(
        () => isDecidedAt.push(fs.existsSync(join(root, "kubun-conversion"))),
        () => convert(root),
      );
      const expected = await convertedContentsOf(root);
      expect(expected.newestVersions).toBeGreaterThan(100);

      // Before the decision, each sync only adds a file to a directory that the next attempt discards.
      const steps = [...isDecidedAt.keys()].filter(
        (step) => isLongRun || isDecidedAt[step + 2] !== false || step % 16 === 0,
      );
      const outcomes = new Set();
      for (const step of steps) {
        await reset();
        let syncs = 0;
        await withSyncs(
          () => syncs++ === step && disk.cut(),
          () => convert(root).catch(() => undefined),
        );
        closeFilesIn(disk.path);
        await disk.remount(systemClock);

        // The former binary must find either its own files, or a format that it refuses.
        const { format } = JSON.parse(fs.readFileSync(join(root, "node.json"), "utf8"));
        if (format === old.format)
          expect(Object.fromEntries(hashesExcept(root, /^kubun-conversion(\.new)?\/|\/lock$/))).toEqual(unconverted);
        outcomes.add(format);
        if (needsConversion(dataPaths(root))) await convert(root);
        expect([step, await convertedContentsOf(root)]).toEqual([step, expected]);
      }
      expect([...outcomes]).toEqual([old.format, 3]);
    });

    const expectRefusal = async (root: string, message: RegExp, command = ["up", "--runtime", "simulated"]) => {
      const before = hashFiles(root);
      const { code, stderr } = await run([agentPath, ...command, "--data-dir", root]);
      expect([code, stderr]).toEqual([1, expect.stringMatching(message)]);
      expect(hashFiles(root)).toEqual(before);
    };
    const logOf = (root: string) =>
      join(
        root,
        "member",
        fs.readdirSync(join(root, "member")).find((name) => name.endsWith(".log"))!,
      );
    const nodeFileOf = (root: string) => join(root, "node.json");
    const flipAt = (offset: number) => (bytes: Buffer) => bytes.fill(bytes[offset]! ^ 1, offset, offset + 1);
    const replacing = (pattern: RegExp | string, text: string) => (bytes: Buffer) =>
      bytes.toString().replace(pattern, text);

    test.each([
      ["a damaged log", logOf, flipAt(20_000), /cannot convert.*is damaged between.*\nNothing was changed/],
      ["a damaged header", logOf, flipAt(30), /cannot convert.*header cannot be read/],
      ["a node.json that lacks a field", nodeFileOf, replacing("nodeName", "x"), /nodeName is missing/],
      ["a newer format", nodeFileOf, replacing(/"format": \d/, '"format": 99'), /a newer version/],
    ])("refuses %s, and changes nothing", async (_, pathOf, change, message) => {
      const root = await copyTo(join(testDirectory(), "data"));
      fs.writeFileSync(pathOf(root), change(fs.readFileSync(pathOf(root))));
      await expectRefusal(root, message);
    });

    test("neither starts nor recovers a node that has lost its node.json", async () => {
      const root = await copyTo(join(testDirectory(), "data"));
      fs.rmSync(nodeFileOf(root));
      await expectRefusal(root, /node\.json/);
      await expectRefusal(root, /an older version of kubun|holds no node/, ["recover", "--yes"]);
    });

    test("refuses a disk without enough space, and succeeds once it has some", async () => {
      const root = testDirectory();
      await mustRun(["mount", "-t", "tmpfs", "-o", "size=96m,mode=700", "tmpfs", root]);
      await using stack = new AsyncDisposableStack();
      stack.defer(async () => {
        await mustRun(["umount", root]);
      });
      await copyTo(root);
      const { bavail, bsize } = fs.statfsSync(root);
      await mustRun(["fallocate", "-l", String(bavail * bsize - 2 ** 22), join(root, "filler")]);
      await expectRefusal(root, /needs .* of free disk space, but has 4/);
      fs.rmSync(join(root, "filler"));
      await convert(root);
      expect(needsConversion(dataPaths(root))).toBe(false);
    });
  },
);
