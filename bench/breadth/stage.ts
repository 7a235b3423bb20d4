/** What a group of workloads uses to run and time its commands. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { formatValue } from "#scripts/bench/result-tables.ts";
import { cachedCondaBinary, cachedTool } from "#scripts/tools.ts";
import { agentPath } from "#test/support/cluster.ts";
import { timeMs } from "../support/timing.ts";
import type { SystemCgroup } from "../upstream/usage.ts";
import type { GroupName } from "./groups.ts";
import { Inputs } from "./inputs.ts";

export const turnSystems = ["kubun", "upstream", "docker"] as const;

export interface BreadthTurn {
  readonly system: (typeof turnSystems)[number];
  readonly group: GroupName;
  readonly seed: number;
  /** Multiplies the large inputs. With 0, they are skipped. */
  readonly scale: number;
}

export interface Sample {
  /** One of `turnSystems`, or a plain tool. */
  readonly system: string;
  readonly work: string;
  readonly input: string;
  readonly client: string;
  readonly seconds: number;
  readonly clientCpuSeconds: number;
  /** The server's CPU time, and its greatest anonymous memory. A plain tool has no server. */
  readonly cpuSeconds?: number;
  readonly megabytes?: number;
}

export interface Size {
  readonly count: number;
  readonly input: string;
  readonly rounds: number;
}

/** A shell script, or a function. */
type Step = string | (() => Promise<unknown>);

export interface Workload {
  /** By client, or by plain tool. Only kubun is asked through `agent` and the dashboard. */
  readonly clients: Readonly<Record<string, Step>>;
  readonly tools?: Readonly<Record<string, Step>>;
  /** These two are not timed. `after` must fail unless the work was done. */
  readonly before?: Step;
  readonly after?: Step;
}

/** A small input takes little more than a client's start, so its figures are those of the median round. */
const smallRounds = 5;
const memoryPeriodMs = 50;

export class Stage {
  readonly samples: Sample[] = [];
  readonly turn: BreadthTurn;
  readonly inputs: Inputs;
  /** The working directory of scripts. It is on the same disk as the system's data. */
  readonly directory = "/var/lib/breadth";
  /** Scripts also get `$RUN`, a name that is new for each timed run. */
  readonly env: Record<string, string | undefined>;
  /** A prefix for commands, which lets them reach the system. */
  inside: readonly string[] = [];
  /** Set once the system has started. */
  cgroup!: SystemCgroup;
  #runs = 0;

  constructor(turn: BreadthTurn) {
    this.turn = turn;
    this.inputs = new Inputs(turn.seed);
    mkdirSync(this.directory);
    const programs = [
      agentPath,
      cachedTool("kubectl"),
      cachedTool("docker-compose"),
      cachedCondaBinary("kubernetes-helm"),
    ];
    const directories = programs.flatMap((path) => (path ? [dirname(path)] : []));
    this.env = { PATH: [...directories, process.env.PATH].join(":"), HOME: this.directory };
  }

  /** Returns the small size and the scaled large one. */
  sizes(unit: string, small: number, large: number): readonly Size[] {
    const singular = unit.replace(/^(\w+)s$/, "$1");
    const sizeOf = (count: number, rounds: number): Size => ({
      count,
      rounds,
      input: `${formatValue(count)} ${count === 1 ? singular : unit}`,
    });
    const scaled = Math.ceil(large * this.turn.scale);
    return [sizeOf(small, smallRounds), ...(scaled > small ? [sizeOf(scaled, 1)] : [])];
  }

  /** Writes JSON, which is also YAML. */
  write(name: string, content: object): void {
    mkdirSync(dirname(join(this.directory, name)), { recursive: true });
    writeFileSync(join(this.directory, name), JSON.stringify(content));
  }

  /** Starts a program in the background. */
  spawn(script: string): Bun.Subprocess<"ignore", "ignore", "pipe"> {
    const command = [...this.inside, "bash", "-euo", "pipefail", "-c", script];
    return Bun.spawn(command, { cwd: this.directory, env: this.env, stdio: ["ignore", "ignore", "pipe"] });
  }

  /** Returns the CPU seconds of a script, and 0 for a function. */
  async run(step: Step): Promise<number> {
    if (typeof step !== "string") return step().then(() => 0);
    const child = this.spawn(step);
    const [code, errors] = await Promise.all([child.exited, child.stderr.text()]);
    if (code !== 0) throw new Error(`${step}: exit code ${code}\n${errors}`);
    return Number(child.resourceUsage()!.cpuTime.total) / 1e6;
  }

  async time(work: string, { input, rounds }: Size, { clients, tools = {}, before, after }: Workload): Promise<void> {
    const { system } = this.turn;
    const own = Object.entries(clients).filter(([name]) => system === "kubun" || !/^(agent|dashboard)$/.test(name));
    for (const [client, step] of [...own, ...(system === "kubun" ? Object.entries(tools) : [])]) {
      const measured = [];
      for (let round = 0; round < rounds; round++) {
        this.env["RUN"] = `run${++this.#runs}`;
        if (before) await this.run(before);
        measured.push(await this.#measure(step));
        if (after && client in clients) await this.run(after);
      }
      const { server, ...median } = measured.toSorted((a, b) => a.seconds - b.seconds)[rounds >> 1]!;
      this.samples.push({
        work,
        input,
        client,
        ...median,
        ...(client in clients ? { system, ...server } : { system: client }),
      });
      console.error(`  ${work}, ${input}, ${client}: ${formatValue(median.seconds)} s`);
    }
  }

  async #measure(step: Step) {
    const { cgroup } = this;
    let megabytes = cgroup.anonymousMegabytes();
    const sampling = setInterval(() => (megabytes = Math.max(megabytes, cgroup.anonymousMegabytes())), memoryPeriodMs);
    const startCpuMs = cgroup.cpuMs();
    let clientCpuSeconds = 0;
    const ms = await timeMs(async () => (clientCpuSeconds = await this.run(step))).finally(() =>
      clearInterval(sampling),
    );
    const server = { cpuSeconds: (cgroup.cpuMs() - startCpuMs) / 1000, megabytes };
    return { seconds: ms / 1000, clientCpuSeconds, server };
  }
}
