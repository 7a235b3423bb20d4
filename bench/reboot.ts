/**
 * Takes a server of a three-node cluster down under traffic, once with `systemctl reboot` and once with a power cut.
 * The machines run a real systemd in namespaces.
 *
 * ```
 * bun bench/reboot.ts [-o json]
 * ```
 *
 * Needs root, systemd and mkfs.ext4.
 */
import { ensureTool } from "#scripts/tools.ts";
import { startTraffic, SystemdCluster, until, untilReady, webServer } from "#test/e2e/systemd-cluster.ts";
import type { SystemdMachine } from "#test/e2e/systemd-machine.ts";
import { removeTestDirectories } from "#test/support/test-directory.ts";
import { reexecInNetworkNamespace, printResults } from "./support/agent.ts";

await ensureTool("busybox");
await reexecInNetworkNamespace();

await using stack = new AsyncDisposableStack();
stack.defer(removeTestDirectories);
const cluster = stack.use(new SystemdCluster(3));
for (const machine of cluster.machines) await cluster.install(machine);

const reboot = await measure((machine) => machine.shutDown("reboot"));
const crash = await measure((machine) => machine.cutPower());
printResults({
  shutdownSeconds: reboot.seconds,
  rebootFailedRequests: reboot.failedRequests,
  rebootOutageSeconds: reboot.outageSeconds,
  crashFailedRequests: crash.failedRequests,
  crashOutageSeconds: crash.outageSeconds,
});

/** Takes the leader down, which is the worst case, and boots it again once the applications have recovered. */
async function measure(takeDown: (machine: SystemdMachine) => Promise<void>) {
  const first = cluster.machines[0]!;
  await until("the cluster is healthy", () => first.must("agent", "status"));
  const members = await first.must("agent", "member", "list");
  const leader = cluster.machines.find(({ name }) => new RegExp(`^${name} .*leader`, "m").test(members))!;
  const survivor = cluster.machines.find((each) => each !== leader)!;
  await cluster.apply(
    ...webServer("replicated", { replicas: 2, node: leader.name, nodePort: 30001 }),
    ...webServer("single", { replicas: 1, node: leader.name, nodePort: 30002 }),
  );
  const affected = (await untilReady(survivor, 3)).filter(({ spec }) => spec?.nodeName === leader.name);
  if (affected.length !== 2) throw new Error("the leader does not run a pod of each application");
  const replicated = await startTraffic(`http://${survivor.address}:30001`);
  const single = await startTraffic(`http://${survivor.address}:30002`);

  const beganMs = performance.now();
  await takeDown(leader);
  const seconds = (performance.now() - beganMs) / 1000;
  const { outageMs } = await single.stop();
  const { failed } = await replicated.stop();

  await leader.boot();
  await survivor.must("agent", "delete", "deployments", "--all");
  await untilReady(leader, 0);
  return { seconds, failedRequests: failed, outageSeconds: outageMs / 1000 };
}
