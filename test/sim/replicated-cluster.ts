/** A simulated cluster whose applications each count on one replicated volume, which starts on the same node. */
import { switchVolumes } from "#api/client/index.ts";
import { parseLocation, rewindsOf, volumeRecordOf } from "#api/index.ts";
import { problemCatalog } from "#cmd/agent/problems.ts";
import { simulationComposition } from "#cmd/library/composition.ts";
import { readClusterState } from "#features/health/cli/cluster-state.ts";
import { replicationFor, replicationNameOfVolume, volumeReplications } from "#features/replication/api/index.ts";
import { type Cluster, type Container, resources, startClusterOnPlatform } from "#lab/library/index.ts";
import { nodePlatform } from "#lab/library/io.ts";
import type { InMemoryKubeletHost } from "#node/kubelet/index.ts";
import type { KubeletExtensionContext } from "#node/kubelet/public.ts";
import { type ReplicationSetting, withReplication } from "./replication-host.ts";

/** Adds one to the number in its volume each second. */
export class Counter {
  running: Container | undefined;
  /** The last number that was written. */
  count = 0;
  /** Each start's node, and how many writes it lacked. */
  readonly starts: { node: string; lost: number }[] = [];

  async run(container: Container): Promise<void> {
    if (this.running) throw new Error(`two writers, on ${this.running.nodeName} and ${container.nodeName}`);
    this.running = container;
    container.signal.addEventListener("abort", () => (this.running = undefined));
    const found = Number(container.readFile("/data/count") ?? 0);
    this.starts.push({ node: container.nodeName, lost: this.count - found });
    if (found === 0) container.writeFile("/data/old", "written once");
    for (this.count = found; !container.signal.aborted; await container.sleep(1_000))
      container.writeFile("/data/count", String(++this.count));
  }
}

const manifestsOf = (name: string) => [
  {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name },
    spec: {
      storageClassName: "replicated",
      accessModes: ["ReadWriteOnce"],
      resources: { requests: { storage: "1Mi" } },
    },
  },
  {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { name },
    spec: {
      selector: { matchLabels: { app: name } },
      template: {
        metadata: { labels: { app: name } },
        spec: {
          automountServiceAccountToken: false,
          containers: [{ name, image: "counter", volumeMounts: [{ name, mountPath: "/data" }] }],
          volumes: [{ name, persistentVolumeClaim: { claimName: name } }],
        },
      },
    },
  },
];

export class ReplicatedCluster implements AsyncDisposable {
  readonly apps = new Map<string, Counter>();
  readonly kubelets = new Map<string, KubeletExtensionContext>();
  cluster!: Cluster;
  primary!: string;
  standby!: string;

  /** The only server is cordoned, so it keeps running and holds no volume. */
  static async start(names: readonly string[], setting: Partial<ReplicationSetting> = {}): Promise<ReplicatedCluster> {
    const self = new ReplicatedCluster();
    for (const name of names) self.apps.set(name, new Counter());
    const composition = withReplication(simulationComposition, {
      transferMs: () => 100,
      kubelets: self.kubelets,
      ...setting,
    });
    const cluster = (self.cluster = await startClusterOnPlatform(nodePlatform, composition, {
      seed: 1,
      startTime: new Date(Date.UTC(2026, 0, 1)),
      servers: 1,
      nodes: 4,
      paused: true,
      images: { counter: (container) => self.app(container.name).run(container) },
    }));
    const [server, primary, ...others] = cluster.nodes.map(({ name }) => name);
    const cordon = (name: string, unschedulable: boolean) =>
      self.run(() => cluster.client.patch(resources.nodes, { name }, { spec: { unschedulable } }, { type: "merge" }));
    for (const name of [server!, ...others]) await cordon(name, true);
    await self.run(() => cluster.apply(names.flatMap(manifestsOf)));
    await self.until(() => self.apps.values().every(({ running }) => running));
    for (const name of others) await cordon(name, false);
    for (const name of names) await self.untilProtected(name);
    self.primary = primary!;
    self.standby = (await self.statusOf(names[0]!))!.standby!;
    return self;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster.stop();
  }

  app(name: string): Counter {
    return this.apps.get(name)!;
  }

  disk(nodeName: string): InMemoryKubeletHost {
    return this.kubelets.get(nodeName)!.host as InMemoryKubeletHost;
  }

