/**
 * Runs one node against registries that fail in twelve ways, and fills its disk in every second round. Checks that each
 * pod reports why it is waiting and recovers unaided, that a critical pod keeps running, and that nothing leaks. Prints
 * each process's memory and file descriptors after every round, and after `--rest-minutes` of idle time.
 *
 * ```
 * bun scripts/stress/outages.ts [--minutes 60] [--outage-seconds 120] [--rest-minutes 6] [-o json]
 * ```
 *
 * Needs root and mkfs.ext4. The minimum of two rounds takes about 15 minutes: with default settings, image pulls back
 * off for up to five minutes, and the disk pressure taint remains for another five.
 */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { mustRun, run } from "#scripts/run.ts";
import { ensureTool } from "#scripts/tools.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { busyboxImage, busyboxTar, importBusybox } from "#test/e2e/images.ts";
import * as node from "#test/e2e/node-inspection.ts";
import { Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { reexecInNetworkNamespace, memoryMegabytes, printResults, processTreeOf } from "../../bench/support/agent.ts";
import { registryFaults, FaultyRegistry } from "./support/faulty-registry.ts";
import { numberFlag } from "../../bench/support/flags.ts";
import { footprintOf, formatFootprints } from "./support/footprint.ts";

await ensureTool("busybox");
await reexecInNetworkNamespace();

const endMs = performance.now() + numberFlag("--minutes", 0) * 60_000;
const outageMs = numberFlag("--outage-seconds", 120) * 1000;
/** Bun keeps idle connections for five minutes. */
const restMs = numberFlag("--rest-minutes", 6) * 60_000;
const recoveryMsMax = 12 * 60_000;
const pollMs = 2000;
const deployments = "/apis/apps/v1/namespaces/default/deployments";
const diskReason = /no space left|disk-pressure|DiskPressure|ephemeral-storage/i;

const problems: string[] = [];
const recoverySeconds = { registry: [0], disk: [0] };
const base = await busyboxTar();
let nextPort = 5000;

await using stack = new AsyncDisposableStack();
const cluster = new Cluster();
const disk = `${cluster.dataDirectory}.ext4`;
await mustRun(["mkfs.ext4", "-q", disk, "600M"]);
await mustRun(["mount", "-o", "loop", disk, cluster.dataDirectory]);
stack.defer(async () => {
  await cluster.stop();
  const { code, stderr } = await cluster.cli(["reset", "--yes", "--data-dir", cluster.dataDirectory]);
  if (code !== 0) throw new Error(`agent reset failed: ${stderr}`);
  await mustRun(["umount", cluster.dataDirectory]);
  for (const path of [disk, cluster.dataDirectory]) rmSync(path, { recursive: true });
});
await cluster.start();
await importBusybox(cluster);
await deploy("critical", busyboxImage, { priorityClassName: "system-node-critical" });
const critical = await eventually("the critical pod runs", () => containerOf("critical"), recoveryMsMax, pollMs);
const before = leftovers();
const footprints = new Map([["before", footprintOf(cluster.agent!.pid)]]);

let rounds = 0;
for (; rounds < 2 || performance.now() < endMs; rounds++) {
  await round(rounds % 2 === 1);
  noteFootprint(`round ${rounds + 1}`);
}
await Bun.sleep(restMs);
noteFootprint("rested");

if ((await containerOf("critical")) !== critical) problem("the critical pod was restarted");
const after = leftovers();
for (const name of ["unfinishedLayers", "unpackers"] as const) {
  if (after[name] > before[name]) problem(`${after[name]} ${name} are left`);
}
printResults({
  minutes: performance.now() / 60_000,
  rounds,
  problems: problems.length,
  registryRecoverySecondsMax: Math.max(...recoverySeconds.registry),
  diskRecoverySecondsMax: Math.max(...recoverySeconds.disk),
  descriptorsBefore: before.descriptors,
  descriptorsAfter: after.descriptors,
  megabytesBefore: before.megabytes,
  megabytesAfter: after.megabytes,
});
if (problems.length > 0) console.error(cluster.output);
process.exitCode = problems.length > 0 ? 1 : 0;

async function round(isDiskFull: boolean): Promise<void> {
  note(`round ${rounds + 1}${isDiskFull ? ", with a full disk" : ""}`);
  using registries = new DisposableStack();
  const apps = await Promise.all(
    Object.entries(registryFaults).map(async ([name, fault]) => {
      const registry = registries.use(new FaultyRegistry(nextPort++, fault));
      await registry.start(base);
      await deploy(name, registry.image);
      await expectReason(name, fault.reason);
      return { name, registry };
    }),
  );
  const names = apps.map(({ name }) => name);
  const repair = () => Promise.all(apps.map(({ registry }) => registry.repair()));
  if (isDiskFull) {
    const filler = join(cluster.dataDirectory, "filler");
    // fallocate takes nearly all of the space without writing it.
    await run(["sh", "-c", `fallocate -l 1G ${filler}; cat /dev/zero >> ${filler}`]);
    await repair();
    await Promise.all(names.map((name) => expectReason(name, diskReason)));
    await Bun.sleep(outageMs);
    rmSync(filler);
  } else {
    await Bun.sleep(outageMs);
    await repair();
  }
  await Promise.all(names.map((name) => expectRecovery(name, recoverySeconds[isDiskFull ? "disk" : "registry"])));
  for (const name of names) await node.ask(cluster, "DELETE", `${deployments}/${name}`);
  const isGone = async () => (await node.list(cluster, node.pods)).length === 1;
  await eventually("the pods are gone", isGone, recoveryMsMax, pollMs).catch(problem);
}

async function deploy(name: string, image: string, more: object = {}): Promise<void> {
  const container = { name: "main", image, command: ["sh", "-c", "while date; do sleep 5; done"] };
  const template = {
    metadata: { labels: { app: name } },
    spec: { terminationGracePeriodSeconds: 1, containers: [container], ...more },
  };
  const spec = { selector: { matchLabels: { app: name } }, template };
  const { code, body } = await node.ask(cluster, "POST", deployments, { metadata: { name }, spec });
  if (code !== 201) throw new Error(`the Deployment ${name} was refused: ${body?.message}`);
}

function podsOf(name: string): Promise<readonly Pod[]> {
  return node.list(cluster, `${node.pods}?labelSelector=app=${name}`);
}

/** Returns the ID of the Deployment's ready container. */
async function containerOf(name: string): Promise<string | undefined> {
  const statuses = (await podsOf(name)).flatMap(({ status }) => status?.containerStatuses ?? []);
  return statuses.find(({ ready }) => ready)?.containerID;
}

async function expectReason(name: string, reason: RegExp): Promise<void> {
  let said: readonly (string | undefined)[] = [];
  const probe = async () => {
    said = (await podsOf(name)).flatMap(({ status }) =>
      status?.phase === "Pending"
        ? [status.containerStatuses?.[0]?.state?.waiting?.message, status.conditions?.at(-1)?.message]
        : [],
    );
    return said.find((message) => reason.test(message ?? ""));
  };
  await eventually(name, probe, 150_000, pollMs).then(
    (message) => note(`${name}: ${message}`),
    () => problem(`${name}: expected ${reason}, but the pods say: ${said.filter(Boolean).join(" | ")}`),
  );
}

async function expectRecovery(name: string, seconds: number[]): Promise<void> {
  const startMs = performance.now();
  await eventually(`${name} recovers`, () => containerOf(name), recoveryMsMax, pollMs).then(
    () => seconds.push((performance.now() - startMs) / 1000),
    async (error) => problem(`${error}: ${JSON.stringify((await podsOf(name)).map(({ status }) => status))}`),
  );
}

function leftovers() {
  const { pid } = cluster.agent!;
  return {
    unfinishedLayers: readdirSync(join(cluster.dataDirectory, "runtime/images/tmp")).length,
    unpackers: node.descendants(pid).filter(({ command }) => command.includes(" unpack")).length,
    descriptors: processTreeOf(pid).flatMap((each) => readdirSync(`/proc/${each}/fd`)).length,
    megabytes: memoryMegabytes(pid),
  };
}

function noteFootprint(when: string): void {
  footprints.set(when, footprintOf(cluster.agent!.pid));
  note(`what has changed so far:\n${formatFootprints(footprints)}`);
}

function problem(what: unknown): void {
  problems.push(String(what));
  note(`PROBLEM: ${what}`);
}

function note(text: string): void {
  console.error(`${String(Math.round(performance.now() / 1000)).padStart(5)} s  ${text}`);
}
