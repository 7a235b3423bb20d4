/**
 * Runs many kinds of pods on one node, and kills the node's processes at each step of the pod lifecycle. Fails if any
 * pod resources leak.
 *
 *     bun scripts/stress/leaks.ts [--pods 1000] [--kill-every 20] [-o json]    needs root; `--kill-every 0` kills nothing
 */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { ensureTool } from "#scripts/tools.ts";
import { kill } from "#lib/linux/io.ts";
import { signals } from "#lib/linux/index.ts";
import { busyboxImage, importBusybox } from "#test/e2e/images.ts";
import * as node from "#test/e2e/node-inspection.ts";
import { Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { reexecInNetworkNamespace, printResults } from "../../bench/support/agent.ts";
import { numberFlag } from "../../bench/support/flags.ts";
import { timeConcurrently } from "../../bench/support/timing.ts";

await ensureTool("busybox");
await reexecInNetworkNamespace();

const podCount = numberFlag("--pods", 1000);
const killEvery = numberFlag("--kill-every", 20);
const podsAtOnce = 8;
const waitMsMax = 300_000;
/** Distinguishes this run's processes from others on the machine. */
const sleep = `sleep ${1_000_000 + process.pid}`;

const container = (name: string, script: string, more: object = {}) => ({
  name,
  image: busyboxImage,
  command: ["sh", "-c", script],
  ...more,
});
const main = (more?: object) => container("main", `echo up; ${sleep} & ${sleep}`, more);
const kinds: readonly object[] = [
  { containers: [main()] },
  { containers: [main(), container("side", sleep)], shareProcessNamespace: true },
  { containers: [main({ stdin: true, tty: true })], hostUsers: false },
  { containers: [main()], hostNetwork: true, hostPID: true },
  {
    containers: [main({ readinessProbe: { exec: { command: ["true"] } } })],
    initContainers: [container("init", "true")],
  },
  { containers: [container("job", "echo done")], restartPolicy: "Never" },
  {
    containers: [main({ volumeMounts: [{ name: "memory", mountPath: "/memory", subPath: "part" }] })],
    volumes: [{ name: "memory", emptyDir: { medium: "Memory" } }],
  },
];

await using cluster = new Cluster();
let restarting = Promise.resolve();
const uids = new Set<string>();

const killAll = (processes: readonly node.Process[]) => processes.forEach(({ pid }) => kill(pid, signals.SIGKILL));
const victims: Readonly<Record<string, () => unknown>> = {
  shim: () => killAll(node.shims(cluster)),
  kubelet: () => killAll(node.descendants(cluster.agent!.pid).filter(({ command }) => / part kubelet/.test(command))),
  agent: restartAgent,
  "agent and shim": () => Promise.all([killAll(node.shims(cluster)), restartAgent()]),
  "pause process and monitor": () =>
    killAll([...node.pauses(cluster).slice(-1), ...node.monitors(cluster).slice(0, 1)]),
};
const steps = ["created", "starting", "running", "deleted"] as const;

await cluster.start();
await importBusybox(cluster);
const before = count();
const { perSecond } = await timeConcurrently(podCount, podsAtOnce, live);
const isClean = async () => Bun.deepEquals(count(), before);
const left = await eventually("nothing is left", isClean, 120_000, 500).then(() => count(), count);
const leaks = Object.entries(left).map(([name, value]) => [`${name}Left`, value - before[name]!] as const);
printResults({
  pods: podCount,
  kills: killEvery && Math.floor(podCount / killEvery),
  podsPerSecond: perSecond,
  ...Object.fromEntries(leaks),
});
process.exitCode = leaks.some(([, value]) => value !== 0) ? 1 : 0;

/** The numbers of victims, steps and pod kinds are coprime, so every victim is killed at every step. */
async function live(index: number): Promise<void> {
  const round = (index + 1) / killEvery;
  const reached = async (step: (typeof steps)[number]) => {
    if (!Number.isInteger(round) || step !== steps[round % steps.length]) return;
    await restarting;
    await Object.values(victims)[round % Object.keys(victims).length]!();
  };
  const name = `pod-${index}`;
  const path = `${node.pods}/${name}`;
  const spec = { terminationGracePeriodSeconds: index % 2, ...kinds[index % kinds.length] };
  await until(`${name} is created`, "POST", node.pods, ({ code }) => code === 201 || code === 409, {
    metadata: { name },
    spec,
  });
  await reached("created");
  const { body } = await until(`${name} is bound`, "GET", path, (answer) => answer.body?.spec?.nodeName !== undefined);
  uids.add(body.metadata.uid);
  const logs = join(cluster.dataDirectory, "kubelet/logs", `default_${name}_${body.metadata.uid}`);
  await eventually(`${name} gets a sandbox`, async () => existsSync(logs), waitMsMax, 2);
  await reached("starting");
  await until(
    `${name} has started`,
    "GET",
    path,
    (answer) => answer.code === 200 && answer.body.status.phase !== "Pending",
  );
  await reached("running");
  await until(`${name} is deleted`, "DELETE", path, ({ code }) => code === 200 || code === 404);
  await reached("deleted");
  await until(`${name} is gone`, "GET", path, ({ code }) => code === 404);
}

/** Retries a request until `isWanted` accepts the response. */
function until(
  what: string,
  method: string,
  path: string,
  isWanted: (answer: node.AdminApiResponse) => boolean,
  body?: object,
) {
  const attempt = () => node.ask(cluster, method, path, body).then((answer) => isWanted(answer) && answer);
  return eventually(what, attempt, waitMsMax, 200);
}

function restartAgent(): Promise<void> {
  restarting = restarting.then(async () => {
    await cluster.crash().then(() => cluster.start());
  });
  return restarting;
}

function count(): Readonly<Record<string, number>> {
  const entries = (path: string) => {
    const directory = join(cluster.dataDirectory, path);
    return existsSync(directory) ? readdirSync(directory).length : 0;
  };
  const { cgroups, ...traces } = node.traces(cluster, uids);
  return {
    ...traces,
    cgroups: cgroups.length,
    shims: node.shims(cluster).length,
    processes: node.processes().filter(({ command }) => command.includes(sleep)).length,
    podDirectories: entries("kubelet/pods"),
    logDirectories: entries("kubelet/logs"),
  };
}
