/** The machines of an upgrade test, whose nodes run either an old commit's binary or dist/agent. */
import { copyFileSync, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { KubeList, KubeObject } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { gatewayAddress, NetworkSegment, type SegmentMachine } from "#lab/chaos/segment.ts";
import { oldBinaryPath, type OldCommit } from "#scripts/released-commits.ts";
import { mustRun, type RunOptions, type RunResult } from "#scripts/run.ts";
import { cachedTool } from "#scripts/tools.ts";
import { agentPath, Cluster, run } from "../support/cluster.ts";
import { eventually } from "../support/eventually.ts";
import { testDirectory } from "../support/test-directory.ts";

/** Stored data refers to these paths, so they are the same in every run. `Site.create` mounts an empty /mnt. */
export const paths = {
  busybox: "/mnt/tools/busybox",
  applications: "/mnt/tools/applications",
  project: "/mnt/shop",
  media: "/mnt/media",
  snapshot: "/mnt/saved/snapshot.db",
  keys: "/mnt/saved/encryption.keys",
  backups: "/mnt/saved/backups",
  password: "/mnt/saved/password",
} as const;

/** An image that contains only the file /version. Pods run it with the host's busybox. */
export const tinyImage = "kubun.local/tiny:1";

const webhookPort = 9099;
export const webhookUrl = `http://${gatewayAddress}:${webhookPort}`;

export const until = <T>(what: string, probe: () => Promise<T | undefined | false>): Promise<T> =>
  eventually(what, probe, 120_000);

/** The commits in the order of history. A feature's `since` is one of them. */
const chronology = ["aa6c4204", "3dbbe6f3", "bfdd4525", "3df04795", "6773f193"] as const;
export type Era = (typeof chronology)[number];

/** Returns whether `old` is the commit `era` or a later one. A commit that is not in the list is the latest. */
export function isSince(old: OldCommit, era: Era = chronology[0]): boolean {
  const index = chronology.findIndex((prefix) => old.commit.startsWith(prefix));
  return index === -1 || index >= chronology.indexOf(era);
}

/** Returns the path of a commit's binary. Throws if it has not been built. */
export function requireOldBinary(old: OldCommit): string {
  const path = oldBinaryPath(old);
  if (!existsSync(path)) throw new Error(`commit ${old.commit} has no binary; "npm test -- FILE" builds it`);
  return path;
}

type Wrap = (command: readonly string[]) => readonly string[];

interface PodOptions {
  readonly image?: string;
  readonly namespace?: string;
  /** The pod mounts this claim at /data. */
  readonly claim?: string;
}

export class Site implements AsyncDisposable {
  readonly old: OldCommit;
  /** The nodes that exist at present. Commands run on the first one, with its binary. */
  readonly nodes: Cluster[] = [];
  /** The paths of the requests to `webhookUrl`. */
  readonly webhookCalls: string[] = [];
  readonly #segment = new NetworkSegment(5);
  readonly #webhook: Bun.Server<undefined>;
  readonly #wrap: Wrap;
  readonly #mounts: string[] = [];

  /** Needs its own mount and network namespaces. `wrap` applies to every process on the machines. */
  static async create(old: OldCommit, wrap: Wrap = (command) => command): Promise<Site> {
    const site = new Site(old, wrap);
    await site.mount(testDirectory(), "/mnt");
    for (const path of ["/mnt/tools", "/mnt/saved"]) mkdirSync(path);
    copyFileSync(cachedTool("busybox")!, paths.busybox);
    // A node refuses the data directory of another machine.
    if (existsSync("/etc/machine-id")) await site.mount(site.write("0123456789abcdef".repeat(2)), "/etc/machine-id");
    return site;
  }

  private constructor(old: OldCommit, wrap: Wrap) {
    this.old = old;
    this.#wrap = wrap;
    this.#webhook = Bun.serve({
      hostname: gatewayAddress,
      port: webhookPort,
      fetch: ({ url }) => {
        this.webhookCalls.push(new URL(url).pathname);
        return new Response();
      },
    });
  }

  get first(): Cluster {
    return this.nodes[0]!;
  }

  get address(): string {
    return this.#segment.machines[0]!.address;
  }

  /** Creates the next node, named m1, m2 and so on, without starting it. */
  add(binary = agentPath, flags: readonly string[] = []): Cluster {
    const machine = this.#segment.machines[this.nodes.length]!;
    const wrap = (command: readonly string[]) => this.#on(machine, command);
    const node = new Cluster(["--log-level", "warn", ...flags], { bind: "0.0.0.0", binary, wrap });
    this.nodes.push(node);
    return node;
  }

  /** Returns the name of the node with this number, or of the last node in a smaller cluster. */
  nodeName(number: number): string {
    return `m${Math.min(number, this.nodes.length)}`;
  }

  /** Runs a command on the first machine, as the administrator of the cluster. */
  run(command: readonly string[], options: RunOptions = {}): Promise<RunResult> {
    const env = { KUBECONFIG: this.first.kubeconfig };
    // In this repository, a release would record the Git commit and remote.
    return run(this.#on(this.#segment.machines[0]!, command), { env, cwd: "/mnt", ...options });
  }

  /** Throws with the output if the command fails. */
  async must(command: readonly string[], options: RunOptions = {}): Promise<string> {
    const { code, stdout, stderr } = await this.run(command, options);
    if (code !== 0) throw new Error(`${command.join(" ")}: code ${code}\n${stdout}${stderr}`);
    return stdout;
  }

  /** Runs `agent` with the space-separated words of `line`, and then `rest`. Throws if it fails. */
  agent(line: string, ...rest: readonly string[]): Promise<string> {
    return this.must([this.first.binary, ...line.split(" "), ...rest]);
  }

  /** Like `agent`, for a command that needs the data directory. */
  onNode(line: string, ...rest: readonly string[]): Promise<string> {
    return this.agent(line, ...rest, "--data-dir", this.first.dataDirectory);
  }

  async json<T>(line: string): Promise<T> {
    return JSON.parse(await this.agent(`${line} -o json`));
  }

  async list<T extends KubeObject>(what: string): Promise<readonly T[]> {
    return (await this.json<KubeList<T>>(`get ${what}`)).items;
  }

  async apply(namespace: string, ...items: readonly object[]): Promise<void> {
    const file = this.write(items.map((item) => JSON.stringify(item)).join("\n---\n"));
    await this.agent(`apply -n ${namespace} -f ${file}`);
  }

  /** Runs a shell script in a container of `workload`, such as `deployment/web`. Retries until it succeeds. */
  exec(namespace: string, workload: string, script: string): Promise<string> {
    return until(`${workload} runs ${script}`, () => this.agent(`exec -n ${namespace} ${workload} -- sh -ec`, script));
  }

  /** Runs a shell script in a new pod, and returns its output. */
  async runPod(script: string, { image = tinyImage, namespace = "default", claim }: PodOptions = {}): Promise<string> {
    const name = `run-${crypto.randomUUID().slice(0, 8)}`;
    const volumes = [
      { name: "busybox", hostPath: { path: paths.busybox } },
      ...(claim ? [{ name: "data", persistentVolumeClaim: { claimName: claim } }] : []),
    ];
    const volumeMounts = volumes.map((each) => ({
      name: each.name,
      mountPath: `/${each.name}`,
      readOnly: each.name === "busybox",
    }));
    const containers = [{ name, image, command: ["/busybox", "sh", "-c", script], volumeMounts }];
    const spec = { restartPolicy: "Never", containers, volumes };
    await this.apply(namespace, { apiVersion: "v1", kind: "Pod", metadata: { name }, spec });
    await until(`the pod that runs ${script} has exited`, async () => {
      const { status } = await this.json<Pod>(`get pod ${name} -n ${namespace}`);
      if (status?.phase === "Succeeded" || status?.phase === "Failed") return true;
      throw new Error(JSON.stringify(status));
    });
    const output = await until("the pod's log is readable", () => this.agent(`logs ${name} -n ${namespace}`));
    await this.agent(`delete pod ${name} -n ${namespace}`);
    return output;
  }

  /** Returns the path of a new file. */
  write(content: string): string {
    const path = join(testDirectory(), "file");
    writeFileSync(path, content);
    return path;
  }

  async mount(source: string, target: string): Promise<void> {
    await mustRun(["mount", "--bind", source, target]);
    this.#mounts.unshift(target);
  }

  /** Every machine loses its agent, its containers, its data directory and its network state. /mnt stays. */
  async destroyNodes(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.crash()));
    await Promise.all(
      this.nodes.splice(0).map(async (node, index) => {
        const machine = this.#segment.machines[index]!;
        // dist/agent may be unable to read this data directory, which is the failure that the test reports.
        if (existsSync(oldBinaryPath(this.old)))
          await run(this.#on(machine, [oldBinaryPath(this.old), "reset", "--yes", "--data-dir", node.dataDirectory]));
        await node[Symbol.asyncDispose]();
        machine.reset();
        machine.setConnected(true);
      }),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.destroyNodes();
    } finally {
      await this.#webhook.stop(true);
      this.#segment[Symbol.dispose]();
      for (const target of this.#mounts) await mustRun(["umount", "--lazy", target]);
    }
  }

  #on(machine: SegmentMachine, command: readonly string[]): readonly string[] {
    const hostName = ["unshare", "--uts", "sh", "-c", `hostname ${machine.name} && exec "$@"`, "sh"];
    return machine.inside([...hostName, ...this.#wrap(command)]);
  }
}
