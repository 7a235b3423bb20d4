import { expect, test } from "bun:test";
import { createTestWorld, seededRandom } from "#test/conformance/storage/harness.ts";
import { FaultyDisk } from "../log/faulty-disk.ts";
import { Wal } from "../log/wal.ts";
import type { ConsensusHostEvents } from "./consensus-host.ts";
import { LocalConsensus } from "./local-consensus.ts";

test("a WAL that ends before its snapshot resumes after the snapshot, and the member consults its peers first", async () => {
  const identity = { clusterId: "test", memberId: 1 };
  const configuration = { voters: [[1, 2, 3]], learners: [] };
  const snapshot = { index: 5, term: 3, configuration };
  const disk = new FaultyDisk({ random: seededRandom(1) });
  const options = { disk, directory: "data" };
  const wal = await Wal.create({ ...options, randomSeed: () => 1 }, identity);
  const entries = [1, 2, 3].map((index) => ({ index, term: 2, data: new Uint8Array(1) }));
  await wal.append({ term: 2, vote: 1, commit: 3 }, entries);
  await wal.abandon();

  const open = () =>
    new LocalConsensus({
      ...options,
      world: createTestWorld(),
      segmentSizeBytes: undefined,
      peers: undefined,
      onCrashPoint: () => {},
    });
  const first = open();
  expect(await first.open()).toMatchObject({ lastIndex: 3 });
  const ignore = (): void => {};
  const events = { onConfiguration: ignore, onLeader: ignore } as unknown as ConsensusHostEvents;
  await first.start({ identity, initialMembers: undefined, snapshot, snapshotRun: 0 }, events);
  expect(first.status()).toMatchObject({ term: 3, committed: 5, isRecovering: true });
  await first.abandon();
  expect(await open().open()).toMatchObject({ lastIndex: undefined, snapshotIndex: 5 });
});
