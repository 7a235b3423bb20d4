/**
 * One chaos run: a real cluster with an application, continuous client traffic, and one fault after another. The
 * cluster must recover from each fault, and all checks run at the end.
 */
import { existsSync, mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SeededRandom, StoreModel } from "#lab/sim/index.ts";
import { errorMessage, sleep, untilAborted, raceTimeout, type World } from "#lib/base/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { removeTreeSync } from "#lib/linux/io.ts";
import { Agent, startAgentCluster } from "./agent.ts";
import { ApiClients } from "./api-clients.ts";
import { ChaosApplication } from "./application.ts";
import type { Fault } from "./fault.ts";
import { chooseFaults, type SkippedFault, faultScheduleOf } from "./faults.ts";
import { packHistory, historyViolationsOf } from "./history-file.ts";
import { ChaosMonitor, type ChaosMonitorOptions } from "./observer.ts";
import { hasExecutable } from "./programs.ts";
import { NetworkSegment } from "./segment.ts";
import {
  countFailuresBeforeFaults,
  type FaultImpact,
  faultImpactOf,
  formatMinutesSeconds,
  formatSeconds,
  falseAlarmGraceMs,
  evaluateStatusAccuracy,
  undetectedOutageMsMax,
} from "./status-accuracy.ts";
import { StoreClients } from "./store-clients.ts";
import type { FaultSpan } from "./timeline.ts";

export interface ChaosOptions {
  readonly nodes: number;
  /** How long to inject faults. The run continues until at least two have occurred. */
  readonly forMs: number;
  readonly seed: number;
  /** Names of the faults to inject, or empty for all. */
  readonly only: readonly string[];
  /** The command that runs this binary. */
  readonly command: readonly string[];
  readonly statusCommand: ChaosMonitorOptions["statusCommand"];
  /** Builds this binary's image on the node with the given data directory. */
  readonly buildSelfImage: (dataDirectory: string) => Promise<unknown>;
  /** Where to save the history. Not saved if absent. */
  readonly historyFile?: string;
  /** Directory in which to keep the agent logs and the timeline. */
  readonly logDirectory?: string;
  /** When `signal` aborts, the current fault is undone, and the checks begin. */
  readonly signal: AbortSignal;
  readonly onProgress: (words: string) => void;
}

export interface ChaosReport {
  readonly seed: number;
  readonly nodes: number;
  /** RFC 3339 start time. Fault times are relative to it. */
  readonly startedAt: string;
  readonly seconds: number;
  readonly faults: readonly FaultReport[];
  readonly leftOut: readonly SkippedFault[];
  readonly leaderChanges: number;
  readonly requests: ChaosMonitor["requests"];
  /** The failed requests that belong to no fault. */
  readonly failedBeforeFaults: number;
  readonly store: {
    readonly operations: number;
    readonly acknowledgedWrites: number;
    readonly refused: number;
    readonly unknown: number;
    readonly longestGapMs: number;
    readonly revisions: number;
    readonly watches: number;
  };
  readonly api: { readonly acknowledged: number; readonly errors: number; readonly longestGapMs: number };
  readonly checks: readonly Check[];
  /** Violations from all checks. Empty after a successful run. */
  readonly violations: readonly string[];
}

export type FaultReport = FaultSpan & FaultImpact;

interface Check {
  readonly name: string;
  /** The property that must hold. */
  readonly what: string;
  readonly violations: readonly string[];
}

const storeClients = 6;
const watchers = 2;
const apiClients = 3;
/** Clients are paced so that a run of any length stays at about these totals. */
const historyMax = { operations: 20_000, objects: 2_000 };
/** A run with fewer acknowledged writes fails. */
const operationsMin = 100;
const startWithinMs = 300_000;
const recoverWithinMs = 120_000;
/** Fault-free periods, before the first fault and then at intervals. False alarms can only be detected during them. */
const quiet = { firstMs: 10_000, everyFaults: 8, laterMs: 30_000 };
/**
 * By default, a fault lasts long enough to reveal a silent failure, which is an outage that `agent status` does not
 * report.
 */
const faultMs = undetectedOutageMsMax + 15_000;
const smallDiskMegabytes = 192;

