/** A database for backup tests, and commands to inspect it. */
import { Database } from "bun:sqlite";
import { expect } from "bun:test";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Problem, RootCauseProblem } from "#api/problems/index.ts";
import type { Backup } from "#features/backup/api/index.ts";
import type { VolumeListRow } from "#features/volumes/problems/index.ts";
import type { Cluster } from "../../support/cluster.ts";
import { eventually } from "../../support/eventually.ts";
import { withConsequences } from "../../support/problems.ts";
import { busyboxImage } from "../images.ts";

/** Continuously inserts orders into SQLite in WAL mode. Each order contains the password from a Secret. */
export const orderWriterScript = `
process.on("SIGTERM", () => process.exit());
const db = new (require("bun:sqlite").Database)("/data/shop.db");
db.run("PRAGMA journal_mode = WAL; PRAGMA busy_timeout = 60000; CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, password TEXT)");
for (;; await Bun.sleep(100)) db.run("INSERT INTO orders (password) VALUES (?)", [process.env.PASSWORD]);`;

export const secret = {
  apiVersion: "v1",
  kind: "Secret",
  metadata: { name: "shop" },
  stringData: { PASSWORD: "sesame" },
};

export interface DatabaseOptions {
  /** The pod prefers this node. */
  readonly node: string;
  readonly annotations?: Readonly<Record<string, string>>;
  /** The pod has the claim `CLAIM-NAME-0` at `/CLAIM` for each of these. The default is `data`. */
  readonly claims?: readonly string[];
}

/** The pod runs the host's Bun in a loaded image. */
export function database(name: string, { node, annotations = {}, claims = ["data"] }: DatabaseOptions): object {
  const hostDirectories = ["/usr", "/lib", "/lib64", dirname(process.execPath)].filter((path) => existsSync(path));
  const preference = { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "In", values: [node] }] };
  const container = {
    name,
    image: busyboxImage,
    command: [process.execPath, "-e", orderWriterScript],
    envFrom: [{ secretRef: { name: "shop" } }],
    volumeMounts: [
      ...claims.map((claim) => ({ name: claim, mountPath: `/${claim}` })),
      ...hostDirectories.map((mountPath, index) => ({ name: `host-${index}`, mountPath, readOnly: true })),
    ],
  };
  const spec = {
    affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] } },
    containers: [container],
    volumes: hostDirectories.map((path, index) => ({ name: `host-${index}`, hostPath: { path } })),
  };
  return {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { name },
    spec: {
      selector: { matchLabels: { app: name } },
      template: { metadata: { labels: { app: name }, annotations }, spec },
      volumeClaimTemplates: claims.map((claim) => ({
        metadata: { name: claim },
        spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "50Mi" } } },
      })),
    },
  };
}

export const waitMs = 180_000;

/** `nodes` contains each machine's current agent. The first one is a server. */
export function shopFixtureOf(nodes: Record<string, Cluster>) {
  const server = () => Object.values(nodes)[0]!;
  const agent = async (...words: string[]): Promise<string> => {
    const { code, stdout, stderr } = await server().cli(words);
    if (code !== 0) throw new Error(`agent ${words.join(" ")}: code ${code}\n${stdout}${stderr}`);
    return stdout;
  };
  const read = async <T>(...words: string[]): Promise<T> => JSON.parse(await agent(...words, "-o", "json"));
  const problems = async (): Promise<readonly Problem[]> =>
    withConsequences<RootCauseProblem>(JSON.parse((await server().cli(["status", "-o", "json"])).stdout).problems);
  const pathOf = ({ node, directory }: VolumeListRow) => join(nodes[node]!.dataDirectory, "kubelet/volumes", directory);
  const volume = (claim: string, fits = (found: VolumeListRow) => found.state === "Present") => {
    const find = async () =>
      (await read<VolumeListRow[]>("volume", "list")).find((each) => each.claim === claim && fits(each));
    return eventually(`the volume of ${claim} is as expected`, find, waitMs, 500).catch(async (cause: unknown) => {
      const state = [
        ["volume", "list"],
        ["status"],
        ["get", "restores.kubun.dev,localvolumeinventories", "-o", "yaml"],
      ];
      const outputs = await Promise.all(state.map((words) => server().cli(words)));
      throw new Error(`${claim} did not reach the expected state:\n${outputs.map(({ stdout }) => stdout).join("\n")}`, {
        cause,
      });
    });
  };
  return {
    agent,
    read,
    problems,
    pathOf,
    volume,
    apply: (object: object, namespace = "default") =>
      server().must(["apply", "-n", namespace, "-f", "-"], { stdin: JSON.stringify(object) }),
    backups: () => read<Backup[]>("backup", "list"),
    problem: (code: string) =>
      eventually(code, async () => (await problems()).find((each) => each.code === code), waitMs, 1000),

    /** Checks that the claim's volume has `atLeast` orders, then waits until the pod adds more. */
    async takesOrders(claim: string, atLeast = 0): Promise<VolumeListRow & { readonly orders: number }> {
      const found = await volume(claim);
      const orders = await eventually("the database exists", async () => countOrders(pathOf(found)), waitMs, 200);
      expect(orders).toBeGreaterThanOrEqual(atLeast);
      await eventually(`the pod of ${claim} writes`, async () => countOrders(pathOf(found)) > orders, waitMs, 200);
      return { ...found, orders };
    },
  };
}

/** Returns the number of orders. Throws if the database is damaged, or if one of them is missing or wrong. */
export function countOrders(directory: string): number {
  using db = new Database(join(directory, "shop.db"), { readwrite: true });
  db.run("PRAGMA busy_timeout = 10000");
  expect(db.query("PRAGMA integrity_check").values()).toEqual([["ok"]]);
  const [count, last] = db
    .query("SELECT count(*) FILTER (WHERE password = 'sesame'), coalesce(max(id), 0) FROM orders")
    .values()[0]!;
  expect(count).toBe(last);
  return Number(count);
}
