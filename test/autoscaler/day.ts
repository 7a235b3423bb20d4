/**
 * Simulates a day in a cluster of up to 50 nodes, with the real autoscaler planner and scheduler engine. Load rises,
 * falls and spikes, and providers fail a third of their calls. Counts invariant violations.
 */
import type { Node, Pod } from "#api/types/core.v1.ts";
import type { NodePool } from "#features/autoscaler/api/index.ts";
import { poolMachinesOf, type ProviderResult } from "#features/autoscaler/controllers/input.ts";
import {
  desiredNodeFor,
  planScaling,
  type ScalingPlan,
  nextNodePoolStatus,
} from "#features/autoscaler/controllers/plan.ts";
import { mulberry32 } from "#lib/base/index.ts";
import { scalingInputOf, node, pod, pool, startMs, whatIfOf } from "./objects.ts";

export interface DayReport {
  readonly violations: {
    /** Pods that stayed pending with no machine starting for them, although a pool could have added one. */
    pendingTooLong: number;
    /** Empty nodes that stayed longer than idle time and cool-down allow. */
    idleTooLong: number;
    /** Machines that were deleted while they had pods, bypassing disruption budgets. */
    brokenBudgets: number;
    /** Pods that an eviction left without a node although the load had not risen. */
    oscillations: number;
  };
  nodesMax: number;
  created: number;
  failed: number;
  evictions: number;
  longestWaitSeconds: number;
}

const stepSeconds = 30;
const bootSeconds = 60;
const startTimeoutSeconds = 120;
/** CPU per pod, and replicas at peak load. */
const workloads = { web: ["1", 60], api: ["2", 30], jobs: ["500m", 60] } as const;
type Workload = keyof typeof workloads;

export function simulateDay(seed: number, hours = 24): DayReport {
  const day = new Day(seed, hours);
  while (day.seconds < hours * 3600) day.step();
  return day.report;
}

