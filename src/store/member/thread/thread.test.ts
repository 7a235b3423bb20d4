import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createTestWorld, put, write } from "#test/conformance/storage/harness.ts";
import { ByteWriter } from "../bytes.ts";
import type { CommittedEntry } from "../consensus/events.ts";
import { startConsensusThread } from "./consensus-thread.ts";
import { createFileDisk } from "../log/file-disk.ts";
import { CorruptionError } from "../log/identity.ts";
import { openMember } from "../open-member.ts";
import type { Member } from "../member.ts";
import { ThreadClient } from "./thread-client.ts";
import { decodeCommittedEntries, encodeCommittedEntries, readProposals, writeProposal } from "./thread-codec.ts";
import type { ThreadPort, ThreadMessage } from "./thread-messages.ts";
import { testDirectory } from "#test/support/test-directory.ts";

async function open(directory: string, onFatal: (error: unknown) => void = () => {}): Promise<Member> {
  const consensus = await startConsensusThread({ directory, logLevel: "warn" });
  return openMember({ world: createTestWorld(), disk: createFileDisk(), directory, onFatal, consensus });
}

const number = fc.nat({ max: Number.MAX_SAFE_INTEGER });
const data = fc.uint8Array({ minLength: 1, maxLength: 40 });

test("proposals round-trip through encoding", async () => {
  const proposed = fc.record({ proposal: fc.nat(), isBound: fc.boolean(), data });
  await fc.assert(
    fc.property(fc.array(proposed), (proposals) => {
      const writer = new ByteWriter();
      for (const each of proposals) writeProposal(writer, each);
      expect(readProposals(writer.take())).toEqual(proposals);
    }),
  );
});

test("committed entries round-trip, except for the data of the member's own proposals", async () => {
  const origin = fc.record({ member: number, run: number, sequence: number, floor: number });
  const configuration = fc.record({ voters: fc.array(fc.array(fc.nat())), learners: fc.array(fc.nat()) });
  const entry: fc.Arbitrary<CommittedEntry> = fc.record({
    index: number,
    term: number,
    data,
    proposal: fc.oneof(fc.constant(0), number),
    origin: fc.option(origin, { nil: undefined }),
    configuration: fc.option(configuration, { nil: undefined }),
  });
  await fc.assert(
    fc.property(fc.array(entry), (entries) => {
      const expected = entries.map((each) => (each.proposal === 0 ? each : { ...each, data: new Uint8Array(0) }));
      expect(decodeCommittedEntries(encodeCommittedEntries(entries))).toEqual(expected);
    }),
  );
});

test("a WAL error keeps its class across threads, and the data directory is unlocked", async () => {
  const directory = testDirectory();
  const member = await open(directory);
  for (let i = 0; i < 20; i++) await write(member.storage, put("a", `${i}`));
  await member.close();
  const log = join(
    directory,
    readdirSync(directory).find((name) => name.endsWith(".log"))!,
  );
  const bytes = readFileSync(log);
  const whole = Uint8Array.from(bytes);
  bytes[400]! ^= 1;
  writeFileSync(log, bytes);
  const error = await open(directory).catch((reason: unknown) => reason);
  expect(error).toBeInstanceOf(CorruptionError);
  writeFileSync(log, whole);
  const again = await open(directory);
  expect((await again.storage.range({ key: "a" })).count).toBe(1);
  await again.close();
});

test("a port that is in use is reported immediately", async () => {
  const listener = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const tls = { ca: "", cert: "", key: "" };
  const listen = { hostname: "127.0.0.1", port: listener.port };
  const peers = { clusterId: "c", memberId: 1, listen, tls };
  const thread = startConsensusThread({ directory: testDirectory(), logLevel: "warn", peers });
  await expect(thread).rejects.toThrow();
  listener.stop();
});

test("the thread's event loop lag is reported", async () => {
  const thread = await startConsensusThread({ directory: testDirectory(), logLevel: "warn" });
  let lag = await thread.loopLag();
  while (lag!.count < 2) lag = await thread.loopLag();
  expect(lag!.buckets.at(-1)).toBeLessThanOrEqual(lag!.count);
  expect(lag!.sum).toBeGreaterThanOrEqual(0);
  await thread.abandon();
});

test("a thread that exits unexpectedly fails the member and its requests", async () => {
  const posted: ThreadMessage[] = [];
  const port: ThreadPort = { post: (message) => void posted.push(message), onMessage: () => {} };
  let ended = 0;
  const client = new ThreadClient(port, () => void ended++, queueMicrotask);
  const fatal: unknown[] = [];
  const events = { onFatal: (error: unknown) => void fatal.push(error) } as Parameters<ThreadClient["start"]>[1];
  const identity = { clusterId: "c", memberId: 1 };
  const starting = client.start({ identity, initialMembers: undefined, snapshot: undefined, snapshotRun: 0 }, events);
  client.failed(new Error("out of memory"));
  await expect(starting).rejects.toThrow("out of memory");
  expect(fatal).toMatchObject([{ message: "out of memory" }]);
  // No further requests are sent to it.
  client.propose(1, new Uint8Array(1), false);
  await client.abandon();
  await client.close();
  expect([posted.length, ended]).toEqual([1, 1]);
});
