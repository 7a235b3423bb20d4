/** A simulated cluster with the real controllers and kubelets, and the command line to drive it. */
import { expect } from "bun:test";
import { resourceReferences as resources, undefinedIfNotFound } from "#api/client/index.ts";
import { deletedClaims, deletionRetentionAnnotation, localVolumeInventories } from "#api/index.ts";
import { runProgram } from "#cli/program/root.ts";
import { bufferIo } from "#cli/terminal/test-io.ts";
import { createProgram } from "#cmd/agent/commands.ts";
import { simulationComposition } from "#cmd/library/composition.ts";
import { type Container, type SimulationComposition, startClusterOnPlatform } from "#lab/library/index.ts";
import { nodePlatform } from "#lab/library/io.ts";
import type { BootContext } from "#lab/library/machine/index.ts";
import type { KubeletExtensionContext } from "#node/kubelet/public.ts";
import type { InMemoryKubeletHost } from "#node/kubelet/index.ts";
import { withReplication } from "../../sim/replication-host.ts";

export type Site = Awaited<ReturnType<typeof startSite>>;

export interface RunOptions {
  /** Runs the command as this user. */
  readonly as?: string;
  /** Sees each request first, and may fail it. */
  readonly before?: (request: Request) => void | Promise<void>;
}

export const claimOf = (name: string, storageClassName?: string) => ({
  apiVersion: "v1",
  kind: "PersistentVolumeClaim",
  metadata: { name, labels: { team: "shop" } },
  spec: { storageClassName, accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } },
});

const podSpecOf = (volumes: readonly object[]) => ({
  nodeSelector: { pods: "yes" },
  containers: [{ name: "db", image: "db", volumeMounts: [{ name: "data", mountPath: "/data" }] }],
  volumes,
});

export const podOf = (claimName: string) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: claimName },
  spec: podSpecOf([{ name: "data", persistentVolumeClaim: { claimName } }]),
});

/** Its pod is `db-0`, and its claim `data-db-0`. */
export const statefulSet = {
  apiVersion: "apps/v1",
  kind: "StatefulSet",
  metadata: { name: "db" },
  spec: {
    selector: { matchLabels: { app: "db" } },
    template: { metadata: { labels: { app: "db" } }, spec: podSpecOf([]) },
    volumeClaimTemplates: [{ metadata: { name: "data" }, spec: claimOf("data").spec }],
  },
};

/** The server is `m1`, and pods run on the `workers`, which are `m2` and so on. */
export async function startSite({ workers = 1 } = {}) {
  const boots = new Map<string, BootContext>();
  const running = new Map<string, Container>();
  const kubelets = new Map<string, KubeletExtensionContext>();
  const replicating = withReplication(simulationComposition, { transferMs: () => 10, kubelets });
  const composition: SimulationComposition = {
    ...replicating,
    kubeletOptions(boot) {
      boots.set(boot.machine.name, boot);
      return replicating.kubeletOptions!(boot);
    },
  };
  async function db(container: Container): Promise<void> {
    const key = `${container.pod.namespace}/${container.pod.name}`;
    running.set(key, container);
    container.signal.addEventListener("abort", () => running.get(key) === container && running.delete(key));
    await container.sleep(Infinity);
  }
  const others = Array.from({ length: workers }, (_, index) => ({ name: `m${index + 2}`, labels: { pods: "yes" } }));
  const options = { seed: 1, paused: true, nodes: [{ name: "m1" }, ...others], images: { db } };
  const cluster = await startClusterOnPlatform(nodePlatform, composition, options);
  const { client } = cluster;
  const until = <T>(check: () => T | Promise<T>, timeout = "3m") => cluster.waitFor(check, { timeout });

  async function run(line: string, { as, before }: RunOptions = {}) {
    const { io, text, errors } = bufferIo({
      clock: boots.get("m1")!.world.clock,
      connect: async () => ({
        server: "https://api.test",
        kubeconfig: "",
        credentials: {},
        namespace: undefined,
        userAgent: "test",
        openSocket: () => Promise.reject(new Error("no sockets in this test")),
        async transport(request) {
          await before?.(request);
          if (as) request.headers.set("Impersonate-User", as);
          return cluster.fetch(request);
        },
      }),
    });
    const words = line.split(" ");
    let code: number | undefined;
    const finished = runProgram(io, await createProgram(io, words), words).then((result) => (code = result));
    await until(() => code !== undefined, "15m");
    return { code: await finished, out: text(), errors: errors() };
  }

  async function must(line: string): Promise<string> {
    const { code, out, errors } = await run(line);
    expect(code === 0 ? "" : out + errors).toBe("");
    return out;
  }

  const container = (key: string) => until(() => running.get(key));
  const directories = async (name = "m2") =>
    (await undefinedIfNotFound(client.get(localVolumeInventories, { name })))?.spec.directories ?? [];
  const records = async () => (await client.list(deletedClaims, {})).items;
  const volumes = async () => (await client.list(resources.persistentVolumes, {})).items;
  const addNamespace = (name: string) => until(() => client.create(resources.namespaces, { metadata: { name } }));

  /** Creates the claim with a pod, which writes `rows`. */
  async function fill(namespace: string, claim: ReturnType<typeof claimOf>, rows: string): Promise<void> {
    const { name } = claim.metadata;
    await until(() => cluster.apply([claim, podOf(name)], { namespace }));
    (await container(`${namespace}/${name}`)).writeFile("/data/rows", rows);
    const isUsed = ({ metadata }: { metadata: { annotations?: object | undefined } }) =>
      "local.kubun.dev/first-used-at" in (metadata.annotations ?? {});
    await until(async () => (await volumes()).every(isUsed));
  }

  /** Returns what the pod finds in its volume. */
  const rowsOf = async (key: string) => (await container(key)).readFile("/data/rows");

  await addNamespace("shop");
  return {
    cluster,
    client,
    running,
    until,
    run,
    must,
    container,
    directories,
    records,
    volumes,
    addNamespace,
    fill,
    rowsOf,
    async readClaim(name: string) {
      await until(() => cluster.apply(podOf(name), { namespace: "shop" }));
      return rowsOf(`shop/${name}`);
    },
    /** Deletes the claim and its pod, and waits until the volume is gone too. */
    async deleteClaim(name: string) {
      await must(`delete pod ${name} -n shop`);
      const result = await run(`delete pvc ${name} -n shop`);
      await until(async () => !(await volumes()).some(({ spec }) => spec.claimRef?.name === name));
      return result;
    },
    untilMarked: (name = "m2") => until(async () => (await directories(name)).every(({ deletedAt }) => deletedAt)),
    setRetention: (text: string) =>
      must(`annotate namespace kube-system ${deletionRetentionAnnotation}=${text} --overwrite`),
    /** Makes the node's files with this content unreadable, and has a scrub find that. */
    async damage(rows: string, name: string): Promise<void> {
      const disk = boots.get(name)!.host as InMemoryKubeletHost;
      for (const [path, content] of disk.files) if (content === rows) disk.damageFile(path);
      const scrub = kubelets.get(name)!.pool.scrub();
      await until(() => Bun.peek.status(scrub) !== "pending");
      await scrub;
    },
    /** Reports whether any file on the node's disk has this content. */
    hasOnDisk: (rows: string, name = "m2") =>
      [...(boots.get(name)!.host as InMemoryKubeletHost).files.values()].includes(rows),
    [Symbol.asyncDispose]: () => cluster.stop(),
  };
}
