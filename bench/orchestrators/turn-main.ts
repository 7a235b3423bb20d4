/** Measures one orchestrator. `isolation.ts` starts this script in new namespaces. */
import { writeFileSync } from "node:fs";
import { eventually } from "#test/support/eventually.ts";
import { timeMs } from "../support/timing.ts";
import { resultsPath, setUpNamespaces } from "../upstream/isolation.ts";
import { commandsByPid, measureUsage, type Usage } from "../upstream/usage.ts";
import { httpdCommandLine } from "../upstream/workloads.ts";
import { prepareOrchestrator, type WebService } from "./systems.ts";

export interface OrchestratorRun {
  readonly system: keyof typeof prepareOrchestrator;
  readonly replicas: number;
  /** How long the system settles, and then how long its usage is measured. */
  readonly seconds: number;
}

export type OrchestratorResults = Awaited<ReturnType<typeof measure>>;

const [directory = "", input = ""] = process.argv.slice(2);
const { system, replicas, seconds } = JSON.parse(input) as OrchestratorRun;
const timeoutMs = 180_000;

await setUpNamespaces(directory);
const orchestrator = await prepareOrchestrator[system](directory);
writeFileSync(resultsPath(directory), JSON.stringify(await measure().finally(() => orchestrator.stop())));
process.exit(0);

async function measure() {
  const single: WebService = { replicas: 1, version: 1, hasHealthCheck: true };
  const scaled = { ...single, replicas };
  const firstMs = await timeMs(() => orchestrator.start().then(() => deploy(single)));
  const one = await settledUsage(single);
  const scaleMs = await timeMs(() => deploy(scaled));
  const many = await settledUsage(scaled);
  // With a health check, Swarm would wait for a whole check interval in each batch.
  const updateMs = await timeMs(() => deploy({ replicas, version: 2, hasHealthCheck: false }));
  return {
    "start → first container, s": firstMs / 1000,
    [`scale to ${replicas} containers, s`]: scaleMs / 1000,
    "rolling update, s": updateMs / 1000,
    "memory with 1 container, MB": one.memoryMegabytes,
    [`memory with ${replicas} containers, MB`]: many.memoryMegabytes,
    "CPU with 1 container, % of a core": one.cpuPercent,
    [`CPU with ${replicas} containers, % of a core`]: many.cpuPercent,
  };
}

async function deploy(service: WebService): Promise<void> {
  await eventually("the service is accepted", () => orchestrator.apply(service).then(() => true), timeoutMs, 20);
  await eventually(`${JSON.stringify(service)} runs`, async () => isRunning(service), timeoutMs, 50);
}

/** Reads the process list, because each system has its own definition of "running", and its own cost of polling. */
function isRunning(service: WebService): boolean {
  const commands = [...commandsByPid().values()];
  const count = (version: number) => commands.filter((command) => command === httpdCommandLine(version)).length;
  return count(service.version) === service.replicas && count(service.version - 1) === 0;
}

async function settledUsage(service: WebService): Promise<Usage> {
  await Bun.sleep(seconds * 1000);
  const usage = await measureUsage(directory, seconds);
  if (!isRunning(service)) throw new Error("containers exited during the measurement");
  return usage;
}
