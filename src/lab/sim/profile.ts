/**
 * The parameters of a run, derived from its seed: cluster size, fault frequency, and the quality of the network, disks
 * and clocks.
 */
import type { SeededRandom } from "./random.ts";

export interface NetworkProfile {
  /** Typical message latency. Some messages take up to five times as long. */
  readonly delayMs: number;
  readonly lossChance: number;
  readonly doubleChance: number;
  /** Probability of an extra delay of up to `lateMs`. */
  readonly lateChance: number;
  readonly lateMs: number;
  /** Probability that peers notice a process exit immediately. */
  readonly resetChance: number;
  readonly breakSnapshotChance: number;
}

export interface DiskProfile {
  /** Typical duration of a sync. */
  readonly syncMs: number;
  readonly failChance: number;
  /** Probability that the process crashes during a disk operation. */
  readonly crashChance: number;
}

/** Each `…EverySeconds` field is the average interval between faults, in simulated seconds. 0 means never. */
export interface FaultProfile {
  readonly crashEverySeconds: number;
  /** The process crashes at one of the points in crash-points.ts. */
  readonly crashAtPointEverySeconds: number;
  readonly pauseEverySeconds: number;
  readonly partitionEverySeconds: number;
  readonly slowLinkEverySeconds: number;
  readonly breakConnectionEverySeconds: number;
  readonly clockJumpEverySeconds: number;
  readonly fullDiskEverySeconds: number;
  /** A disk is lost, or has a bit flipped while the process is down. The member is replaced. */
  readonly damageEverySeconds: number;
  readonly hangingDiskEverySeconds: number;
  /** A machine reboots, and its disk loses the last synced writes. */
  readonly forgetEverySeconds: number;
  /** Probability that a crash reboots the whole machine. The member then asks its peers what it had acknowledged. */
  readonly rebootChance: number;
  readonly membershipEverySeconds: number;
  readonly electionEverySeconds: number;
  /** Probability that a new leader crashes soon after its election. */
  readonly newLeaderCrashChance: number;
  readonly transferEverySeconds: number;
}

export interface SimProfile {
  readonly size: number;
  /** How long faults are injected, in simulated seconds. */
  readonly seconds: number;
  readonly network: NetworkProfile;
  readonly disk: DiskProfile;
  readonly faults: FaultProfile;
  /** Maximum drift of a member's clock in either direction, as a fraction. */
  readonly clockDriftMax: number;
  readonly snapshotLogBytes: number;
  readonly segmentSizeBytes: number;
  /** Revisions of history to keep. 0 keeps all. */
  readonly keepRevisions: number;
  readonly clients: number;
  readonly watchers: number;
  readonly leaseholders: number;
  readonly keys: number;
  /** Each value is padded to this size. Large values produce multi-chunk snapshots and messages. */
  readonly paddingBytes: number;
  /** Maximum client think time between requests. */
  readonly thinkMs: number;
  /** Whether a minority stays down after the faults end. */
  readonly isCoreHealedOnly: boolean;
  /** See src/store/member/consensus/timing.ts. */
  readonly recoveryTicks: number;
}

export function randomSimProfile(random: SeededRandom, seconds?: number): SimProfile {
  const profile = honestProfile(random, seconds);
  const own = random.fork("forget");
  return profile.size > 1 && own.chance(0.3) ? forgetful(profile, own) : profile;
}

/**
 * Makes disks lose synced writes, one disk at a time. The cluster must lose no data, whatever other faults occur. That
 * requires all other voters to return, and a recovering member to wait for them indefinitely.
 */
function forgetful(profile: SimProfile, random: SeededRandom): SimProfile {
  const { faults } = profile;
  return {
    ...profile,
    faults: {
      ...faults,
      forgetEverySeconds: random.between(1, 6),
      // Without a reboot, only the process restarts. The member then trusts its log, provided that an earlier run
      // marked the log as complete.
      rebootChance: random.pick([0.3, 1]),
      membershipEverySeconds: 0,
      damageEverySeconds: 0,
    },
    isCoreHealedOnly: false,
    recoveryTicks: Number.POSITIVE_INFINITY,
  };
}

function honestProfile(random: SeededRandom, seconds?: number): SimProfile {
  const size = random.pick([1, 3, 3, 3, 5]);
  // Disable each kind of fault in some runs, because one kind can mask bugs that another would reveal.
  const every = (from: number, to: number): number => (random.chance(0.35) ? 0 : random.between(from, to));
  const rate = (max: number): number => (random.chance(0.4) ? 0 : max * random.float() ** 2);
  const hasPeers = size > 1;
  const paddingBytes = random.pick([0, 0, 0, 0, 0, 0, 0, 0, 100, 30_000]);
  const isLarge = paddingBytes > 1_000;
  return {
    size,
    seconds: seconds ?? random.pick([10, 20, 20, 40]),
    network: {
      delayMs: random.pick([0.2, 1, 5, 20]),
      lossChance: rate(0.15),
      doubleChance: rate(0.1),
      lateChance: rate(0.1),
      lateMs: random.pick([50, 500, 3_000]),
      resetChance: random.pick([0, 0.5, 1]),
      breakSnapshotChance: rate(0.3),
    },
    disk: {
      syncMs: random.pick([0.1, 1, 5, 30]),
      failChance: rate(0.002),
      crashChance: rate(0.004),
    },
    faults: {
      crashEverySeconds: every(2, 15),
      crashAtPointEverySeconds: every(2, 15),
      pauseEverySeconds: hasPeers ? every(3, 20) : 0,
      partitionEverySeconds: hasPeers ? every(3, 15) : 0,
      slowLinkEverySeconds: hasPeers ? every(3, 15) : 0,
      breakConnectionEverySeconds: hasPeers ? every(3, 15) : 0,
      clockJumpEverySeconds: every(5, 20),
      fullDiskEverySeconds: every(8, 30),
      damageEverySeconds: hasPeers ? every(8, 30) : 0,
      hangingDiskEverySeconds: random.fork("hanging disk").pick([0, 4, 12]),
      forgetEverySeconds: 0,
      rebootChance: random.fork("reboot").pick([0, 0.3]),
      membershipEverySeconds: hasPeers ? every(4, 20) : every(20, 40),
      electionEverySeconds: hasPeers ? every(4, 20) : 0,
      newLeaderCrashChance: hasPeers && random.chance(0.25) ? random.between(0.3, 0.8) : 0,
      transferEverySeconds: hasPeers ? every(3, 20) : 0,
    },
    clockDriftMax: random.pick([0, 0.01, 0.2]),
    snapshotLogBytes: random.pick([2_000, 8_000, 64_000, 1_000_000]),
    segmentSizeBytes: random.pick([4_000, 16_000, 256_000]),
    keepRevisions: isLarge ? 10 : random.pick([0, 10, 50, 200]),
    clients: 2 + random.integer(5),
    watchers: 1 + random.integer(4),
    leaseholders: random.integer(3),
    keys: random.pick([3, 10, 40]),
    paddingBytes,
    thinkMs: isLarge ? 1_000 : random.pick([20, 200, 1_000]),
    isCoreHealedOnly: hasPeers && random.chance(0.4),
    recoveryTicks: random.fork("recovery").pick([10, 30]),
  };
}
