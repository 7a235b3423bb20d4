/**
 * On each host, either the application works, or `agent status` names the cause and its remedy helps. The machine's /etc
 * and /run are covered, because firewalls write there.
 */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { gatewayAddress, Segment } from "#lab/chaos/segment.ts";
import { mustRun } from "#scripts/run.ts";
import { obstacle } from "../e2e/harness.ts";
import { run } from "../support/cluster.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testFolder } from "../support/test-folder.ts";
import { Host } from "./host.ts";
import { type Fault, type Profile, profiles } from "./profiles.ts";

const waitMs = 120_000;

async function coverSettings(): Promise<AsyncDisposable> {
  const folder = testFolder();
  for (const name of ["upper", "work"]) mkdirSync(join(folder, name));
  const layers = `lowerdir=/etc,upperdir=${folder}/upper,workdir=${folder}/work`;
  await mustRun(["mount", "-t", "overlay", "-o", layers, "overlay", "/etc"]);
  await mustRun(["mount", "-t", "tmpfs", "tmpfs", "/run"]);
  return { [Symbol.asyncDispose]: async () => void (await mustRun(["umount", "--lazy", "/etc", "/run"])) };
}

const carryOut = (host: Host, step: Profile["before"]) => (typeof step === "string" ? host.sh(step) : step?.(host));

/** Resolves with the text of the first problem that fits. */
const problemOf = (host: Host, pattern: RegExp) =>
  eventually(
    `the problem ${pattern}`,
    async () => (await host.status()).problems.find(({ detail }) => pattern.test(detail ?? "")),
    waitMs,
  );

const isHealthy = (host: Host) =>
  eventually(
    "no problems",
    async () => {
      const { healthy, problems } = await host.status();
      return healthy || Promise.reject(new Error(JSON.stringify(problems)));
    },
    waitMs,
  );

describe.skipIf(cannotRun(obstacle))("a host with", () => {
  const server = Bun.serve({ port: 0, fetch: () => new Response("outside\n") });
  afterAll(() => server.stop(true));

  async function works(host: Host): Promise<void> {
    const outside = `http://${gatewayAddress}:${server.port}/`;
    await eventually("the application", () => host.tryApplication(outside).then(() => true), waitMs);
    const address = await host.node.must(["get", "nodes", "-o", "jsonpath={..addresses[0].address}"]);
    expect(address).toBe(host.address);
    await isHealthy(host);
  }

  async function suffer(host: Host, { cause, problem, remedy }: Fault): Promise<void> {
    await carryOut(host, cause);
    await problemOf(host, problem);
    await eventually("an Event", async () => problem.test(await host.node.must(["get", "events", "-A"])), waitMs);
    await carryOut(host, remedy);
  }

  test.each(Object.keys(profiles))(
    "%s",
    async (name) => {
      const { before, changes = [], rules, closesPorts } = profiles[name]!;
      await using _settings = await coverSettings();
      using segment = new Segment(1);
      await using host = new Host(segment.machines[0]!);
      await carryOut(host, before);
      const rulesBefore = rules && (await host.sh(rules));
      await host.node.start();
      await host.deploy();
      await works(host);
      for (const change of changes) {
        await (typeof change === "object" ? suffer(host, change) : carryOut(host, change));
        await works(host);
      }
      if (closesPorts) {
        // The agent listens on the port of its store, which is none for pods.
        await expect(host.inPod(`nc -w 2 ${host.address} 2380 </dev/null`)).rejects.toThrow();
        expect((await run(["curl", "--noproxy", "*", "--max-time", "2", `http://${host.address}/`])).code).not.toBe(0);
      }
      if (rules === undefined) return;
      await host.node.stop();
      await host.sh(`${host.node.program} reset --yes --delete-volumes --data-dir ${host.node.dataDirectory}`);
      expect(await host.sh(rules)).toBe(rulesBefore!);
    },
    600_000,
  );

  test("a LAN in the range of the pods is refused before anything changes", async () => {
    using segment = new Segment(1);
    await using host = new Host(segment.machines[0]!);
    await host.sh("ip address add 10.42.0.50/24 dev eth0");
    await expect(host.node.start()).rejects.toThrow(/eth0 has the address 10.42.0.50.*--pod-cidr/);
    expect(await host.sh("ip address show lo")).not.toContain("10.42.");
  });

  test("ufw, and a node behind a router, gets the command that opens the tunnel", async () => {
    await using _settings = await coverSettings();
    using segment = new Segment(2, { behindRouter: 2 });
    await using first = new Host(segment.machines[0]!);
    await using second = new Host(segment.machines[1]!);
    await first.sh("ufw --force enable; ufw allow 6443,10250,2380/tcp");
    await first.node.start();
    await second.node.join(first.address, (await first.node.cli(["token", "create"])).stdout.trim());
    const { detail, object } = await problemOf(first, /Here, run: /);
    expect(object.name).toBe("m1");
    await problemOf(first, /cannot reach those of the node m1/);
    await first.sh(detail!.split("Here, run: ")[1]!);
    await isHealthy(first);
  }, 600_000);

  test("the only running server of three says what it waits for, and obeys SIGTERM", async () => {
    using segment = new Segment(3);
    await using stack = new AsyncDisposableStack();
    const hosts = segment.machines.map((machine) => stack.use(new Host(machine)));
    const [first, ...others] = hosts as [Host, ...Host[]];
    await first.node.start();
    const token = (await first.node.cli(["token", "create", "--uses", "0"])).stdout.trim();
    for (const { node } of others) await node.join(first.address, token);
    await eventually("three voters", async () => (await first.status()).node?.replica?.voters.length === 3, waitMs);
    await Promise.all(hosts.map(({ node }) => node.stop()));
    const ended = first.node.start().catch((error: Error) => error.message);
    await problemOf(first, /waits for a majority of the servers: m2 at 192.168.78.2, m3 at/);
    expect(await first.node.stop()).toBe(0);
    expect(await ended).toContain("SIGTERM: stopping");
  }, 600_000);
});
