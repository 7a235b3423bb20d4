/** Three servers with a floating API address. This process is a client on their network segment. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { MemberInfo } from "#cluster/membership/index.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { eventually } from "../support/eventually.ts";
import { agentPath, Cluster, kubectlPath, run } from "./harness.ts";

export const floatingAddress = "192.168.78.200";

export class FloatingCluster implements AsyncDisposable {
  readonly #segment = new NetworkSegment(3);
  /** Changes to `flags` apply at the node's next start. */
  readonly servers = this.#segment.machines.map((machine) => {
    const flags = ["--node-name", machine.name, "--runtime", "simulated", "--external-ips", "192.168.78.0/24"];
    if (machine.number === 1) flags.push("--api-address", floatingAddress);
    return { machine, flags, node: new Cluster(flags, { bind: "0.0.0.0", wrap: machine.inside }) };
  });
  readonly #directory = this.servers[0]!.node.dataDirectory;
  readonly env = { KUBECONFIG: join(this.#directory, "laptop.yaml"), KUBECACHEDIR: join(this.#directory, "kubectl") };

  async start(): Promise<void> {
    const { node: first, machine } = this.servers[0]!;
    await first.start();
    const token = (await first.cli(["token", "create", "--uses", "2"])).stdout.trim();
    await Promise.all(this.servers.slice(1).map(({ node }) => node.join(machine.address, token)));
    writeFileSync(this.env.KUBECONFIG, (await first.cli(["kubeconfig"])).stdout);
  }

  agent(...words: readonly string[]) {
    return run([agentPath, ...words], { env: this.env });
  }

  kubectl(...words: readonly string[]) {
    return run([kubectlPath ?? "kubectl", ...words], { env: this.env });
  }

  /** Waits until the cluster can lose any server, and returns the server that holds the address. */
  holder() {
    const find = async () => {
      const members = JSON.parse((await this.kubectl("get", "--raw", "/kubun/v1/members")).stdout) as MemberInfo[];
      const isRedundant = members.every(({ role, isActive }) => role === "leader" || (role === "voter" && isActive));
      const holder = isRedundant ? members.find(({ apiAddress }) => apiAddress) : undefined;
      return this.servers.find(({ machine }) => machine.name === holder?.name);
    };
    return eventually("three voters, of which one holds the address", find, 90_000, 500);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.servers.map(({ node }) => node[Symbol.asyncDispose]()));
    this.#segment[Symbol.dispose]();
  }
}
