/**
 * Fails one node's components in turn while clients use all of them. Only clients of the failing component may see
 * errors.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createSystemWorld } from "#lib/base/io.ts";
import { sleep, type World } from "#lib/base/index.ts";
import { RouteSocket } from "#lib/netlink/index.ts";
import { SeededRandom } from "#lab/sim/index.ts";
import { Agent, selfImage } from "./agent.ts";
import {
  type ComponentProbeResult,
  type ComponentProbe,
  componentProbes,
  type FaultDomain,
  repeatRequests,
} from "./component-probes.ts";
import { commandTimeoutMs } from "./programs.ts";
import type { Machine } from "./segment.ts";

export interface ComponentFaultsOptions {
  readonly forMs: number;
  /** Time between the starts of consecutive faults. */
  readonly everyMs: number;
  readonly seed: number;
  readonly command: readonly string[];
  /** How to control the agent that runs on a data directory. */
  readonly control: AgentControl;
  readonly onProgress: (words: string) => void;
}

export interface AgentControl {
  /** Lists the components that run in their own process. */
  processes(dataDirectory: string): Promise<readonly { readonly name: string; readonly pid: number }[]>;
  injectError(dataDirectory: string, part: string): Promise<void>;
  /** Builds the `kubun.local/agent` image from this binary. */
  buildSelfImage(dataDirectory: string): Promise<unknown>;
}

export interface ComponentFaultsReport {
  readonly seed: number;
  readonly seconds: number;
  readonly faults: Readonly<Record<string, number>>;
  readonly clients: readonly ClientReport[];
  /** Empty after a successful run. */
  readonly violations: readonly string[];
}

interface ClientReport {
  readonly name: string;
  readonly requests: number;
  /** Errors while the client's own component was failing. */
  readonly ownErrors: number;
  readonly longestMsDuringOthers: number;
}

interface Fault {
  readonly name: string;
  readonly part: FaultDomain;
  readonly inflict: (context: FaultContext) => Promise<void>;
}

interface FaultContext {
  readonly world: Pick<World, "clock">;
  readonly control: AgentControl;
  readonly dataDirectory: string;
}

/** The agent replaces a process that hangs for half a minute. */
const stopMs = 40_000;
const answersMin = 20;

async function signal(context: FaultContext, part: string, how: "SIGKILL" | "SIGSTOP"): Promise<number> {
  const processes = await context.control.processes(context.dataDirectory);
  const { pid } = processes.find(({ name }) => name === part)!;
  process.kill(pid, how);
  return pid;
}

const kill = (part: "kubelet" | "services"): Fault => ({
  name: `kill ${part}`,
  part,
  inflict: async (context) => {
    await signal(context, part, "SIGKILL");
  },
});

const stop = (part: "kubelet" | "services"): Fault => ({
  name: `stop ${part}`,
  part,
  async inflict(context) {
    const pid = await signal(context, part, "SIGSTOP");
    await sleep(context.world.clock, stopMs);
    const processes = await context.control.processes(context.dataDirectory);
    if (processes.some((each) => each.pid === pid)) process.kill(pid, "SIGCONT");
  },
});

const fail = (name: string, part: FaultDomain): Fault => ({
  name: `error in ${name}`,
  part,
  inflict: ({ control, dataDirectory }) => control.injectError(dataDirectory, name),
});

const faults: readonly Fault[] = [
  kill("kubelet"),
  kill("services"),
  stop("kubelet"),
  stop("services"),
  fail("scheduler", "scheduler"),
  fail("controller deployment-controller", "controllers"),
  fail("controller endpointslice-controller", "pods"),
];

export async function runComponentFaults(options: ComponentFaultsOptions): Promise<ComponentFaultsReport> {
  const { seed, forMs, everyMs, command, control, onProgress } = options;
  const world = createSystemWorld({ level: "error" });
  const directory = mkdtempSync(join(tmpdir(), "kubun-parts-"));
  const machine: Machine = { number: 1, name: "m1", address: "127.0.0.1", inside: (words) => words };
  const agent = new Agent({ world, machine, command, directory, flags: ["--bind", machine.address] });
  bringLoopbackUp();
  try {
    onProgress("starting an agent and a Deployment");
    await agent.start();
    await control.buildSelfImage(agent.dataDirectory);
    const clients = componentProbes(agent, await startWeb(agent, directory));
    const over = new AbortController();
    const answers = clients.map((client) => repeatRequests(world, client, over.signal));

    const random = new SeededRandom(seed);
    const startedMs = world.clock.monotonicMs();
    const inflicted: InjectedFault[] = [];
    while (world.clock.monotonicMs() - startedMs < forMs) {
      const beginMs = world.clock.monotonicMs();
      const fault = random.pick(faults);
      onProgress(`${fault.name}; ${Math.ceil((forMs - (beginMs - startedMs)) / 1000)} s to go`);
      await fault.inflict({ world, control, dataDirectory: agent.dataDirectory });
      await sleep(world.clock, Math.max(0, beginMs + everyMs - world.clock.monotonicMs()));
      inflicted.push({ fault, beginMs, endMs: world.clock.monotonicMs() });
    }
    over.abort();
    const seconds = Math.round((world.clock.monotonicMs() - startedMs) / 1000);
    const told = await Promise.all(answers);
    return { seed, seconds, ...checkFaultIsolation(clients, told, inflicted) };
  } finally {
    await agent.signal("SIGTERM");
    Bun.spawnSync([...command, "reset", "--yes", "--data-dir", agent.dataDirectory], { timeout: commandTimeoutMs });
    rmSync(directory, { recursive: true, force: true });
  }
}

