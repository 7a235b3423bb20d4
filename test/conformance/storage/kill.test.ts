/** Kills a real process while it writes to a real disk. Every acknowledged write must survive. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { createFileDisk, openMember } from "#store/member/index.ts";
import { createTestWorld, text } from "./harness.ts";
import { testDirectory } from "../../support/test-directory.ts";

const directory = testDirectory();
const member = join(import.meta.dir, "../../../src/store/member/index.ts");
const harness = join(import.meta.dir, "harness.ts");

/** Eight writers each increment a pair of keys, and print every acknowledged value. */
const script = `
  import { createFileDisk, openMember } from ${JSON.stringify(member)};
  import { createTestWorld, put, write } from ${JSON.stringify(harness)};
  const world = createTestWorld(Date.now());
  const { storage } = await openMember({
    world,
    disk: createFileDisk(),
    directory: ${JSON.stringify(directory)},
    onFatal: (error) => { throw error; },
    snapshotLogBytes: 20_000,
    segmentSizeBytes: 30_000,
  });
  const from = Number(process.argv[1]);
  await Promise.all(Array.from({ length: 8 }, async (_, writer) => {
    for (let i = from; ; i++) {
      await write(storage, put("a" + writer, String(i)), put("b" + writer, String(i)));
      process.stdout.write(writer + " " + i + "\\n");
    }
  }));`;

test("over ten kills, no acknowledged write is lost and no transaction is applied in part", async () => {
  let from = 1;
  let acknowledgements = 0;
  for (let round = 0; round < 10; round++) {
    const acknowledged = await runAndKill(from, 400 + round * 37);
    acknowledgements += [...acknowledged.values()].reduce((sum, last) => sum + last - from + 1, 0);
    const opened = await openMember({
      world: createTestWorld(round),
      disk: createFileDisk(),
      directory,
      onFatal: (error) => {
        throw error;
      },
    });
    const { kvs } = await opened.storage.range({ key: "\0", rangeEnd: "\0" });
    const found = new Map(kvs.map((kv) => [kv.key, Number(text(kv.value))]));
    for (const [writer, last] of acknowledged) {
      expect(found.get(`a${writer}`)).toBeGreaterThanOrEqual(last);
      expect(found.get(`b${writer}`)).toBe(found.get(`a${writer}`));
    }
    from = Math.max(...found.values()) + 1;
    await opened.close();
  }
  expect(acknowledgements).toBeGreaterThan(4_000);
});

/** Returns each writer's last acknowledged value. */
async function runAndKill(from: number, after: number): Promise<Map<number, number>> {
  const child = Bun.spawn([process.execPath, "-e", script, "--", `${from}`], { stdout: "pipe", stderr: "inherit" });
  const acknowledged = new Map<number, number>();
  const decoder = new TextDecoder();
  let rest = "";
  let count = 0;
  for await (const chunk of child.stdout) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = lines.pop()!;
    for (const line of lines) {
      const [writer, number] = line.split(" ").map(Number);
      acknowledged.set(writer!, number!);
      if (++count === after) child.kill("SIGKILL");
    }
  }
  await child.exited;
  return acknowledged;
}
