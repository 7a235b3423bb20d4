/** Runs the demo's nodes in Docker with `agent local`. Does not modify the user's kubeconfig. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "#test/support/free-ports.ts";
import { mustRun, run } from "../run.ts";
import { agentPath, AgentCli, type DemoCluster, type DemoNode, type KeptCluster } from "./cluster.ts";
import { waitFor } from "./terminal.ts";

export class DockerCluster implements DemoCluster {
  readonly httpsPort = freePort();
  /** Unique, so that cleanup never removes a cluster that an earlier demo left running. */
  readonly #name = `demo-${crypto.randomUUID().slice(0, 6)}`;
  readonly #directory = mkdtempSync(join(tmpdir(), "kubun-demo-"));
  readonly #kubeconfig = join(this.#directory, "kubeconfig");
  readonly #removal = new AbortController();
  readonly nodes = [1, 2, 3].map((number) => nodeIn(`kubun-${this.#name}-${number}`, this.#removal.signal));
  readonly #nodePort: number;

  /** `nodePort` is published on the host. */
  constructor(nodePort: number) {
    this.#nodePort = nodePort;
  }

  async up(): Promise<AgentCli> {
    const ports = {
      "api-port": freePort(),
      "http-port": freePort(),
      "https-port": this.httpsPort,
      port: this.#nodePort,
    };
    const flags = Object.entries(ports).map(([flag, port]) => `--${flag}=${port}`);
    const agent = new AgentCli(
      (words) => [agentPath, ...words, "--kubeconfig", this.#kubeconfig],
      this.#removal.signal,
    );
    await agent.show(["local", "create", this.#name, "--nodes", "3", ...flags]);
    return agent;
  }

  /** Does nothing, because `up` starts all three nodes. */
  async grow(): Promise<void> {}

  async lastLogLines(): Promise<string> {
    const logs = await Promise.all(this.nodes.map(({ name }) => run(["docker", "logs", "--tail", "12", name])));
    return logs
      .flatMap(({ code, stdout, stderr }, at) =>
        code === 0 ? `The log of ${this.nodes[at]!.name} ends with:\n${stdout}${stderr}` : [],
      )
      .join("\n");
  }

  leaveRunning(): KeptCluster {
    return { kubeconfig: this.#kubeconfig, imageFlags: "", removal: this.#deletion().join(" ") };
  }

  async remove(): Promise<readonly string[]> {
    this.#removal.abort();
    const { code, stderr } = await run(this.#deletion());
    if (code !== 0 && !stderr.includes("there is no cluster"))
      return [`${stderr.trim()}\nTry again with: ${this.#deletion().join(" ")}`];
    rmSync(this.#directory, { recursive: true, force: true });
    return [];
  }

  #deletion(): readonly string[] {
    return [agentPath, "local", "delete", this.#name, "--yes", "--kubeconfig", this.#kubeconfig];
  }
}

function nodeIn(name: string, removal: AbortSignal): DemoNode {
  const agent = new AgentCli((words) => ["docker", "exec", "--interactive", name, "/usr/bin/agent", ...words], removal);
  const docker = async (verb: string) => {
    console.log(`$ docker ${verb} ${name}`);
    await mustRun(["docker", verb, name]);
  };
  return {
    name,
    agent,
    kill: () => docker("kill"),
    async restart() {
      await docker("start");
      await waitFor(`${name} is ready`, () => agent.read(["get", "nodes"]).catch(() => undefined));
    },
  };
}
