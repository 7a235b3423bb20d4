/**
 * Runs many pods on one of three servers, each with a replicated volume to which it appends the time every second.
 * Measures the age of the copies, the standby's disk writes, and the outage and loss when that server loses power.
 *
 *     bun bench/many-volumes.ts [--volumes 30] [--seconds 60] [-o json]
 *
 * Needs root. Takes about three minutes.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { kubeletPathOf, nodeProxyPath } from "#api/kubelet/index.ts";
import { standbyRoutes, type StandbyState } from "#features/replication/api/index.ts";
import { startAgentCluster } from "#lab/chaos/index.ts";
import { ensureInstalled } from "#scripts/tools.ts";
import { busyboxImage, busyboxTar } from "#test/e2e/images.ts";
import { ReplicatedMachines } from "#test/e2e/power/replicated-machines.ts";
import { eventually } from "#test/support/eventually.ts";
import { removeTestDirectories } from "#test/support/test-directory.ts";
import { printResults, reexecInNetworkNamespace } from "./support/agent.ts";
import { numberFlag } from "./support/flags.ts";

await ensureInstalled("btrfs", "btrfs-progs");
await reexecInNetworkNamespace();

const count = numberFlag("--volumes", 30);
const seconds = numberFlag("--seconds", 60);

/** The log's first line has the time of the last row that the pod found, and the time of its start. */
const writer = `echo $(tail -n 1 /data/rows 2>/dev/null) $(date +%s)
while :; do date +%s >> /data/rows; sleep 1; done`;

await using stack = new AsyncDisposableStack();
stack.defer(removeTestDirectories);
const machines = stack.use(new ReplicatedMachines({ count: 3, role: "voter", diskBytes: 24 * 2 ** 30 }));
await startAgentCluster(machines.agents);
await startWriters();
const steady = await measureCycles();
printResults({ ...steady, ...(await measureFailover()) });

async function startWriters(): Promise<void> {
  console.error(`starting ${count} pods`);
  const archive = join(machines.directory, "busybox.tar");
  writeFileSync(archive, await busyboxTar());
  for (const agent of machines.agents) await machines.local(agent, "image", "import", archive, "--name", busyboxImage);
  const labels = { app: "writer" };
  const volumeMounts = [{ name: "data", mountPath: "/data" }];
  const container = { name: "writer", image: busyboxImage, command: ["sh", "-c", writer], volumeMounts };
  const claim = {
    storageClassName: "replicated",
    accessModes: ["ReadWriteOnce"],
    resources: { requests: { storage: "50Mi" } },
  };
  // Commands run on m1, so the pods must start elsewhere.
  await machines.cli("cordon", "m1", "m3");
  await machines.api("POST", "/apis/apps/v1/namespaces/default/statefulsets", {
    metadata: { name: "writer" },
    spec: {
      replicas: count,
      podManagementPolicy: "Parallel",
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [container] } },
      volumeClaimTemplates: [{ metadata: { name: "data" }, spec: claim }],
    },
  });
  await machines.cli("rollout", "status", "statefulset/writer");
  await machines.cli("uncordon", "m1", "m3");
  await machines.untilReplication({ failover: "Automatic" });
  await machines.untilCopied();
}

async function measureCycles(): Promise<{ readonly ageMaxSeconds: number; readonly megabytesPerMinute: number }> {
  console.error("watching the standby");
  const { metadata, status } = await machines.untilReplication({ phase: "Current" });
  const path = nodeProxyPath(status!.standby!, kubeletPathOf(standbyRoutes.state, { name: metadata.name }));
  const disk = machines.named(status!.standby).disk!;
  const beforeBytes = disk.writtenBytes;
  const endMs = performance.now() + seconds * 1000;
  let ageMaxMs = 0;
  while (performance.now() < endMs) {
    const { copy } = await machines.api<StandbyState>("GET", path);
    ageMaxMs = Math.max(ageMaxMs, copy?.ageMs ?? Infinity);
    await Bun.sleep(250);
  }
  const megabytesPerMinute = (disk.writtenBytes - beforeBytes) / 1e6 / (seconds / 60);
  return { ageMaxSeconds: ageMaxMs / 1000, megabytesPerMinute };
}

async function measureFailover(): Promise<Readonly<Record<string, number>>> {
  console.error("power cut");
  await machines.untilCopied();
  // Just before the next cycle, the loss is largest.
  await Bun.sleep(7_000);
  const cutSeconds = Date.now() / 1000;
  await machines.m2.powerOff();
  const hasMoved = async (): Promise<boolean> => {
    const path = "/api/v1/namespaces/default/pods?fieldSelector=spec.nodeName!%3Dm2,status.phase%3DRunning";
    return (await machines.api<{ items: unknown[] }>("GET", path)).items.length === count;
  };
  await eventually("all pods have moved", hasMoved, 300_000, 500);
  const lastRows: number[] = [];
  const starts: number[] = [];
  for (let index = 0; index < count; index++) {
    const [lastRow, start] = (await machines.cli("logs", `writer-${index}`)).split(" ").map(Number);
    lastRows.push(lastRow!);
    starts.push(start!);
  }
  return {
    firstPodSeconds: Math.min(...starts) - cutSeconds,
    lastPodSeconds: Math.max(...starts) - cutSeconds,
    lossSeconds: cutSeconds - Math.min(...lastRows),
  };
}
