/** Measures one system under load. `isolation.ts` starts this script in new namespaces. */
import { existsSync, writeFileSync } from "node:fs";
import { eventually } from "#test/support/eventually.ts";
import { nodeAddress, resultsPath, setUpNamespaces } from "../upstream/isolation.ts";
import { startWithoutPods } from "../upstream/node-measurements.ts";
import { prepareSystem } from "../upstream/systems.ts";
import { measureUsage } from "../upstream/usage.ts";
import { type LoadSize, startLoad } from "./load.ts";
import { mountTracedDisk } from "./traced-disk.ts";

export interface InUseRun {
  readonly system: "kubun" | "upstream";
  readonly size: LoadSize;
  readonly minutes: number;
  /** Created once this system carries its load. */
  readonly readyFile: string;
  /** The run waits for these files, so that no system is measured while another starts. */
  readonly allReadyFiles: readonly string[];
}

export type InUseResults = Awaited<ReturnType<typeof measure>>;

const [directory = "", input = ""] = process.argv.slice(2);
const run = JSON.parse(input) as InUseRun;

// A watch fails outside of any promise, and the measurement would go on with a smaller load.
for (const event of ["uncaughtException", "unhandledRejection"])
  process.on(event, (error: unknown) => {
    console.error(error);
    process.exit(1);
  });

await setUpNamespaces(directory);
// Both systems keep their state in /var/lib, and the containers' logs in /var/log, which is not counted.
const disk = await mountTracedDisk({ mountPoint: "/var/lib", workDirectory: directory });
console.error(`${run.system}: starting`);
const system = await prepareSystem[run.system](directory);
writeFileSync(resultsPath(directory), JSON.stringify(await measure().finally(() => system.stop())));
process.exit(0);

async function measure() {
  await startWithoutPods(system);
  const ingressAddress = run.system === "kubun" ? nodeAddress : undefined;
  using load = await startLoad({ kubeconfig: system.kubeconfig, ingressAddress }, run.size);
  writeFileSync(run.readyFile, "");
  await eventually("all systems carry their load", async () => run.allReadyFiles.every(existsSync), 900_000, 200);
  console.error(`${run.system}: settling for ${run.size.settleSeconds} s, then measuring for ${run.minutes} minutes`);
  await Bun.sleep(run.size.settleSeconds * 1000);
  const stopCounting = await disk.countWrites();
  const usage = await measureUsage(directory, run.minutes * 60);
  await load.verify();
  const { megabytesPerDay, files } = await stopCounting();
  return { totals: { ...usage, megabytesPerDay }, files };
}
