/** The cluster under test: nodes in network namespaces, with a name server and a registry at their gateway. */
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { type IpFamily, joinHostPort } from "#lib/base/index.ts";
import { Agent, gatewayAddress, Segment, startAll } from "#lab/chaos/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { mustRun, run } from "../run.ts";
import { startNameServer } from "./name-server.ts";
import { registryNames, startRegistry } from "./registry.ts";

export interface ClusterOptions {
  readonly nodes: number;
  readonly families: readonly IpFamily[];
  /** Further flags of every agent. */
  readonly agentFlags: readonly string[];
  /** The folder that gets the kubeconfig and the logs of the agents. */
  readonly results: string;
}

export interface Cluster extends AsyncDisposable {
  readonly kubeconfig: string;
  /** Names of the nodes whose agent has ended by itself. */
  crashed(): readonly string[];
}

const podCidrs = { IPv4: "10.42.0.0/16", IPv6: "fd00:42::/56" } as const;
const builtAgent = resolve(import.meta.dir, "..", "..", "dist", "agent");

/** Needs root, and network and mount namespaces that no other program uses. Resolves when all agents are ready. */
export async function startCluster({ nodes, families, agentFlags, results }: ClusterOptions): Promise<Cluster> {
  await using stack = new AsyncDisposableStack();
  const folder = mkdtempSync(join(tmpdir(), "kubun-conformance-"));
  stack.defer(() => rmSync(folder, { recursive: true, force: true }));
  // The registry and the name server have IPv4 only.
  const segment = stack.use(new Segment(nodes, { families: [...new Set([...families, "IPv4" as const])] }));
  const clusterFlags = ["--pod-cidr", families.map((family) => podCidrs[family]).join()];
  const authorityFile = join(folder, "registry-ca.crt");
  stack.use(await startRegistry({ address: gatewayAddress, authorityFile }));
  stack.use(await startNameServer(gatewayAddress, new Map(registryNames.map((name) => [name, gatewayAddress]))));
  await prepareMounts(folder);

  // With a copy, `dist/agent` can be built again during the run.
  const binary = join(folder, "agent");
  copyFileSync(builtAgent, binary);
  const world = createSystemWorld({ level: "error" });
  const command = ["env", `NODE_EXTRA_CA_CERTS=${authorityFile}`, binary];
  const agents = segment.machines.map((machine) => {
    const logFile = join(results, `${machine.name}.log`);
    const flags = machine.number === 1 ? [...clusterFlags, ...agentFlags] : agentFlags;
    return new Agent({ world, machine, command, directory: folder, flags, logFile });
  });
  stack.defer(async () => void (await Promise.all(agents.map((agent) => remove(agent, binary)))));
  await startAll(agents);

  const kubeconfig = join(results, "kubeconfig");
  const own = await Bun.file(agents[0]!.kubeconfig).text();
  writeFileSync(kubeconfig, own.replaceAll("127.0.0.1:", joinHostPort(agents[0]!.machine.address, "")), {
    mode: 0o600,
  });
  const parts = stack.move();
  return {
    kubeconfig,
    crashed: () => agents.filter(({ isUp }) => !isUp).map(({ name }) => name),
    [Symbol.asyncDispose]: () => parts.disposeAsync(),
  };
}

/** Makes the mounts of this namespace like those of a node: its own name server, and mounts that propagate. */
async function prepareMounts(folder: string): Promise<void> {
  const resolvConf = join(folder, "resolv.conf");
  writeFileSync(resolvConf, `nameserver ${gatewayAddress}\n`);
  await mustRun(["mount", "--bind", resolvConf, "/etc/resolv.conf"]);
  await mustRun(["mount", "--make-rshared", "/"]);
}

/** Containers outlive their agent, so `agent reset` must end them. */
async function remove(agent: Agent, binary: string): Promise<void> {
  await agent.signal("SIGTERM");
  const { code, stderr } = await run(
    agent.machine.inside([binary, "reset", "--yes", "--delete-volumes", "--data-dir", agent.dataDirectory]),
  );
  if (code !== 0) console.log(`agent reset on ${agent.name} failed: ${stderr}`);
}