class Day {
  readonly report: DayReport = {
    violations: { pendingTooLong: 0, idleTooLong: 0, brokenBudgets: 0, oscillations: 0 },
    nodesMax: 0,
    created: 0,
    failed: 0,
    evictions: 0,
    longestWaitSeconds: 0,
  };
  seconds = 0;
  readonly #random: () => number;
  readonly #hours: number;
  #pools: readonly NodePool[] = [
    pool("spot", { maxNodes: 30, price: 1, startTimeoutSeconds }),
    pool("steady", { minNodes: 2, maxNodes: 20, price: 2, startTimeoutSeconds }),
  ];
  readonly #nodes = new Map<string, Node>();
  readonly #pods = new Map<string, Pod>();
  readonly #outcomes = new Map<string, ProviderResult>();
  /** Times in seconds, by machine, node or pod name. */
  readonly #joinsAt = new Map<string, number>();
  readonly #emptySince = new Map<string, number>();
  readonly #createdAt = new Map<string, number>();
  /** Pods that replace evicted ones. */
  readonly #replacements = new Set<string>();
  #jump = { until: 0, load: 0 };
  #lastRise = 0;
  #podCount = 0;

  constructor(seed: number, hours: number) {
    this.#random = mulberry32(seed);
    this.#hours = hours;
  }

  step(): void {
    this.seconds += stepSeconds;
    this.#followLoad();
    this.#boot();
    this.#schedule();
    const input = scalingInputOf({
      pools: this.#pools,
      nodes: [...this.#nodes.values()],
      pods: [...this.#pods.values()],
      outcomes: this.#outcomes,
      nowMs: startMs + this.seconds * 1000,
    });
    const plan = planScaling(input);
    this.#pools = this.#pools.map((each) => ({ ...each, status: nextNodePoolStatus(each, plan.changes, input) }));
    this.#carryOut(plan);
    this.#check();
  }

  /** The load is one wave over the whole run, plus a few spikes. */
  #followLoad(): void {
    if (this.#random() < 0.004) this.#jump = { until: this.seconds + 1800, load: this.#random() };
    const wave = Math.sin((Math.PI * this.seconds) / (this.#hours * 3600)) ** 4;
    const load = Math.max(wave, this.seconds < this.#jump.until ? this.#jump.load : 0);
    for (const [name, [, replicasMax]] of Object.entries(workloads)) {
      const own = [...this.#pods.values()].filter(({ metadata }) => metadata.labels!["app"] === name);
      const missing = Math.ceil(load * replicasMax) - own.length;
      if (missing > 0) this.#lastRise = this.seconds;
      for (let count = 0; count < missing; count++) this.#create(name as Workload);
      const ranked = own.map((each) => ({ each, rank: each.spec?.nodeName ? this.#random() : -1 }));
      const surplus = ranked.sort((a, b) => a.rank - b.rank).slice(0, Math.max(0, -missing));
      for (const { each } of surplus) this.#pods.delete(each.metadata.name);
    }
  }

  #create(workload: Workload): string {
    const name = `${workload}-${this.#podCount++}`;
    this.#pods.set(name, pod(name, workloads[workload][0], {}, workload));
    this.#createdAt.set(name, this.seconds);
    return name;
  }

  #boot(): void {
    for (const [name, at] of this.#joinsAt) {
      if (at > this.seconds) continue;
      this.#nodes.set(name, node(name));
      this.#joinsAt.delete(name);
    }
  }

  #schedule(): void {
    const pending = this.#pending();
    if (pending.length === 0) return;
    const scheduler = whatIfOf(this.#nodes.values(), this.#pods.values());
    for (const each of pending) {
      const name = each.metadata.name;
      const nodeName = scheduler.place(each);
      const isReplacement = this.#replacements.delete(name);
      if (nodeName !== undefined) this.#pods.set(name, { ...each, spec: { ...each.spec, nodeName }, status: {} });
      else if (isReplacement && this.#lastRise < this.seconds) this.report.violations.oscillations++;
      this.report.longestWaitSeconds = Math.max(
        this.report.longestWaitSeconds,
        this.seconds - this.#createdAt.get(name)!,
      );
    }
  }

  #carryOut({ changes, evictions }: ScalingPlan): void {
    for (const { machine, to } of changes) {
      if (to === "Starting") this.#createMachine(machine.name);
      if (to === "Gone") this.#nodes.delete(machine.name);
      if (to === "Deleting" && this.#podsOn(machine.name).length > 0) this.report.violations.brokenBudgets++;
    }
    for (const { pool: own, machine } of poolMachinesOf(this.#pools)) {
      const known = this.#nodes.get(machine.name);
      if (known) this.#nodes.set(machine.name, desiredNodeFor(own, machine, known));
      if (machine.state !== "Deleting") continue;
      this.#outcomes.set(machine.name, { verb: "delete", ...(this.#random() < 1 / 3 && { error: "try again" }) });
    }
    // Each workload has a budget of one pod, and a replacement takes one step.
    for (const [workload, [first]] of Map.groupBy(evictions, ({ metadata }) => metadata.labels!["app"] as Workload)) {
      this.#pods.delete(first.metadata.name);
      this.#replacements.add(this.#create(workload));
      this.report.evictions++;
    }
  }

  /** Half of the failures are errors. In the other half, the provider reports a machine that never joins. */
  #createMachine(name: string): void {
    const luck = this.#random();
    this.#outcomes.set(name, { verb: "create", ...(luck < 1 / 6 && { error: "sold out" }) });
    if (luck >= 1 / 3) this.#joinsAt.set(name, this.seconds + bootSeconds);
    this.report[luck >= 1 / 3 ? "created" : "failed"]++;
  }

  #check(): void {
    const { report } = this;
    const poolMachines = poolMachinesOf(this.#pools);
    const nowMs = startMs + this.seconds * 1000;
    report.nodesMax = Math.max(report.nodesMax, this.#nodes.size);
    const canGrow = this.#pools.some(
      ({ spec, status }) => status!.machines!.length < spec.maxNodes && !(Date.parse(status!.retryTime ?? "") > nowMs),
    );
    const neededCpu = this.#pending().reduce(
      (sum, { spec }) => sum + cpuOf(spec.containers[0]!.resources!.requests!["cpu"]!),
      0,
    );
    const comingCpu = 4 * poolMachines.filter(({ machine }) => machine.state === "Starting").length;
    const old = this.#pending().filter(({ metadata }) => !this.#replacements.has(metadata.name));
    if (canGrow && this.#replacements.size === 0 && neededCpu > comingCpu)
      report.violations.pendingTooLong += old.length;
    for (const { pool: own, machine } of poolMachines) {
      const isEmpty = this.#nodes.has(machine.name) && this.#podsOn(machine.name).length === 0;
      const isSpare =
        machine.state !== "Deleting" && own.status!.nodes! > own.spec.minNodes && machine.state !== "Starting";
      if (!isEmpty || !isSpare) this.#emptySince.delete(machine.name);
      else if (!this.#emptySince.has(machine.name)) this.#emptySince.set(machine.name, this.seconds);
      const cooled =
        (Date.parse(own.status!.lastScaleUpTime ?? "") - startMs) / 1000 + own.spec.scaleDown.cooldownSeconds;
      const due = Math.max(cooled, (this.#emptySince.get(machine.name) ?? Infinity) + own.spec.scaleDown.idleSeconds);
      // One step each to mark, to cordon and to delete.
      if (this.seconds > due + 3 * stepSeconds) report.violations.idleTooLong++;
    }
  }

  #pending(): readonly Pod[] {
    return [...this.#pods.values()].filter(({ spec }) => !spec?.nodeName);
  }

  #podsOn(name: string): readonly Pod[] {
    return [...this.#pods.values()].filter(({ spec }) => spec?.nodeName === name);
  }
}

const cpuOf = (text: string): number => (text.endsWith("m") ? Number.parseInt(text, 10) / 1000 : Number(text));
