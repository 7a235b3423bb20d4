/** Destroys all machines, and checks that `agent backup restore` brings the cluster back with real containers. */
import { expect } from "bun:test";
import { cpSync, existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { KubeObject } from "#api/index.ts";
import { gatewayAddress, NetworkSegment, type SegmentMachine } from "#lab/chaos/segment.ts";
import { eventually } from "../../support/eventually.ts";
import { MovableClock } from "../../support/movable-clock.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { Cluster } from "../harness.ts";
import { importBusybox } from "../images.ts";
import { serveS3 } from "../s3-server.ts";
import { database, secret, shopFixtureOf, waitMs } from "./shop.ts";

export interface DisasterScenario {
  readonly name: "same" | "new";
  readonly address: "same" | "new";
  readonly servers: 1 | 3;
  readonly target: "nodes" | "directory" | "s3";
  /** `behind` and `ahead` describe the new machines. With `was ahead`, an earlier backup has a date in the future. */
  readonly clock: "right" | "behind" | "ahead" | "was ahead";
}

/** The circumstances of the example in the README. */
export const readmeScenario: DisasterScenario = {
  name: "new",
  address: "new",
  servers: 1,
  target: "directory",
  clock: "right",
};

const daysOff = { right: 0, behind: -400, ahead: 400, "was ahead": 0 } as const;
const claim = "default/data-shop-0";

export async function destroyAndRestore(run: DisasterScenario): Promise<void> {
  await using site = new Site();
  using s3 = serveS3(gatewayAddress);
  const { machines } = site.segment;
  const { agent, apply, read, takesOrders } = site.shop;
  const outside = testDirectory();
  writeFileSync(join(outside, "key"), "correct horse battery staple");
  const password = ["--password-file", join(outside, "key")];
  const source = run.target === "s3" ? `s3:${s3.endpoint}/backups` : join(outside, "backups");
  const backUp = () => agent("backup", "create", "--to", run.target === "nodes" ? "nodes" : source, ...password);
  const allReady = () => agent("wait", "--for=condition=Ready", "--timeout=170s", "node", ...Object.keys(site.nodes));

  await site.add("m1", machines[0]!).start();
  await importBusybox(site.nodes["m1"]!);
  for (let index = 1; index < run.servers; index++) await site.join(`m${index + 1}`, machines[index]!, "server");
  if (run.servers === 1 && run.target === "nodes") await site.join("m2", machines[1]!, "worker");
  await allReady();
  for (const object of [secret, database("shop", { node: run.servers === 3 ? "m2" : "m1" })]) await apply(object);
  await takesOrders(claim);
  if (run.clock === "was ahead") {
    site.clock.setDays(30);
    await eventually("the clock is ahead", () => isAhead(site), waitMs, 500);
    await backUp();
    site.clock.setDays(0);
    await eventually("the clock is right", async () => !(await isAhead(site)), waitMs, 500);
  }
  // Only the last backup has this Secret.
  await apply({ ...secret, metadata: { name: "latest" } });
  const before = await takesOrders(claim);
  await backUp();
  if (run.target === "nodes") salvage(site, before.node, source);
  await site.destroy();

  site.clock.setDays(daysOff[run.clock]);
  const nameOf = (index: number) => `${run.name === "same" ? "m" : "new"}${index + 1}`;
  const machineOf = (index: number) => machines[index + (run.address === "same" ? 0 : 3)]!;
  const missingNodes = run.name === "same" && run.servers === 3 ? "keep" : "remove";
  await site.add(nameOf(0), machineOf(0)).restore(["--from", source, ...password, "--missing-nodes", missingNodes]);
  for (let index = 1; index < run.servers; index++) await site.join(nameOf(index), machineOf(index), "server");

  await allReady();
  expect(await read("get", "secret", "latest")).toMatchObject({ data: { PASSWORD: btoa("sesame") } });
  await takesOrders(claim, before.orders);
  await agent("wait", "--for=condition=Ready", "--timeout=170s", "pod/shop-0");
  const members = await read<readonly { name: string }[]>("member", "list");
  expect(members.map(({ name }) => name).toSorted()).toEqual(Object.keys(site.nodes));
}

/** The machines of one run. `nodes` has the agents that exist at present. */
class Site implements AsyncDisposable {
  readonly segment = new NetworkSegment(6);
  readonly clock = new MovableClock();
  readonly nodes: Record<string, Cluster> = {};
  readonly shop = shopFixtureOf(this.nodes);
  readonly #machines = new Map<string, SegmentMachine>();

  /** The node gets its name from the host name, as on a real machine. */
  add(name: string, machine: SegmentMachine): Cluster {
    const environment = ["env", "AWS_ACCESS_KEY_ID=backup-key", "AWS_SECRET_ACCESS_KEY=secret"];
    const hostName = ["unshare", "--uts", "sh", "-c", `hostname ${name} && exec "$@"`, "sh"];
    const wrap = (command: readonly string[]) =>
      machine.inside([...hostName, ...environment, ...this.clock.wrap(command)]);
    const flags = ["--log-level", "warn", "--node-lease-duration-seconds", "15"];
    this.#machines.set(name, machine);
    return (this.nodes[name] = new Cluster(flags, { bind: "0.0.0.0", wrap }));
  }

  async join(name: string, machine: SegmentMachine, role: "server" | "worker"): Promise<void> {
    const [first] = this.#machines.values();
    const token = await this.shop.agent("token", "create", "--role", role);
    await this.add(name, machine).join(first!.address, token.trim());
  }

  /** Every machine loses its agent, its containers, its disk and its network state. */
  async destroy(): Promise<void> {
    await Promise.all(Object.values(this.nodes).map((node) => node.crash()));
    for (const [name, machine] of this.#machines) {
      await this.nodes[name]![Symbol.asyncDispose]();
      expect(existsSync(this.nodes[name]!.dataDirectory)).toBe(false);
      delete this.nodes[name];
      machine.reset();
      machine.setConnected(true);
    }
    this.#machines.clear();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.destroy();
    this.segment[Symbol.dispose]();
  }
}

/** Copies the backups from a node that stores both the cluster's and `volumeNode`'s repositories. */
function salvage({ nodes }: Site, volumeNode: string, to: string): void {
  const disks = Object.values(nodes).map(({ dataDirectory }) => join(dataDirectory, "backups/nodes"));
  const disk = disks.find((each) => ["_cluster", volumeNode].every((name) => existsSync(join(each, name))));
  expect(disk).toBeDefined();
  cpSync(disk!, to, { recursive: true });
}

/** Returns whether the server gives a new object a date in the future. */
async function isAhead({ shop }: Site): Promise<boolean> {
  const name = crypto.randomUUID();
  await shop.apply({ apiVersion: "v1", kind: "ConfigMap", metadata: { name } });
  const { metadata } = await shop.read<KubeObject>("get", "configmap", name);
  return Date.parse(metadata.creationTimestamp!) > Date.now() + 86_400_000;
}
