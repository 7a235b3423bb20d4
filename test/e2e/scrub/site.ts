/** A cluster with a little of everything that kubun stores, whose first node is damaged. */
import { expect } from "bun:test";
import * as fs from "node:fs";
import { join } from "node:path";
import { resourceReferences } from "#api/client/index.ts";
import type { Problem } from "#api/problems/index.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { mustRun } from "#scripts/run.ts";
import { eventually } from "../../support/eventually.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { Cluster } from "../harness.ts";
import { busyboxImage, importBusybox } from "../images.ts";

const { configMaps, pods, secrets } = resourceReferences;
const namespace = "default";

export class Site implements AsyncDisposable {
  readonly nodes: readonly Cluster[];
  readonly victim: Cluster;
  /** The last machine is for restores. */
  readonly #segment: NetworkSegment;
  readonly #outside = testDirectory();
  readonly #backupFlags = [join(this.#outside, "backups"), "--password-file", join(this.#outside, "password")];
  #rows = "";

  constructor(size: number) {
    this.#segment = new NetworkSegment(size + 1);
    this.nodes = Array.from({ length: size }, (_, index) => this.#createNode(index, `m${index + 1}`));
    this.victim = this.nodes[0]!;
    fs.writeFileSync(join(this.#outside, "password"), "correct horse battery staple");
  }

  #createNode(machine: number, name: string): Cluster {
    const { address, inside } = this.#segment.machines.at(machine)!;
    return new Cluster(["--node-name", name], { bind: "0.0.0.0", address, wrap: inside });
  }

  async start(role?: "worker"): Promise<void> {
    const { victim, nodes } = this;
    await victim.start();
    for (const node of nodes.slice(1)) await this.join(node, role);
    await importBusybox(victim);
    for (const node of nodes.slice(1)) {
      const pull = () => node.cli(["image", "pull", busyboxImage, "--data-dir", node.dataDirectory]);
      await eventually("a copy of the image", async () => (await pull()).code === 0);
    }
    await victim.must(["apply", "-f", "-"], { stdin: manifests });
    await this.writeRow();
  }

  async join(node: Cluster, role?: "worker"): Promise<void> {
    const token = await this.must("token", "create", ...(role ? ["--role", role] : []));
    await node.join(this.#segment.machines[0]!.address, token.trim());
  }

  pathOf = (entry: string): string => join(this.victim.dataDirectory, entry);

  agent = (...words: readonly string[]) => this.victim.cli([...words, "--data-dir", this.victim.dataDirectory]);

  async must(...words: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.agent(...words);
    if (code !== 0) throw new Error(`agent ${words.join(" ")}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Returns the regular files of a node, relative to its data directory, except for the application's. */
  async files(node = this.victim): Promise<readonly string[]> {
    const list = () =>
      mustRun(["find", node.dataDirectory, "-xdev", "-type", "f", "!", "-name", "rows", "-printf", "%P\n"]);
    return (await eventually("a listing", list)).trim().split("\n");
  }

  async problems(): Promise<readonly Problem[]> {
    return JSON.parse((await this.agent("status", "-o", "json")).stdout).problems;
  }

  /** Writes until the Raft log is compacted into a snapshot. */
  async compactLog(): Promise<void> {
    const metadata = { namespace, name: "ballast" };
    await eventually("a Raft snapshot", async () => {
      if (fs.globSync(this.pathOf("member/*.snapshot")).length > 0) return true;
      await this.victim.client.create(configMaps, { metadata, data: { text: "x".repeat(1e6) } });
      await this.victim.client.delete(configMaps, metadata);
      return false;
    });
  }

  /** Adds a line to the volume, and stores the same lines in a Secret. */
  async writeRow(): Promise<void> {
    const rows = (this.#rows += `${crypto.randomUUID()}\n`);
    await inPod(this.victim, `printf '${rows}' > /data/rows`);
    await this.victim.client.update(secrets, { metadata: { namespace, name: "rows" }, data: { rows: btoa(rows) } });
  }

  /** Checks the Secret, the volume and the image, through the pod. */
  async expectData(node = this.victim): Promise<void> {
    expect(await inPod(node, "cat /data/rows /etc/group; ls /data")).toBe(
      `${this.#rows}root:x:0:\nnogroup:x:65534:\nrows\n`,
    );
    expect((await node.client.get(secrets, { namespace, name: "rows" })).data).toEqual({ rows: btoa(this.#rows) });
  }

  /** Counts the processes that run the application, whether or not kubun knows of them. */
  countWriters(): number {
    const isWriter = (path: string) => fs.existsSync(path) && fs.readFileSync(path, "utf8") === "sleep\u0000899999\0";
    return fs.globSync("/proc/[0-9]*/cmdline").filter(isWriter).length;
  }

  async recreatePod(): Promise<void> {
    await this.victim.client.delete(pods, { namespace, name: "db-0" });
    const isNew = async () =>
      !(await this.victim.client.get(pods, { namespace, name: "db-0" })).metadata.deletionTimestamp;
    await eventually("a new pod", isNew);
  }

  /** Creates and verifies a backup. Returns the error if either fails. */
  async backUp(): Promise<string | undefined> {
    const created = await this.agent("backup", "create", "--to", ...this.#backupFlags);
    const { code, stderr } = created.code === 0 ? await this.agent("backup", "verify") : created;
    return code === 0 ? undefined : stderr;
  }

  /** Restores a copy of the backups on a new machine. */
  async expectRestorable(): Promise<void> {
    const [original = "", ...password] = this.#backupFlags;
    const copy = testDirectory();
    fs.cpSync(original, copy, { recursive: true });
    await using restored = this.#createNode(-1, "m1");
    await restored.restore(["--from", copy, ...password, "--missing-nodes", "remove"]);
    await this.expectData(restored);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.nodes) await node[Symbol.asyncDispose]();
    this.#segment[Symbol.dispose]();
  }
}

const inPod = (node: Cluster, script: string): Promise<string> =>
  eventually("the pod runs", () => node.must(["exec", "db-0", "--", "sh", "-ec", script]));

const manifests = `
apiVersion: v1
kind: Secret
metadata: { name: rows }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db }
spec:
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec:
      nodeSelector: { kubernetes.io/hostname: m1 }
      terminationGracePeriodSeconds: 1
      containers:
        - name: db
          image: ${busyboxImage}
          command: [sleep, "899999"]
          volumeMounts: [{ name: data, mountPath: /data }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Mi } } }
`;