/** Rejects if no fault is possible, or if the cluster and its application do not start. */
export async function runChaos(options: ChaosOptions): Promise<ChaosReport> {
  const { nodes, command, only, logDirectory, statusCommand, onProgress } = options;
  const { chosen, leftOut } = chooseFaults({
    only,
    nodes,
    hasProgram: hasExecutable,
    hasLoopDevices: existsSync("/dev/loop-control"),
  });
  const reasons = leftOut.map(({ name, why }) => `skipping "${name}" because ${why}`);
  if (chosen.length === 0) throw new Error(`no fault is possible: ${reasons.join("; ")}`);
  for (const reason of reasons) onProgress(reason);
  const world = createSystemWorld({ level: "error" });
  const directory = mkdtempSync(join(tmpdir(), "kubun-chaos-"));
  if (logDirectory) mkdirSync(logDirectory, { recursive: true });
  using segment = new NetworkSegment(nodes);
  const hasOwnDisk = chosen.some(({ needsOwnDisk }) => needsOwnDisk);
  const agents = segment.machines.map((machine) => {
    const logFile = join(logDirectory ?? directory, `${machine.name}.log`);
    // The address of a machine can change, so etcd's API listens on all of them.
    const flags = ["--etcd-listen", "0.0.0.0", "--replace-voter-after", "20s"];
    return new Agent({ world, machine, command, directory, logFile, flags, hasOwnDisk, isDetached: true });
  });
  try {
    agents.at(-1)!.limitDisk(smallDiskMegabytes);
    onProgress(`starting ${nodes} agents`);
    await startAgentCluster(agents);
    onProgress("starting the application");
    await options.buildSelfImage(agents[0]!.dataDirectory);
    const application = new ChaosApplication(agents, join(directory, "application"));
    await application.deploy(agents.at(-1)!.name);
    using observer = new ChaosMonitor({ world, agents, application, statusCommand });
    return { ...(await new Run({ ...options, world, agents, application, observer }).carryOut(chosen)), leftOut };
  } finally {
    onProgress("cleaning up");
    for (const agent of agents) await agent.destroy();
    removeTreeSync(directory);
  }
}

interface RunOptions extends ChaosOptions {
  readonly world: World;
  readonly agents: readonly Agent[];
  readonly application: ChaosApplication;
  readonly observer: ChaosMonitor;
}

class Run {
  readonly #options: RunOptions;
  readonly #random: SeededRandom;
  readonly #model = new StoreModel();
  readonly #store: StoreClients;
  readonly #api: ApiClients;
  readonly #unrecovered: string[] = [];

  constructor(options: RunOptions) {
    const { world, agents, seed, forMs } = options;
    this.#options = options;
    this.#random = new SeededRandom(seed);
    this.#store = new StoreClients(world, agents, Math.max(100, (forMs * storeClients) / historyMax.operations));
    this.#api = new ApiClients(world, agents, Math.max(500, (forMs * apiClients) / historyMax.objects));
  }

