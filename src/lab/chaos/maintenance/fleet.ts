/** The machines of a maintenance run, and what an outside client can observe of their cluster. */
import { copyFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { errorMessage, sleep, type World } from "#lib/base/index.ts";
import { Agent } from "../agent.ts";
import { createAdminRequester } from "../api-request.ts";
import type { NetworkSegment } from "../segment.ts";

export interface MaintenanceClusterOptions {
  readonly world: World;
  readonly segment: NetworkSegment;
  readonly directory: string;
  readonly logDirectory: string;
  /** Path of the binary under test. */
  readonly binary: string;
}

export interface CommandResult {
  readonly isSuccess: boolean;
  /** Standard output and standard error. */
  readonly output: string;
}

export interface ClusterState {
  readonly members: readonly { readonly name: string; readonly role: string; readonly requestedRole: string }[];
  readonly voters: readonly string[];
  readonly nodes: readonly { readonly name: string; readonly isReady: boolean; readonly isCordoned: boolean }[];
  readonly pods: readonly { readonly name: string; readonly node: string | undefined; readonly isReady: boolean }[];
  /** The node that stores the application's volume. */
  readonly volumeNode: string | undefined;
  /** Oldest first. */
  readonly backups: readonly { readonly name: string; readonly isIntact: boolean }[];
  /** The volume moves, backups, restores, CA rotations and upgrades in progress. */
  readonly activities: readonly string[];
}

/** A root cause in the output of `agent status`. */
export interface ReportedProblem {
  readonly id: string;
  readonly code: string;
  readonly what: string;
  readonly detail?: string;
  readonly remedy: string;
  readonly command?: string;
  readonly consequences?: readonly ReportedProblem[];
}

/** The fields that the run reads from objects of any kind. */
interface ListedObject {
  readonly metadata: { readonly name: string; readonly deletionTimestamp?: string };
  readonly spec: {
    readonly nodeName?: string;
    readonly unschedulable?: boolean;
    readonly nodeAffinity?: { required: { nodeSelectorTerms: { matchExpressions: { values: string[] }[] }[] } };
  };
  readonly status?: {
    readonly phase?: string;
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
    readonly lostCopies?: readonly unknown[];
  };
}

const finalPhases = ["Succeeded", "Completed", "PartiallyFailed", "Failed"];
const pollMs = 300;

export class MaintenanceCluster {
  readonly machines: readonly Agent[];
  /** The machines that belong to the cluster, according to the commands that have reported success. */
  readonly members = new Set<Agent>();
  /** The binary that all members should be running. */
  release: string;
  readonly #options: MaintenanceClusterOptions;

  constructor(options: MaintenanceClusterOptions) {
    const { world, segment, directory, logDirectory, binary } = options;
    this.#options = options;
    this.release = binary;
    this.machines = segment.machines.map((machine) => {
      const logFile = join(logDirectory, `${machine.name}.log`);
      const command = [this.binaryOf(machine)];
      return new Agent({ world, machine, command, directory, logFile, flags: [], hasOwnDisk: true, isDetached: true });
    });
    for (const agent of this.machines) this.installRelease(agent);
  }

  /** Each machine has its own copy, because an upgrade replaces it. */
  binaryOf({ name }: { readonly name: string }): string {
    return join(this.#options.directory, name, "agent");
  }

  installRelease(agent: Agent): void {
    rmSync(this.binaryOf(agent), { force: true });
    copyFileSync(this.release, this.binaryOf(agent));
  }

  get running(): readonly Agent[] {
    return [...this.members].filter(({ isUp }) => isUp);
  }

  /** Runs an `agent` command on a machine, for that machine's node. `signal` kills the command. */
  async command(agent: Agent, words: readonly string[], signal?: AbortSignal): Promise<CommandResult> {
    const { exitCode, stdout, stderr } = await this.#attempt(agent, words, signal);
    return { isSuccess: exitCode === 0, output: `${stdout}${stderr}`.trim() };
  }

  /** Rejects if the command fails. */
  async must(agent: Agent, words: readonly string[]): Promise<void> {
    const { isSuccess, output } = await this.command(agent, words);
    if (!isSuccess) throw new Error(`"agent ${words.join(" ")}" failed on ${agent.name}: ${output}`);
  }

  async problems(agent = this.running[0]!): Promise<readonly ReportedProblem[]> {
    const { exitCode, stdout } = await this.#attempt(agent, ["status", "-o", "json"]);
    const { problems } = JSON.parse(stdout) as { readonly problems: readonly ReportedProblem[] };
    if (exitCode !== 0 && problems.length === 0)
      throw new Error(`the status is unhealthy without a problem: ${stdout}`);
    return problems;
  }

  #attempt(agent: Agent, words: readonly string[], signal?: AbortSignal) {
    return agent.attempt(["env", `KUBECONFIG=${agent.kubeconfig}`, this.binaryOf(agent), ...words], signal);
  }

  /** Rejects without a quorum, because the lists are linearizable. */
  async state(): Promise<ClusterState> {
    const [agent] = this.running;
    if (agent === undefined) throw new Error("no member is running");
    const get = async <T>(path: string): Promise<T> => {
      const response = await createAdminRequester(agent)(agent.machine.address, path, { method: "GET" });
      if (!response.ok)
        throw new Error(`${agent.name} answered ${response.status} for ${path}: ${await response.text()}`);
      return (await response.json()) as T;
    };
    const list = async (path: string) => (await get<{ readonly items: readonly ListedObject[] }>(path)).items;
    const listOwn = (plural: string) => list(`/apis/kubun.dev/v1alpha1/${plural}`);
    // Read first, so that the local replica is up to date for the member list.
    const nodes = await list("/api/v1/nodes");
    const [members, pods, volumes, backups, moves, restores, { replacements }, { upgrade }] = await Promise.all([
      get<ClusterState["members"]>("/kubun/v1/members"),
      list("/api/v1/namespaces/default/pods"),
      list("/api/v1/persistentvolumes"),
      listOwn("backups"),
      listOwn("volumemoves"),
      listOwn("restores"),
      get<{ readonly replacements: readonly unknown[] }>("/kubun/v1/certificates/nodes"),
      get<{ readonly upgrade?: { readonly phase: string } }>("/kubun/v1/upgrade"),
    ]);
    const unfinished = [...backups, ...moves, ...restores].filter(
      ({ status }) => !finalPhases.includes(status?.phase ?? ""),
    );
    return {
      members,
      voters: members.filter(({ role }) => role === "leader" || role === "voter").map(({ name }) => name),
      nodes: nodes.map((node) => ({
        name: node.metadata.name,
        isReady: isReady(node),
        isCordoned: node.spec.unschedulable === true,
      })),
      pods: pods.map((pod) => ({ name: pod.metadata.name, node: pod.spec.nodeName, isReady: isReady(pod) })),
      volumeNode: volumes[0]?.spec.nodeAffinity?.required.nodeSelectorTerms[0]?.matchExpressions[0]?.values[0],
      backups: backups.map(({ metadata: { name }, status }) => ({
        name,
        isIntact: status?.phase === "Completed" && !status.lostCopies?.length,
      })),
      activities: [
        ...unfinished.map(({ metadata }) => metadata.name),
        ...replacements.map(() => "a CA rotation"),
        ...(upgrade && ["preparing", "upgrading", "rollingBack"].includes(upgrade.phase)
          ? [`an upgrade (${upgrade.phase})`]
          : []),
      ],
    };
  }

  /** Repeats `check` until it resolves. After `withinMs`, rejects with `failure` and the last error. */
  async eventually<T>(failure: string, withinMs: number, check: () => Promise<T>): Promise<T> {
    const { clock } = this.#options.world;
    for (const endMs = clock.monotonicMs() + withinMs; ; await sleep(clock, pollMs)) {
      try {
        return await check();
      } catch (error) {
        if (clock.monotonicMs() > endMs) throw new Error(`${failure}: ${errorMessage(error)}`, { cause: error });
      }
    }
  }

  /** Boots all members that are off, and restarts the agents that have exited. */
  async startMembers(): Promise<void> {
    const stopped = [...this.members].filter(({ isUp }) => !isUp);
    for (const agent of stopped) agent.powerOn();
    await Promise.all(stopped.map((agent) => agent.restart()));
  }

  /** Erases a machine, so that nothing on it can help the cluster any more. It can join again as a new node. */
  async erase(agent: Agent): Promise<void> {
    this.members.delete(agent);
    await agent.powerOff();
    await agent.loseDisk();
  }
}

const isReady = ({ metadata, status }: ListedObject): boolean =>
  !metadata.deletionTimestamp &&
  (status?.conditions ?? []).some((each) => each.type === "Ready" && each.status === "True");
