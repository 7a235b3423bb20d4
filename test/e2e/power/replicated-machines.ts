/** Machines with real btrfs pools, and the StatefulSet `db`, which writes to the claims `data` and `log`. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Problem, RootCauseProblem } from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { VolumeReplication } from "#features/replication/api/index.ts";
import type { VolumeListRow } from "#features/volumes/problems/index.ts";
import { type Agent, startAgentCluster } from "#lab/chaos/index.ts";
import { eventually } from "../../support/eventually.ts";
import { withConsequences } from "../../support/problems.ts";
import { agentPath } from "../harness.ts";
import { busyboxImage, busyboxTar } from "../images.ts";
import { Machines, waitMs } from "./machines.ts";

/** Appends the time to a file in each volume, so `/data/rows` is never shorter than `/log/rows`. */
const writer = `while :; do
  now=$(date +%s)
  [ -e /tmp/idle ] || for volume in data log; do echo $now >> /$volume/rows; sync /$volume/rows; done
  sleep 0.5
done`;

const quickClass = {
  apiVersion: "storage.k8s.io/v1",
  kind: "StorageClass",
  metadata: { name: "quick" },
  provisioner: "local.kubun.dev",
  volumeBindingMode: "WaitForFirstConsumer",
  parameters: { replicated: "true", interval: "2s" },
};

export class ReplicatedMachines extends Machines {
  /** `classes` maps each claim to its class. The class `quick` has an interval of 2 s. */
  async startDatabase(classes: { readonly data: string; readonly log: string }): Promise<void> {
    await startAgentCluster(this.agents);
    const archive = join(this.directory, "busybox.tar");
    writeFileSync(archive, await busyboxTar());
    for (const agent of this.agents) await this.local(agent, "image", "import", archive, "--name", busyboxImage);

    const names = Object.keys(classes);
    const claims = Object.entries(classes).map(([name, storageClassName]) => ({
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata: { name },
      spec: { storageClassName, accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "50Mi" } } },
    }));
    const volumeMounts = names.map((name) => ({ name, mountPath: `/${name}` }));
    const labels = { app: "db" };
    const spec = {
      terminationGracePeriodSeconds: 1,
      containers: [{ name: "db", image: busyboxImage, command: ["sh", "-c", writer], volumeMounts }],
      volumes: names.map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
    };
    const statefulSet = {
      apiVersion: "apps/v1",
      kind: "StatefulSet",
      metadata: { name: "db" },
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    };
    const file = join(this.directory, "db.json");
    writeFileSync(
      file,
      JSON.stringify({ apiVersion: "v1", kind: "List", items: [quickClass, ...claims, statefulSet] }),
    );
    await this.cli("apply", "-f", file);
  }

  named(name: string | undefined): Agent {
    return this.agents.find((each) => each.name === name)!;
  }

  /** Runs a command on the first machine that is up. */
  cli(...words: string[]): Promise<string> {
    return this.#anyUp.run(words);
  }

  async json<T>(...words: string[]): Promise<T> {
    return JSON.parse(await this.#anyUp.run([...words, "-o", "json"])) as T;
  }

  exec(script: string): Promise<string> {
    const agent = this.#anyUp;
    return agent.execute([agentPath, "exec", "db-0", "--kubeconfig", agent.kubeconfig, "--", "sh", "-ec", script]);
  }

  /** Returns the time of each write, in seconds. */
  async rowsOf(volume: "data" | "log"): Promise<readonly number[]> {
    return (await this.exec(`cat /${volume}/rows`)).trim().split("\n").map(Number);
  }

  async untilRunsOn(isWanted: (nodeName: string) => boolean): Promise<Agent> {
    const find = async () => {
      const { spec, status } = await this.json<Pod>("get", "pod", "db-0");
      if (!isWanted(spec.nodeName!) || status?.phase !== "Running") return undefined;
      await this.exec("test -s /log/rows");
      return this.named(spec.nodeName);
    };
    return eventually("the pod runs on the expected node", find, waitMs);
  }

  /** Waits until the cluster has one VolumeReplication, with these fields in its status. */
  untilReplication(wanted: Partial<VolumeReplication["status"]>): Promise<VolumeReplication> {
    const find = async () => {
      const { items } = await this.json<{ items: VolumeReplication[] }>("get", "volumereplications");
      if (items.length === 1 && Bun.deepMatch(wanted!, items[0]!.status ?? {})) return items[0];
      throw new Error(JSON.stringify(items.map(({ status }) => status)));
    };
    return eventually(`the replication has ${JSON.stringify(wanted)}`, find, waitMs);
  }

  untilCopied(): Promise<void> {
    return untilCopied((...words) => this.cli(...words));
  }

  async problems(): Promise<readonly Problem[]> {
    const agent = this.#anyUp;
    const { stdout } = await agent.attempt([agentPath, "status", "-o", "json", "--kubeconfig", agent.kubeconfig]);
    return withConsequences((JSON.parse(stdout) as { problems: RootCauseProblem[] }).problems);
  }

  untilProblem(code: string): Promise<Problem> {
    const find = async () => (await this.problems()).find((each) => each.code === code);
    return eventually(`agent status reports ${code}`, find, waitMs);
  }

  get #anyUp(): Agent {
    return this.agents.find(({ isUp, hasPower }) => isUp && hasPower)!;
  }
}

/** Waits until the standbys have all writes so far. */
export async function untilCopied(cli: (...words: string[]) => Promise<string>): Promise<void> {
  const startMs = performance.now();
  const isCopied = async () => {
    const elapsedMs = performance.now() - startMs;
    const rows = JSON.parse(await cli("volume", "list", "-o", "json")) as (VolumeListRow & { lagSeconds?: number })[];
    return rows.every(({ replication, lagSeconds = Infinity }) => !replication || (lagSeconds + 1) * 1000 < elapsedMs);
  };
  await eventually("a later cycle is complete", isCopied, waitMs);
}