  /** Lets time pass until `action` has finished. */
  async run<T>(action: () => Promise<T>): Promise<T> {
    const [result] = await this.cluster.waitFor(() => Promise.allSettled([action()]));
    if (result.status === "rejected") throw result.reason;
    return result.value;
  }

  until<T>(check: () => T | Promise<T>, timeoutMs = 5 * 60_000): Promise<NonNullable<T>> {
    return this.cluster.waitFor(check, { timeout: timeoutMs });
  }

  async untilProtected(claim: string): Promise<void> {
    await this.until(async () => (await this.#statusOf(claim))?.failover === "Automatic");
  }

  statusOf(claim: string) {
    return this.run(() => this.#statusOf(claim));
  }

  volumeOf(claim: string) {
    return this.run(() => this.#volumeOf(claim));
  }

  async rewindsOf(name: string) {
    const { client } = this.cluster;
    return rewindsOf(
      await this.run(() => client.get(resources.persistentVolumeClaims, { namespace: "default", name })),
    );
  }

  /** Returns the problems of claims. */
  async problems() {
    const { state } = await this.run(() =>
      readClusterState(this.cluster.client, problemCatalog, { signal: new AbortController().signal }),
    );
    const all = problemCatalog.find(state, { nowMs: this.cluster.clock.now().getTime() });
    return all
      .filter(({ code }) => /Volume|Standby|Failover/.test(code))
      .map((each) => ({ ...each, ...problemCatalog.explain(each) }));
  }

  /** Does what `agent volume restore CLAIM --directory LOCATION` does. */
  async choose(claim: string, to: string): Promise<void> {
    const volume = await this.volumeOf(claim);
    const nowMs = this.cluster.clock.now().getTime();
    const kept = { mayBeNewer: false, cause: "restore", dataTime: new Date(nowMs).toISOString() } as const;
    const change = { volume, from: volumeRecordOf(volume).current, to, nowMs, kept };
    await this.run(() => switchVolumes(this.cluster.client, { kind: "restore", name: "" }, [change], () => false));
  }

  /** Has the effect of a move, which simulated nodes cannot make, to the node that is neither primary nor standby. */
  async moveElsewhere(claim: string): Promise<void> {
    const { name } = this.cluster.nodes.findLast((each) => ![this.primary, this.standby].includes(each.name))!;
    const volume = await this.volumeOf(claim);
    const from = volumeRecordOf(volume).current;
    const { directory } = parseLocation(from);
    const path = this.kubelets.get(this.primary)!.localVolumes.pathOf("localVolumes", directory);
    await this.disk(name).makeDirectory(path, 0o700);
    for (const [each, text] of this.disk(this.primary).files)
      if (each.startsWith(`${path}/`)) this.disk(name).put(each, text);
    const change = { volume, from, to: `${name}/${directory}`, nowMs: this.cluster.clock.now().getTime() };
    await this.run(() => switchVolumes(this.cluster.client, { kind: "move", name: "move" }, [change], () => false));
    await this.until(() => this.app(claim).running?.nodeName === name);
    await this.run(() => this.kubelets.get(this.primary)!.localVolumes.remove("localVolumes", directory));
  }

  /** Returns a function that puts the node's pool back as it is now. The node must be down then. */
  savePool(nodeName: string): () => Promise<void> {
    const disk = this.disk(nodeName);
    const { root } = this.kubelets.get(nodeName)!.pool.paths;
    const files = [...disk.files].filter(([path]) => path.startsWith(`${root}/`));
    const directories = [...disk.directories].filter((path) => path.startsWith(`${root}/`));
    return async () => {
      await disk.removeTree(root);
      for (const path of directories) await disk.makeDirectory(path, 0o700);
      for (const [path, text] of files) disk.put(path, text);
    };
  }

  async #volumeOf(claim: string) {
    const { items } = await this.cluster.client.list(resources.persistentVolumes, {});
    return items.find(({ spec }) => spec.claimRef?.name === claim)!;
  }

  async #statusOf(claim: string) {
    const volume = await this.#volumeOf(claim);
    const { items } = await this.cluster.client.list(volumeReplications, {});
    const replication = items.find(({ metadata }) => metadata.name === replicationNameOfVolume(volume));
    return replication && replicationFor(replication, volume.metadata.name).status;
  }
}
