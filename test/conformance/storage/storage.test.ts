import { join } from "node:path";
import { EventLoopLag } from "#lib/metrics/index.ts";
import { createFileDisk, FaultyDisk, openMember, startConsensusThread } from "#store/member/index.ts";
import type { Disk, MemberOptions } from "#store/member/index.ts";
import type { ConsensusHost } from "#store/member/consensus/consensus-host.ts";
import { LocalConsensus } from "#store/member/consensus/local-consensus.ts";
import { ThreadClient } from "#store/member/thread/thread-client.ts";
import type { ThreadPort } from "#store/member/thread/thread-messages.ts";
import { ThreadServer } from "#store/member/thread/thread-server.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { createTestWorld, seededRandom } from "./harness.ts";
import type { StorageHarness } from "./harness.ts";
import { storageSuite } from "./suite.ts";
import { testDirectory } from "../../support/test-directory.ts";

storageSuite("memory", async () => {
  const world = createTestWorld();
  const storage = createMemoryStorage(world);
  return { storage, clock: world.clock, [Symbol.asyncDispose]: async () => storage.close() };
});

storageSuite("member on a disk in memory", () => {
  return openHarness(new FaultyDisk({ random: seededRandom(1) }), "data", {});
});

// Small limits cause snapshots and new segments during all tests.
storageSuite("member that snapshots all the time", () => {
  const options = { snapshotLogBytes: 300, segmentSizeBytes: 1_000 };
  return openHarness(new FaultyDisk({ random: seededRandom(1) }), "data", options);
});

storageSuite("member on a real disk", async () => {
  const directory = testDirectory();
  const harness = await openHarness(createFileDisk(), join(directory, "store"), {});
  return {
    ...harness,
    get storage() {
      return harness.storage;
    },
    async [Symbol.asyncDispose]() {
      await harness[Symbol.asyncDispose]();
    },
  };
});

// Exercises the cross-thread protocol without real threads.
storageSuite("member behind a border", () => {
  const disk = new FaultyDisk({ random: seededRandom(1) });
  return openHarness(disk, "data", { snapshotLogBytes: 5_000 }, () => behindBorder(disk, "data"));
});

storageSuite("member with a thread for its consensus", async () => {
  const parent = testDirectory();
  const directory = join(parent, "store");
  const start = () => startConsensusThread({ directory, logLevel: "warn" });
  const harness = await openHarness(createFileDisk(), directory, {}, start);
  return {
    ...harness,
    get storage() {
      return harness.storage;
    },
    async [Symbol.asyncDispose]() {
      await harness[Symbol.asyncDispose]();
    },
  };
});

/** Runs both ends in one thread. Messages are copied and delivered asynchronously, as between threads. */
async function behindBorder(disk: Disk, directory: string): Promise<ConsensusHost> {
  const world = createTestWorld();
  const [ours, theirs] = portPair();
  const host = new LocalConsensus({
    world,
    disk,
    directory,
    segmentSizeBytes: 1_000,
    peers: undefined,
    onCrashPoint: () => {},
  });
  void new ThreadServer({
    port: theirs,
    host,
    clock: world.clock,
    lag: new EventLoopLag(world.clock),
    peers: undefined,
  });
  return new ThreadClient(ours, () => {}, setImmediate);
}

function portPair(): readonly [ThreadPort, ThreadPort] {
  const make = (other: () => ThreadPort): ThreadPort => ({
    post: (message, transfer = []) => {
      const copy = structuredClone(message, { transfer: [...transfer] });
      queueMicrotask(() => other().onMessage(copy));
    },
    onMessage: () => {},
  });
  const left = make(() => right);
  const right = make(() => left);
  return [left, right];
}

async function openHarness(
  disk: Disk,
  directory: string,
  more: Partial<MemberOptions>,
  startConsensus?: () => Promise<ConsensusHost>,
): Promise<StorageHarness> {
  const world = createTestWorld();
  const onFatal = (error: unknown): never => {
    throw error;
  };
  const open = async () => {
    const consensus = startConsensus === undefined ? {} : { consensus: await startConsensus() };
    return openMember({ world, disk, directory, onFatal, compaction: { type: "never" }, ...consensus, ...more });
  };
  let member = await open();
  return {
    get storage() {
      return member.storage;
    },
    clock: world.clock,
    async restart() {
      await member.close();
      member = await open();
      return member.storage;
    },
    [Symbol.asyncDispose]: () => member.close(),
  };
}