export interface InjectedFault {
  readonly fault: Pick<Fault, "name" | "part">;
  readonly beginMs: number;
  readonly endMs: number;
}

/** Reports each error as a violation, unless the client's own component was failing at the time. */
export function checkFaultIsolation(
  clients: readonly Pick<ComponentProbe, "name" | "part">[],
  answers: readonly (readonly ComponentProbeResult[])[],
  inflicted: readonly InjectedFault[],
): Pick<ComponentFaultsReport, "faults" | "clients" | "violations"> {
  const violations: string[] = [];
  const reports = clients.map(({ name, part }, i): ClientReport => {
    const own = answers[i]!;
    const faultsDuring = ({ startedMs, tookMs }: ComponentProbeResult): readonly InjectedFault[] =>
      inflicted.filter(({ beginMs, endMs }) => startedMs < endMs && startedMs + tookMs > beginMs);
    const isOwn = (answer: ComponentProbeResult): boolean =>
      faultsDuring(answer).some(({ fault }) => fault.part === part);
    const others = own.filter((answer) => !isOwn(answer));
    for (const answer of others) {
      if (answer.error === undefined) continue;
      const during = faultsDuring(answer).map(({ fault }) => fault.name);
      violations.push(`${name}, during ${during.join(" and ") || "no fault"}: ${answer.error}`);
    }
    if (others.length < answersMin) violations.push(`${name}: only ${others.length} answers, which proves nothing`);
    return {
      name,
      requests: own.length,
      ownErrors: own.filter((each) => isOwn(each) && each.error !== undefined).length,
      longestMsDuringOthers: Math.round(Math.max(0, ...others.map(({ tookMs }) => tookMs))),
    };
  });
  const counts: Record<string, number> = {};
  for (const { fault } of inflicted) counts[fault.name] = (counts[fault.name] ?? 0) + 1;
  return { faults: counts, clients: reports, violations };
}

function bringLoopbackUp(): void {
  using route = new RouteSocket();
  route.setUp(route.link("lo")!.index);
}

/** Starts a pod, a Deployment and a Service, all named `web`. Returns the Service's cluster IP. */
async function startWeb(agent: Agent<Machine>, directory: string): Promise<string> {
  const labels = { app: "web" };
  const container = { name: "web", image: selfImage, imagePullPolicy: "IfNotPresent", args: ["hello"] };
  const metadata = { name: "web", labels };
  const template = { metadata: { labels }, spec: { containers: [container] } };
  const items = [
    { apiVersion: "v1", kind: "Pod", metadata, spec: { containers: [container] } },
    { apiVersion: "apps/v1", kind: "Deployment", metadata, spec: { selector: { matchLabels: labels }, template } },
    {
      apiVersion: "v1",
      kind: "Service",
      metadata,
      spec: { selector: labels, ports: [{ port: 80, targetPort: 8080 }] },
    },
  ];
  const path = join(directory, "web.json");
  writeFileSync(path, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  await agent.run(["apply", "-f", path]);
  await agent.run(["wait", "pod/web", "--for=condition=Ready", "--timeout=120s"]);
  await agent.run(["wait", "deployment/web", "--for=condition=Available", "--timeout=120s"]);
  const service = JSON.parse(await agent.run(["get", "service", "web", "-o", "json"])) as {
    spec: { clusterIP: string };
  };
  await bothAnswer(service.spec.clusterIP);
  return service.spec.clusterIP;
}

/** Waits until both pods respond. Pods without a probe are ready before they listen. */
async function bothAnswer(address: string): Promise<void> {
  const pods = new Set<string>();
  const signal = AbortSignal.timeout(120_000);
  while (pods.size < 2) {
    signal.throwIfAborted();
    const init = { headers: { connection: "close" }, keepalive: false, signal };
    const response = await fetch(`http://${address}/`, { ...init, proxy: false }).catch(() => Bun.sleep(50));
    if (response) pods.add(((await response.json()) as { readonly pod: string }).pod);
  }
}
