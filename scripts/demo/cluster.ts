/** The demo's interface to a cluster, whose nodes are either local processes or Docker containers. */
import { resolve } from "node:path";
import type { ReplicaStatus } from "#app/index.ts";
import { run } from "../run.ts";
import { dim, demoStepMsMax } from "./terminal.ts";

export const agentPath = resolve(process.platform === "win32" ? "dist/agent.exe" : "dist/agent");

export interface DemoCluster {
  /** The first node exposes its ports on 127.0.0.1. */
  readonly nodes: readonly DemoNode[];
  readonly httpsPort: number;
  /** Starts the cluster, and returns a CLI that is connected to it. */
  up(): Promise<AgentCli>;
  /** Adds nodes until there are three. */
  grow(): Promise<void>;
  lastLogLines(): Promise<string>;
  /** Lets the nodes outlive the demo. */
  leaveRunning(): KeptCluster;
  /** Removes containers, rules and files. Returns a message for each thing that could not be removed. */
  remove(): Promise<readonly string[]>;
}

export interface KeptCluster {
  readonly kubeconfig: string;
  /** Extra flags for `agent image load`. */
  readonly imageFlags: string;
  /** Shell command that removes the cluster. */
  readonly removal: string;
}

export interface DemoNode {
  readonly name: string;
  readonly agent: AgentCli;
  /** Kills the node, and prints the equivalent shell command. */
  kill(): Promise<void>;
  restart(): Promise<void>;
}

/** Runs `agent` commands. */
export class AgentCli {
  readonly #commandOf: (words: readonly string[]) => readonly string[];
  readonly #removal: AbortSignal;

  /** `removal` aborts when the cluster is being removed. */
  constructor(commandOf: (words: readonly string[]) => readonly string[], removal: AbortSignal) {
    this.#commandOf = commandOf;
    this.#removal = removal;
  }

  /** Prints the command and its output. */
  async show(words: readonly string[], { stdin }: { readonly stdin?: string } = {}): Promise<void> {
    console.log(dim(`$ agent ${words.join(" ")}`));
    const child = Bun.spawn([...this.#commandOf(words)], {
      stdio: [stdin === undefined ? "ignore" : new Blob([stdin]), "inherit", "inherit"],
      signal: this.#removal,
      timeout: demoStepMsMax,
    });
    if ((await child.exited) !== 0) throw new Error(`agent ${words.join(" ")} failed`);
  }

  /** Runs the command and returns its stdout. */
  async read(words: readonly string[], input: { readonly stdin?: string } = {}): Promise<string> {
    const { code, stdout, stderr } = await run(this.#commandOf(words), { ...input, timeoutMs: demoStepMsMax });
    if (code !== 0) throw new Error(`agent ${words.join(" ")} failed: ${stderr.trim()}`);
    return stdout;
  }

  /** Works only for a CLI that is connected to a node's data directory. */
  async replica(): Promise<ReplicaStatus> {
    // Ignore the exit code: it reports cluster problems, which are expected while the cluster changes.
    const { stdout } = await run(this.#commandOf(["status", "-o", "json"]));
    const { node } = JSON.parse(stdout) as { readonly node: { readonly replica?: ReplicaStatus } };
    if (node.replica === undefined) throw new Error("the node does not answer");
    return node.replica;
  }
}
