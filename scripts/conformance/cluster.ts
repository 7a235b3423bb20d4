/** Starts the cluster under test: nodes in network namespaces, with a DNS server and a registry on their gateway. */
import { copyFileSync, createWriteStream, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { type IpFamily, joinHostPort } from "#lib/base/index.ts";
import { Agent, gatewayAddress, NetworkSegment, startAgentCluster } from "#lab/chaos/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { agentRootfsTar } from "#node/runtime/docker/io.ts";
import { siteBehind } from "#test/hosts/internet.ts";
import { startDocker, writeRunc } from "#test/support/docker.ts";
import { mustRun, run } from "../run.ts";
import { startNameServer } from "./name-server.ts";
import { registryNames, startRegistry } from "./registry.ts";

export interface ClusterOptions {
  readonly nodes: number;
  readonly families: readonly IpFamily[];
  /** Extra flags for every agent. */
  readonly agentFlags: readonly string[];
  /** Output directory for the kubeconfig and the agent logs. */
  readonly results: string;
  /** Runs the nodes as Docker containers with `agent local`. */
  readonly isInDocker: boolean;
  /** Adds a worker behind a masquerading router. */
  readonly hasNatWorker?: boolean;
}

export interface Cluster extends AsyncDisposable {
  readonly kubeconfig: string;
  /** Returns the nodes whose agent exited unexpectedly. */
  crashed(): Promise<readonly string[]>;
}

const podCidrs = { IPv4: "10.42.0.0/16", IPv6: "fd00:42::/56" } as const;
/** A spec assigns external IPs from these documentation ranges. By default, kubun allows no external IPs. */
const externalIps = "203.0.113.0/24,2001:db8::/96";
const driverDirectory = "/var/lib/kubelet";
const builtAgent = resolve(import.meta.dir, "..", "..", "dist", "agent");

/** Starts the cluster and waits until all agents are ready. Needs root, and dedicated network and mount namespaces. */
export async function startCluster(options: ClusterOptions): Promise<Cluster> {
  const { nodes, families, results, isInDocker } = options;
  await using stack = new AsyncDisposableStack();
  const directory = mkdtempSync(join(tmpdir(), "kubun-conformance-"));
  stack.defer(() => rmSync(directory, { recursive: true, force: true }));
  // The registry and the DNS server support only IPv4.
  const segment = stack.use(
    new NetworkSegment(isInDocker ? 0 : nodes + (options.hasNatWorker ? 1 : 0), {
      families: [...new Set([...families, "IPv4" as const])],
    }),
  );
  const authorityFile = join(directory, "registry-ca.crt");
  stack.use(await startRegistry({ address: gatewayAddress, authorityFile }));
  stack.use(await startNameServer(gatewayAddress, new Map(registryNames.map((name) => [name, gatewayAddress]))));
  await prepareMounts(directory);

  // Run a copy, so that `dist/agent` can be rebuilt during the run.
  const binary = join(directory, "agent");
  copyFileSync(builtAgent, binary);
  const kubeconfig = join(results, "kubeconfig");
  const site = { stack, directory, binary, authorityFile, kubeconfig };
  const crashed = isInDocker ? await startInDocker(site, options) : await startOnSegment(segment, site, options);
  const parts = stack.move();
  return { kubeconfig, crashed, [Symbol.asyncDispose]: () => parts.disposeAsync() };
}

/** Shared setup for both process and Docker nodes. */
interface Site {
  /** Collects the nodes' cleanup functions. */
  readonly stack: AsyncDisposableStack;
  readonly directory: string;
  readonly binary: string;
  /** CA certificate that signed the registry's certificate. */
  readonly authorityFile: string;
  /** The administrator's kubeconfig is written to this path. */
  readonly kubeconfig: string;
}

async function startOnSegment(
  segment: NetworkSegment,
  site: Site,
  options: ClusterOptions,
): Promise<Cluster["crashed"]> {
  const { stack, directory, binary, authorityFile, kubeconfig } = site;
  const { families, results } = options;
  // One spec connects to kube-proxy's ports, which are closed by default.
  const agentFlags = ["--external-ips", externalIps, "--proxy-health-address", "127.0.0.1", ...options.agentFlags];
  // The mount propagation spec enters the mount namespace of a process named kubelet, and a kubelet takes that name only
  // with the default driver directory. All nodes share one mount namespace, so one such kubelet is enough.
  const firstNodeFlags = [
    "--pod-cidr",
    families.map((family) => podCidrs[family]).join(),
    "--driver-dir",
    driverDirectory,
  ];
  const world = createSystemWorld({ level: "error" });
  const command = ["env", `NODE_EXTRA_CA_CERTS=${authorityFile}`, binary];
  const agentOn = (machine: NetworkSegment["machines"][number]) => {
    const logFile = join(results, `${machine.name}.log`);
    const flags = machine === segment.machines[0] ? [...firstNodeFlags, ...agentFlags] : agentFlags;
    return new Agent({ world, machine, command, directory: directory, flags, logFile });
  };
  const router = segment.machines[options.nodes];
  const home = router && stack.use(await siteBehind(router, { name: "home" }));
  const agents = [...segment.machines.slice(0, options.nodes), ...(home?.machines ?? [])].map(agentOn);
  stack.defer(async () => {
    await Promise.all(agents.map((agent) => remove(agent, binary)));
  });
  await startAgentCluster(agents);

  const own = await Bun.file(agents[0]!.kubeconfig).text();
  writeFileSync(kubeconfig, own.replaceAll("127.0.0.1:", joinHostPort(agents[0]!.machine.address, "")), {
    mode: 0o600,
  });
  return async () => agents.filter(({ isUp }) => !isUp).map(({ name }) => name);
}

/** Uses the normal node image, with the registry's CA added. */
async function startInDocker(site: Site, { nodes, results }: ClusterOptions): Promise<Cluster["crashed"]> {
  const { stack, directory, binary, authorityFile, kubeconfig } = site;
  await writeRunc(directory);
  process.env.PATH = `${directory}:${process.env.PATH}`;
  process.env.DOCKER_HOST = stack.use(await startDocker("--network")).host;
  const root = join(directory, "root.tar");
  await pipeline(Readable.from(agentRootfsTar(binary)), createWriteStream(root));
  await mustRun(["tar", "-rf", root, "-C", directory, basename(authorityFile)]);
  await mustRun(["docker", "import", "--change", `ENV NODE_EXTRA_CA_CERTS=/${basename(authorityFile)}`, root, "node"]);
  rmSync(kubeconfig, { force: true });
  await mustRun([binary, "local", "create", "--nodes", String(nodes), "--image", "node", "--kubeconfig", kubeconfig]);
  const names = Array.from({ length: nodes }, (_, at) => `kubun-local-${at + 1}`);
  stack.defer(async () => {
    for (const name of names)
      await run(["sh", "-c", 'docker logs "$0" >"$1" 2>&1', name, join(results, `${name}.log`)]);
    await run([binary, "local", "delete", "--yes", "--kubeconfig", kubeconfig]);
  });
  return async () => {
    const states = await mustRun(["docker", "inspect", "--format", "{{.State.Running}} {{.RestartCount}}", ...names]);
    return names.filter((_, at) => states.split("\n")[at] !== "true 0");
  };
}

/** Gives this mount namespace its own resolv.conf and driver directory, and shared mount propagation, as on a real node. */
async function prepareMounts(directory: string): Promise<void> {
  const resolvConf = join(directory, "resolv.conf");
  writeFileSync(resolvConf, `nameserver ${gatewayAddress}\n`);
  await mustRun(["mount", "--bind", resolvConf, "/etc/resolv.conf"]);
  mkdirSync(driverDirectory, { recursive: true });
  await mustRun(["mount", "-t", "tmpfs", "drivers", driverDirectory]);
  await mustRun(["mount", "--make-rshared", "/"]);
}

/** Containers outlive their agent, so `agent reset` must stop them. */
async function remove(agent: Agent, binary: string): Promise<void> {
  await agent.signal("SIGTERM");
  const { code, stderr } = await run(
    agent.machine.inside([binary, "reset", "--yes", "--delete-volumes", "--data-dir", agent.dataDirectory]),
  );
  if (code !== 0) console.log(`agent reset on ${agent.name} failed: ${stderr}`);
}
