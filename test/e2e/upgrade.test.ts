/** `agent upgrade` on three servers and a worker with running pods, while a client writes. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { appendFileSync, copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { architecture } from "#app/index.ts";
import type { UpgradeStatus } from "#cluster/api/index.ts";
import { sha256OfFile } from "#cluster/upgrade/binaries.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { eventually } from "../support/eventually.ts";
import { testDirectory } from "../support/test-directory.ts";
import { cannotRun } from "../support/skip.ts";
import { agentPath, Cluster, skipReason, run } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";
import { ask, monitors, pauses } from "./node-inspection.ts";

/** A slow machine must not make a node look broken. */
const patient = ["--min-healthy-time", "500ms", "--timeout", "5m"];
const timeoutMs = 600_000;
const configMaps = "/api/v1/namespaces/default/configmaps";

describe.skipIf(cannotRun(skipReason))("agent upgrade", () => {
  let segment: NetworkSegment;
  let release = "";
  const sha256 = { old: "", new: "" };
  const nodes: Cluster[] = [];
  const first = () => nodes[0]!;
  const server = (at: number) => ({
    kubeconfig: first().kubeconfig,
    url: `https://${segment.machines[at]!.address}:6443`,
  });
  const configOf = (node: Cluster) => join(dirname(node.binary), "config.yaml");

  beforeAll(async () => {
    const directory = testDirectory();
    segment = new NetworkSegment(4);
    for (const { name, inside } of segment.machines) {
      const binary = join(directory, name, "agent");
      const config = join(directory, name, "config.yaml");
      mkdirSync(dirname(binary));
      copyFileSync(agentPath, binary);
      writeFileSync(config, "");
      nodes.push(new Cluster(["--node-name", name, "--config", config], { bind: "0.0.0.0", wrap: inside, binary }));
    }
    release = join(directory, "release");
    mkdirSync(release);
    // The same code with another checksum.
    const next = join(release, `agent-linux-${architecture}`);
    copyFileSync(agentPath, next);
    appendFileSync(next, "next");
    [sha256.old, sha256.new] = await Promise.all([sha256OfFile(agentPath), sha256OfFile(next)]);
    writeFileSync(join(release, "SHA256SUMS"), `${sha256.new}  agent-linux-${architecture}\n`);

    await first().start();
    const token = async (...flags: string[]) => (await first().cli(["token", "create", ...flags])).stdout.trim();
    const ofServers = await token("--uses", "2");
    const ofWorkers = await token("--role", "worker");
    const peer = segment.machines[0]!.address;
    await Promise.all(nodes.slice(1).map((node, at) => node.join(peer, at < 2 ? ofServers : ofWorkers)));
    await Promise.all(nodes.map(importBusybox));
    await first().must(["apply", "-f", "-"], { stdin: daemonSet });
    await eventually(
      "a pod runs on each node",
      async () => nodes.every((node) => monitors(node).length === 1),
      120_000,
      250,
    );
    await eventually(
      "three voters",
      async () => {
        const members = (await ask(server(0), "GET", "/kubun/v1/members")).body as { role: string }[];
        return members.filter(({ role }) => role === "voter").length === 2;
      },
      120_000,
      100,
    );
    await healthy();
  }, timeoutMs);

  afterAll(async () => {
    for (const node of nodes.toReversed()) await node[Symbol.asyncDispose]();
    segment?.[Symbol.dispose]();
  });

  const status = async () => (await ask(server(0), "GET", "/kubun/v1/upgrade")).body as UpgradeStatus;
  const healthy = () =>
    eventually(
      "all nodes are healthy",
      async () => (await status()).nodes.every(({ unhealthyReason }) => !unhealthyReason),
      120_000,
      100,
    );
  const upgrade = (...words: string[]) =>
    run(segment.machines[0]!.inside([agentPath, "upgrade", "--yes", ...words]), {
      env: { KUBECONFIG: first().kubeconfig },
      timeoutMs,
    });
  const podProcesses = () => nodes.map((node) => [...pauses(node), ...monitors(node)].map(({ pid }) => pid));

  /** Checks each node's installed binary, and the binary that runs under its original PID. */
  async function expectBinary(expected: string): Promise<void> {
    const paths = nodes.flatMap(({ agent, binary }) => [`/proc/${agent!.pid}/exe`, binary]);
    expect(await Promise.all(paths.map(sha256OfFile))).toEqual(paths.map(() => expected));
  }

  test("a dry run shows the order, and a wrong checksum is rejected", async () => {
    const { code, stdout } = await upgrade(release, "--dry-run");
    expect({ code, stdout }).toMatchObject({ code: 0, stdout: expect.stringContaining(sha256.new) });
    expect([...stdout.matchAll(/^m\d +(\w+)/gm)].map(([, role]) => role)).toEqual([
      "server",
      "server",
      "leader",
      "worker",
    ]);
    expect((await upgrade(release, "--sha256", sha256.old)).stderr).toContain("it is corrupt or the wrong file");
    expect((await status()).upgrade).toBeUndefined();
  });

  test(
    "if the new binary crashes on one node, all nodes roll back",
    async () => {
      const before = podProcesses();
      // The file is read only at startup, so this simulates a new version that has dropped a setting.
      writeFileSync(configOf(nodes[2]!), "formerSetting: 1\n");
      const { code, stderr } = await upgrade(release, ...patient, "--without", "m4");
      writeFileSync(configOf(nodes[2]!), "");
      expect(stderr).toContain("The upgrade was rolled back: all nodes run their old binary");
      expect(stderr).toMatch(/m3: the new binary exited \(exit code 1\): .*unknown setting "formerSetting"/);
      expect(code).toBe(1);
      await expectBinary(sha256.old);
      expect(podProcesses()).toEqual(before);
    },
    timeoutMs,
  );

  test(
    "all nodes get the new binary although the command exits and the leader dies; pods and writes survive",
    async () => {
      await healthy();
      const before = podProcesses();
      const writer = startWriter();
      try {
        expect(await upgrade(release, ...patient, "--no-wait")).toMatchObject({
          code: 0,
          stderr: expect.stringMatching(/^New binary: .*\nThe upgrade can begin\.\n$/s),
        });
        await restartLeader();
        const { code, stdout, stderr } = await eventually(
          "the API answers",
          async () => {
            const result = await upgrade("--status");
            return result.stdout !== "" && result;
          },
          timeoutMs,
        );
        expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
        expect(stdout).toContain("The upgrade is complete: all nodes run the new binary.");
      } finally {
        await writer.stop();
      }
      await expectBinary(sha256.new);
      expect(podProcesses()).toEqual(before);
      const names = await first().must(["get", "configmaps", "-o", "jsonpath={.items[*].metadata.name}"]);
      expect(writer.written.length).toBeGreaterThan(10);
      expect(names.split(" ")).toEqual(expect.arrayContaining(writer.written));
      for (const pod of (await first().must(["get", "pods", "-o", "name"])).trim().split("\n")) {
        expect(await eventually("exec", () => first().must(["exec", pod, "--", "echo", "hello"]))).toBe("hello\n");
      }
    },
    timeoutMs,
  );

  test("afterwards each node keeps only its previous binary, and exposes no token", async () => {
    for (const { binary, dataDirectory, agent } of nodes) {
      const directory = join(dataDirectory, "upgrade");
      await eventually(
        "the files are removed",
        async () => !existsSync(directory) || readdirSync(directory).length === 0,
      );
      expect(readdirSync(dirname(binary)).sort()).toEqual(["agent", "config.yaml"]);
      expect(await sha256OfFile(join(dataDirectory, "agent.previous"))).toBe(sha256.old);
      expect(readFileSync(`/proc/${agent!.pid}/cmdline`, "utf8")).not.toContain("kubun1.");
    }
  });

  /** Kills the leader while another server is being upgraded. */
  async function restartLeader(): Promise<void> {
    const name = await eventually(
      "the first node has its turn",
      async () => {
        const { upgrade: present, nodes: all } = await status();
        const leader = all.find(({ role }) => role === "leader")?.name;
        return present?.step !== undefined && present.step.node !== leader && leader;
      },
      timeoutMs,
      100,
    );
    const leader = nodes[segment.machines.findIndex((machine) => machine.name === name)]!;
    await leader.crash();
    // Its component processes exit slightly later, and hold their ports until then.
    await eventually("the leader starts again", () => leader.start(), 120_000);
  }

  /** Creates ConfigMaps through each server in turn. `written` lists the acknowledged ones. */
  function startWriter() {
    const written: string[] = [];
    let isStopped = false;
    const writing = (async () => {
      for (let count = 0; !isStopped; count++) {
        const name = `write-${count}`;
        const { code } = await ask(server(count % 3), "POST", configMaps, { metadata: { name } });
        if (code === 201) written.push(name);
        // About five writes per second leave CPU time for the nodes.
        await Bun.sleep(200);
      }
    })();
    const stop = () => {
      isStopped = true;
      return writing;
    };
    return { written, stop };
  }
});

const daemonSet = `
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: sleeper }
spec:
  selector: { matchLabels: { app: sleeper } }
  template:
    metadata: { labels: { app: sleeper } }
    spec:
      terminationGracePeriodSeconds: 0
      containers: [{ name: sleeper, image: ${busyboxImage}, command: [sleep, "3600"] }]
`;