  async carryOut(chosen: readonly Fault[]): Promise<Omit<ChaosReport, "leftOut">> {
    const { world, observer, forMs, signal } = this.#options;
    const random = this.#random;
    // Start the watches now. They begin at the first revision, which the store keeps only for some minutes.
    for (let i = 0; i < watchers; i++) this.#store.follow(`watcher ${i}`, this.#model, random.fork(`watcher ${i}`));
    try {
      const defect = (await this.#recovery(startWithinMs)) ?? observer.alarm();
      if (defect !== undefined) throw new Error(`the application does not start: ${defect}`);
      observer.begin();
      const startedAt = new Date(world.clock.now()).toISOString();
      this.#store.start(storeClients, random.fork("store"));
      this.#api.start(apiClients, random.fork("api"));
      await this.#wait(quiet.firstMs);
      let count = 0;
      for (const fault of faultScheduleOf(chosen, random.fork("schedule"))) {
        // Each fault has its own random stream, so that it cannot change later faults.
        if (signal.aborted || !(await this.#suffer(fault, random.fork(`fault ${count++}`)))) break;
        if (count % quiet.everyFaults === 0 && observer.nowMs() < forMs) {
          this.#say("no fault for a while: the status must report no problem");
          await this.#wait(falseAlarmGraceMs + quiet.laterMs);
        }
        // One slow fault can fill a short run, which would then prove little.
        if (observer.nowMs() >= forMs && count >= 2) break;
      }
      return await this.#report(startedAt);
    } finally {
      this.#store.abandon();
      void this.#api.stop();
    }
  }

  /** Injects a fault and waits for recovery. Returns false if the cluster is unusable. */
  async #suffer(fault: Fault, random: SeededRandom): Promise<boolean> {
    const { world, agents, observer } = this.#options;
    const victim = this.#victimOf(fault, random);
    const node = fault.hits === "all" ? undefined : victim.name;
    const title = `"${fault.name}" on ${node ?? "all nodes"}`;
    this.#say(`${title}: ${fault.what}`);
    observer.victim = node === undefined ? undefined : victim;
    const fromMs = observer.nowMs();
    let defect: string | undefined;
    try {
      await fault.inflict({
        world,
        random,
        victim,
        others: agents.filter((agent) => agent !== victim),
        podAddresses: observer.pods.filter((pod) => pod.node === victim.name).map(({ address }) => address),
        last: (leastMs = faultMs, mostMs = leastMs) => this.#wait(random.between(leastMs, mostMs)),
      });
    } catch (error) {
      defect = errorMessage(error);
    }
    const span = this.#record({ name: fault.name, what: fault.what, ...(node && { node }), fromMs });
    defect ??= await this.#recovery(recoverWithinMs);
    observer.victim = undefined;
    this.#say(`  ${describeEffect(faultImpactOf(span, observer.timeline))}`);
    for (const agent of agents) agent.trimLog();
    if (defect === undefined) return true;
    this.#unrecovered.push(`no recovery from ${title} at ${formatMinutesSeconds(fromMs)}: ${defect}`);
    this.#say(`  no recovery: ${defect}`);
    return this.#rebootAll();
  }

  /** The leader is chosen more often than the others, because its faults have the largest effect. */
  #victimOf({ hits }: Fault, random: SeededRandom): Agent {
    const { agents, observer } = this.#options;
    if (hits === "last") return agents.at(-1)!;
    const any = random.pick(hits === "others" ? agents.slice(0, -1) : agents);
    return (random.chance(0.4) && hits === undefined ? observer.leader : undefined) ?? any;
  }

  /** Reboots all machines so that the remaining faults start from a working cluster. Returns false if that fails. */
  async #rebootAll(): Promise<boolean> {
    const { agents, observer } = this.#options;
    const reboot = { name: "reboot", what: "rebooting all machines because the cluster has not recovered" };
    this.#say(reboot.what);
    const fromMs = observer.nowMs();
    await Agent.powerOffAll(agents);
    for (const agent of agents) agent.powerOn();
    const starts = await Promise.allSettled(agents.map((agent) => agent.restart()));
    this.#record({ ...reboot, fromMs });
    const failed = starts.find((start) => start.status === "rejected");
    const defect = failed ? errorMessage(failed.reason) : await this.#recovery(recoverWithinMs);
    if (defect !== undefined) this.#unrecovered.push(`the run ends early, because a reboot did not help: ${defect}`);
    return defect === undefined;
  }

