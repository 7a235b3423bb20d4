/** Installed nodes on machines with a real systemd, and workloads that show how they were stopped. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { isConditionTrue } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { eventually } from "../support/eventually.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath } from "./harness.ts";
import { busyboxImage, busyboxTar } from "./images.ts";
import { SystemdMachine } from "./systemd-machine.ts";

export const until = <T>(what: string, probe: () => Promise<T | undefined | false>) =>
  eventually(what, probe, 120_000, 500);

export class SystemdCluster implements AsyncDisposable {
  readonly machines: readonly SystemdMachine[];
  readonly #segment: NetworkSegment;
  readonly #directory = testDirectory();
  readonly #isUpgradable: boolean;
  readonly #binary: string;

  /** Without `isUpgradable`, the machines share one read-only binary, which saves copying it to each disk. */
  constructor(count: number, { isUpgradable = false, binary = agentPath } = {}) {
    this.#binary = binary;
    this.#isUpgradable = isUpgradable;
    this.#segment = new NetworkSegment(count);
    this.machines = this.#segment.machines.map((each) => new SystemdMachine(each));
  }

  /** Boots a machine, and installs a node. The first machine creates the cluster. */
  async install(machine: SystemdMachine, ...flags: readonly string[]): Promise<void> {
    const first = this.machines[0]!;
    const joining =
      machine === first
        ? []
        : ["--join", first.address, "--token-file", this.#write("token", await first.must("agent", "token", "create"))];
    await machine.boot();
    await machine.must(...(this.#isUpgradable ? ["cp"] : ["ln", "-s"]), this.#binary, "/usr/local/bin/agent");
    await machine.must("agent", "install", "--no-check", ...joining, ...flags);
    if (machine === first) await this.importBusybox();
  }

  async importBusybox(): Promise<void> {
    const archive = this.#write("image", await busyboxTar());
    await this.machines[0]!.must("agent", "image", "import", archive, "--name", busyboxImage);
  }

  async apply(...items: readonly object[]): Promise<void> {
    const file = this.#write("objects.json", JSON.stringify({ apiVersion: "v1", kind: "List", items }));
    await this.machines[0]!.must("agent", "apply", "-f", file);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const machine of this.machines) await machine[Symbol.asyncDispose]();
    this.#segment[Symbol.dispose]();
  }

  #write(name: string, content: string | Uint8Array): string {
    writeFileSync(join(this.#directory, name), content);
    return join(this.#directory, name);
  }
}

export const podsSeenBy = async (machine: SystemdMachine): Promise<readonly Pod[]> =>
  JSON.parse(await machine.must("agent", "get", "pods", "-o", "json")).items;

/** Waits until exactly `count` pods exist, and all are ready. */
export const untilReady = (machine: SystemdMachine, count: number) =>
  until(`${count} pods are ready`, async () => {
    const pods = await podsSeenBy(machine);
    if (pods.length === count && pods.every(({ status }) => isConditionTrue(status?.conditions, "Ready"))) return pods;
    throw new Error(await machine.must("agent", "get", "pods", "-o", "wide"));
  });

/** Returns a Deployment that prefers `node` and its Service. The server has no preStop hook, and exits on SIGTERM at once. */
export function webServer(
  name: string,
  of: { readonly replicas: number; readonly node: string; readonly nodePort: number },
) {
  const labels = { app: name };
  const script = "trap exit TERM; echo ok >/tmp/index.html; httpd -f -p 80 -h /tmp & wait";
  const topologyKey = "kubernetes.io/hostname";
  const preference = { matchExpressions: [{ key: topologyKey, operator: "In", values: [of.node] }] };
  const spec = {
    containers: [
      {
        name,
        image: busyboxImage,
        command: ["sh", "-c", script],
        readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 1 },
      },
    ],
    affinity: {
      nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] },
      podAntiAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey, labelSelector: { matchLabels: labels } }],
      },
    },
  };
  const template = { metadata: { labels }, spec };
  return [
    {
      apiVersion: "apps/v1",
      kind: "Deployment",
      metadata: { name },
      spec: { replicas: of.replicas, selector: { matchLabels: labels }, template },
    },
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name },
      spec: { type: "NodePort", selector: labels, ports: [{ port: 80, nodePort: of.nodePort }] },
    },
  ];
}

const isServed = (url: string): Promise<boolean> =>
  fetch(url, { keepalive: false, signal: AbortSignal.timeout(5_000) })
    .then(async (response) => (await response.text()) === "ok\n")
    .catch(() => false);

/** Sends 20 requests a second, each on a new connection, from the first success until `stop`. */
export async function startTraffic(url: string) {
  await until(`${url} responds`, () => isServed(url));
  const requests: Promise<boolean>[] = [];
  const answeredMs = [performance.now()];
  const send = async (): Promise<boolean> => {
    const isOk = await isServed(url);
    if (isOk) answeredMs.push(performance.now());
    return isOk;
  };
  const timer = setInterval(() => requests.push(send()), 50).unref();
  return {
    /** Waits until the URL responds. `outageMs` is the longest time between two responses. */
    async stop(): Promise<{ readonly failed: number; readonly outageMs: number }> {
      await until(`${url} responds again`, send).finally(() => clearInterval(timer));
      const failed = (await Promise.all(requests)).filter((isOk) => !isOk).length;
      return { failed, outageMs: Math.max(...answeredMs.slice(1).map((ms, index) => ms - answeredMs[index]!)) };
    },
  };
}

/** Returns a pod spec that appends `start`, `hook` and `stop` to the host file `directory/name`. It exits with 0 when stopped. */
export function lifecycleLoggingPodSpec(name: string, directory: string) {
  const note = (word: string) => `echo ${word} >>/notes/${name}`;
  const script = `trap 'sleep 0.3; ${note("stop")}; exit 0' TERM; ${note("start")}; sleep 100000 & wait`;
  const lifecycle = { preStop: { exec: { command: ["sh", "-c", note("hook")] } } };
  const volumeMounts = ["notes", "memory"].map((each) => ({ name: each, mountPath: `/${each}` }));
  return {
    containers: [{ name, image: busyboxImage, command: ["sh", "-c", script], lifecycle, volumeMounts }],
    volumes: [
      { name: "notes", hostPath: { path: directory } },
      { name: "memory", emptyDir: { medium: "Memory" } },
    ],
  };
}
