/**
 * Targeted simulations of conditions that caused bugs in other stores, mostly etcd. src/lab/sim/README.md lists the
 * bugs that cannot occur here.
 */
import { expect, test } from "bun:test";
import { simulate } from "#lab/sim/index.ts";
import type { SimProfile } from "#lab/sim/index.ts";

type Overrides = Partial<Omit<SimProfile, "network" | "disk" | "faults">> & {
  readonly [Part in "network" | "disk" | "faults"]?: Partial<SimProfile[Part]>;
};

interface Scenario {
  readonly name: string;
  readonly world: Overrides;
  /** Set if the condition is rare with the default seeds. */
  readonly seeds?: readonly number[];
  /** Events that must occur, with their minimum count across all seeds. */
  readonly met: Readonly<Record<string, number>>;
}

const usualSeeds = [1, 2, 3, 4, 5];

const scenarios: readonly Scenario[] = [
  {
    name: "revisions are the same everywhere after crashes under load",
    world: { size: 3, thinkMs: 20, clients: 6, faults: { crashEverySeconds: 1.5, crashAtPointEverySeconds: 1.5 } },
    met: { "power failure": 3, starts: 60, revisions: 1_500 },
  },
  {
    name: "a single member keeps every write that it acknowledged",
    world: { size: 1, thinkMs: 20, clients: 6, faults: { crashEverySeconds: 0.8, membershipEverySeconds: 0 } },
    met: { crash: 10, starts: 20, writes: 1_000 },
  },
  {
    name: "crashes while snapshots are made and the log is cut",
    world: {
      size: 3,
      snapshotLogBytes: 1_000,
      segmentSizeBytes: 2_000,
      thinkMs: 20,
      disk: { crashChance: 0.01 },
      faults: { crashAtPointEverySeconds: 1 },
    },
    met: { "at afterSnapshot": 100, "states from snapshots": 20, starts: 60 },
  },
  {
    name: "no progress notification before the events up to its revision",
    world: { size: 3, watchers: 8, thinkMs: 1_000, faults: { pauseEverySeconds: 3, crashEverySeconds: 5 } },
    met: { watches: 100, told: 500, pause: 5 },
  },
  {
    name: "a watch that resumes at another member after a partition gets no event twice",
    world: { size: 3, watchers: 8, faults: { partitionEverySeconds: 2, crashEverySeconds: 4 } },
    met: { watches: 150, partition: 10, blocked: 50 },
  },
  {
    name: "crashes while history is compacted: the revision never decreases, no delete is lost",
    world: { size: 3, keepRevisions: 10, keys: 3, watchers: 6, thinkMs: 20, faults: { crashAtPointEverySeconds: 1 } },
    met: { "at compact": 300, watches: 80, starts: 30 },
  },
  {
    name: "snapshots that follow each other, fail, are installed and sent again",
    world: {
      size: 5,
      snapshotLogBytes: 1_000,
      keepRevisions: 10,
      thinkMs: 20,
      clients: 5,
      network: { breakSnapshotChance: 0.3, lossChance: 0.05 },
      faults: { partitionEverySeconds: 2, crashEverySeconds: 2, membershipEverySeconds: 4 },
    },
    met: { streams: 10, brokenStreams: 2, "at afterInstall": 5 },
  },
  {
    name: "members with changed bits or lost disks serve no requests",
    world: {
      size: 5,
      segmentSizeBytes: 2_000,
      snapshotLogBytes: 2_000,
      thinkMs: 20,
      faults: { damageEverySeconds: 3 },
    },
    met: { damage: 5, membership: 0, "ends: its disk is lost": 1 },
  },
  {
    name: "no write is lost if one disk at a time loses synced data",
    world: {
      size: 3,
      thinkMs: 20,
      clients: 6,
      recoveryTicks: Number.POSITIVE_INFINITY,
      isCoreHealedOnly: false,
      faults: {
        forgetEverySeconds: 1,
        crashEverySeconds: 4,
        partitionEverySeconds: 3,
        electionEverySeconds: 5,
        membershipEverySeconds: 0,
        damageEverySeconds: 0,
      },
    },
    met: { "forgetful disk": 8, writes: 500 },
  },
  {
    name: "data loss on a disk is reported while the leader is alive",
    world: {
      size: 3,
      thinkMs: 20,
      clients: 6,
      recoveryTicks: Number.POSITIVE_INFINITY,
      isCoreHealedOnly: false,
      disk: { failChance: 0, crashChance: 0 },
      faults: {
        forgetEverySeconds: 1,
        crashEverySeconds: 0,
        crashAtPointEverySeconds: 0,
        partitionEverySeconds: 0,
        electionEverySeconds: 0,
        newLeaderCrashChance: 0,
        transferEverySeconds: 0,
        pauseEverySeconds: 0,
        membershipEverySeconds: 0,
        damageEverySeconds: 0,
        fullDiskEverySeconds: 0,
        hangingDiskEverySeconds: 0,
      },
    },
    met: { "forgetful disk": 10, "reported losses": 4, writes: 2_000 },
  },
  {
    name: "hanging disks",
    world: { size: 3, faults: { hangingDiskEverySeconds: 1 } },
    met: { "hanging disk": 30, writes: 300 },
  },
  {
    name: "full and failing disks",
    world: { size: 3, disk: { failChance: 0.005 }, faults: { fullDiskEverySeconds: 1.5, crashEverySeconds: 4 } },
    met: { "full disk": 10, "ends: fatal": 3 },
  },
  {
    name: "no stale read after a pause of the process",
    world: { size: 3, thinkMs: 20, clients: 6, faults: { pauseEverySeconds: 1.5 } },
    met: { pause: 20, terms: 15, reads: 800 },
  },
  {
    name: "no stale read because of a late answer to an earlier request",
    world: {
      size: 3,
      thinkMs: 20,
      clients: 6,
      network: { lateChance: 0.3, lateMs: 2_000, doubleChance: 0.2, lossChance: 0.05 },
      faults: { crashEverySeconds: 2 },
    },
    met: { crash: 10, doubled: 500, reads: 400 },
  },
  {
    name: "leases outlive leaders and never expire early",
    world: {
      size: 3,
      leaseholders: 6,
      clockDriftMax: 0.2,
      faults: { transferEverySeconds: 2, pauseEverySeconds: 4, clockJumpEverySeconds: 1, electionEverySeconds: 5 },
    },
    met: { leases: 60, "at leaseExpired": 10, terms: 20, "clock jump": 20 },
  },
  {
    name: "frequent changes of the membership",
    world: { size: 3, faults: { membershipEverySeconds: 1, transferEverySeconds: 4, crashEverySeconds: 5 } },
    met: { membership: 30, "at configuration": 200 },
  },
  {
    name: "no former leader tells members that they were removed",
    world: {
      size: 3,
      isCoreHealedOnly: false,
      thinkMs: 500,
      clients: 2,
      network: { delayMs: 1, lossChance: 0 },
      disk: { syncMs: 1, failChance: 0, crashChance: 0 },
      faults: {
        crashEverySeconds: 0,
        crashAtPointEverySeconds: 0,
        newLeaderCrashChance: 0,
        damageEverySeconds: 0,
        pauseEverySeconds: 1,
        membershipEverySeconds: 0.5,
        transferEverySeconds: 0.7,
        partitionEverySeconds: 5,
      },
    },
    seeds: [1018, 1019, 1020, 1021, 1022],
    met: { "told that it was removed": 5, transfer: 10, pause: 20 },
  },
];

test.each(scenarios)("the invariants hold in the scenario: $name", ({ world, seeds = usualSeeds, met }) => {
  const counts = new Map<string, number>();
  for (const seed of seeds) {
    const report = simulate({ seed, seconds: 15, adjust: (profile) => withOverrides(profile, world) });
    for (const [name, count] of Object.entries(report.counts)) counts.set(name, (counts.get(name) ?? 0) + count);
  }
  const missing = Object.entries(met).filter(([name, least]) => (counts.get(name) ?? 0) < least);
  expect(missing.map(([name, least]) => `${name}: ${counts.get(name) ?? 0} of ${least}`)).toEqual([]);
});

function withOverrides(profile: SimProfile, { network, disk, faults, ...rest }: Overrides): SimProfile {
  return {
    ...profile,
    recoveryTicks: 30,
    ...rest,
    paddingBytes: 0,
    network: { ...profile.network, ...network },
    disk: { ...profile.disk, ...disk },
    faults: { ...profile.faults, forgetEverySeconds: 0, ...faults },
  };
}