  /** The fault ends now. */
  #record(fault: Omit<FaultSpan, "toMs">): FaultSpan {
    const { observer } = this.#options;
    const span = { ...fault, toMs: observer.nowMs() };
    observer.faults.push(span);
    return span;
  }

  /**
   * Waits until the cluster is healthy and no node reports a problem. Returns what is still broken after `withinMs`. A
   * reported problem in an otherwise healthy cluster does not count as broken here, because `evaluateStatusAccuracy` checks for
   * such false alarms later.
   */
  async #recovery(withinMs: number): Promise<string | undefined> {
    const { world, observer, agents } = this.#options;
    const sinceMs = world.clock.monotonicMs();
    for (let brokenMs = sinceMs; ; await sleep(world.clock, 250)) {
      const ended = agents.find(({ isUp }) => !isUp);
      if (ended !== undefined) return `the agent on ${ended.name} has exited`;
      const nowMs = world.clock.monotonicMs();
      const defect = observer.defect(sinceMs);
      if (defect !== undefined && nowMs - sinceMs > withinMs) return defect;
      if (defect !== undefined) brokenMs = nowMs;
      else if (observer.alarm() === undefined || nowMs - brokenMs > falseAlarmGraceMs + quiet.firstMs) return undefined;
    }
  }

  async #report(startedAt: string): Promise<Omit<ChaosReport, "leftOut">> {
    const { world, agents, application, observer, seed, nodes, historyFile, logDirectory } = this.#options;
    this.#say("checking");
    const timeline = structuredClone(observer.timeline);
    const requests = structuredClone(observer.requests);
    const store = this.#store;
    const api = this.#api;
    const stopped = Promise.all([store.stop(), api.stop()]).then(() => []);
    const late = ["the watches did not receive all acknowledged writes in time"];
    const unwatched = await raceTimeout(world.clock, recoverWithinMs, { result: stopped, late });
    const { operations, watches, acknowledgedWrites } = store;
    const { silentFailures, falseAlarms, quietMs } = evaluateStatusAccuracy(timeline);
    const check = (name: string, what: string, violations: readonly string[]): Check => ({ name, what, violations });
    const checks = [
      check(
        "no silent failure",
        `no node says "No problems" for ${formatSeconds(undetectedOutageMsMax)} while requests fail`,
        silentFailures,
      ),
      check(
        "no false alarm",
        `no node reports a problem in the ${formatSeconds(quietMs)} in which nothing was wrong`,
        falseAlarms,
      ),
      check(
        "recovery",
        `requests, pods, nodes and voters are back within ${formatSeconds(recoverWithinMs)} after each fault`,
        this.#unrecovered,
      ),
      check(
        "volume",
        "the volume keeps each acknowledged write",
        application.hasLostWrites ? ["the volume has lost writes"] : [],
      ),
      check("store", "reads and writes are linearizable, and watches miss and repeat nothing", [
        ...unwatched,
        ...historyViolationsOf(operations, watches, this.#model),
        ...(acknowledgedWrites < operationsMin ? [`only ${acknowledgedWrites} writes: the run proves nothing`] : []),
      ]),
      check(
        "API",
        "each server has each acknowledged object",
        (await Promise.all(agents.map((agent) => this.#lacks(agent)))).flat(),
      ),
    ];
    if (historyFile) writeFileSync(historyFile, packHistory(operations, watches, this.#model));
    if (logDirectory) writeFileSync(join(logDirectory, "timeline.json"), JSON.stringify({ startedAt, ...timeline }));
    return {
      seed,
      nodes,
      startedAt,
      seconds: Math.round(timeline.endMs / 1000),
      faults: timeline.faults.map((fault) => ({ ...fault, ...faultImpactOf(fault, timeline) })),
      leaderChanges: observer.leaderChanges,
      requests,
      failedBeforeFaults: countFailuresBeforeFaults(timeline),
      store: {
        operations: operations.length,
        acknowledgedWrites,
        refused: operations.filter(({ answer }) => answer.type === "refused").length,
        unknown: operations.filter(({ answer }) => answer.type === "unknown").length,
        longestGapMs: Math.round(store.longestGapMs),
        revisions: this.#model.last,
        watches: watches.length,
      },
      api: { acknowledged: api.acknowledged.length, errors: api.errors, longestGapMs: Math.round(api.longestGapMs) },
      checks,
      violations: checks.flatMap(({ violations }) => violations),
    };
  }

  async #lacks(agent: Agent): Promise<readonly string[]> {
    const missing = await this.#api.missing(agent).catch((error: Error) => [`everything: ${error.message}`]);
    return missing.length === 0 ? [] : [`${agent.name} lacks acknowledged objects: ${missing.slice(0, 5).join(", ")}`];
  }

  /** The wait ends early when the run is interrupted. */
  #wait(ms: number): Promise<void> {
    const { world, signal } = this.#options;
    return untilAborted(sleep(world.clock, ms), signal).catch(() => undefined);
  }

  #say(words: string): void {
    const { observer, forMs, onProgress } = this.#options;
    onProgress(`${formatMinutesSeconds(observer.nowMs())} of ${formatMinutesSeconds(forMs)}  ${words}`);
  }
}

function describeEffect({ failedRequests, brokenMs, podsBackAfterMs, reported }: FaultImpact): string {
  return [
    failedRequests === 0 ? "no request failed" : `${failedRequests} requests failed within ${formatSeconds(brokenMs)}`,
    ...(podsBackAfterMs === undefined ? [] : [`the pods were back after ${formatSeconds(podsBackAfterMs)}`]),
    ...(reported ? [`after ${formatSeconds(reported.afterMs)}, ${reported.node} said: ${reported.problem}`] : []),
  ].join("; ");
}
