/** Takes a cluster from the first release that can roll straight to a future release, and switches to its format. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { copyFileSync, globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { futureRelease, futureReleaseBinaryPath, gitSkipReason } from "#scripts/other-versions.ts";
import { finishReleaseDirectory } from "#scripts/release/directory.ts";
import { oldBinaryPath, releasedCommits } from "#scripts/released-commits.ts";
import { architecture } from "#app/index.ts";
import { formatPublicKey } from "#cli/arguments/release-signature.ts";
import type { UpgradeStatus } from "#cluster/api/index.ts";
import { sha256OfFile } from "#cluster/upgrade/io.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { clusterFormats } from "#lib/base/index.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, Cluster, skipReason, run } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";
import { monitors } from "./node-inspection.ts";
import { SystemdCluster, until } from "./systemd-cluster.ts";
import { noSystemd } from "./systemd-machine.ts";

const timeoutMs = 600_000;
const old = oldBinaryPath(releasedCommits.find(({ format }) => format === clusterFormats.min)!);
const future = futureReleaseBinaryPath();
const { clusterFormat } = futureRelease;
const newerData = `was written by a newer version of kubun (format ${clusterFormat};`;

function copyOf(binary: string): string {
  const path = join(testDirectory(), "agent");
  copyFileSync(binary, path);
  return path;
}

const failure = (text: string) => ({ code: 1, stderr: expect.stringContaining(text) });

describe.skipIf(cannotRun(skipReason, gitSkipReason()))("one cluster", () => {
  const nodes: Cluster[] = [];
  const first = (): Cluster => nodes[0]!;
  const worker = (): Cluster => nodes[2]!;
  let segment: NetworkSegment;
  let podProcesses: readonly number[];

  function newNode(binary: string, ...flags: readonly string[]): Cluster {
    const { name, inside } = segment.machines[nodes.length]!;
    nodes.push(
      new Cluster(["--node-name", name, ...flags], {
        bind: "0.0.0.0",
        wrap: inside,
        binary: copyOf(binary),
        cliBinary: future,
      }),
    );
    return nodes.at(-1)!;
  }

  /** Runs the command with the installed binary, as a user would. */
  const agent = (...words: readonly string[]) =>
    run(segment.machines[0]!.inside([first().binary, ...words]), {
      env: { KUBECONFIG: first().kubeconfig },
      timeoutMs,
    });
  const newToken = async (): Promise<string> => (await agent("token", "create")).stdout.trim();
  const enter = async (node: Cluster) => node.join(segment.machines[0]!.address, await newToken());
  const readStatus = async () => JSON.parse(await first().must(["get", "--raw", "/kubun/v1/upgrade"])) as UpgradeStatus;
  const untilHealthy = () =>
    until("all nodes are healthy", async () => (await readStatus()).nodes.every((each) => !each.unhealthyReason));
  const finalize = (...words: readonly string[]) => agent("upgrade", "--finalize", "--yes", ...words);

  async function upgrade(...words: readonly string[]) {
    await untilHealthy();
    return agent("upgrade", "--yes", "--min-healthy-time", "500ms", "--timeout", "5m", ...words);
  }

  async function runPod(name: string, nodeName: string): Promise<void> {
    const overrides = JSON.stringify({ spec: { nodeName, terminationGracePeriodSeconds: 0 } });
    await first().must(["run", name, "--image", busyboxImage, "--overrides", overrides, "--", "sleep", "3600"]);
    await first().must(["wait", "--for=condition=Ready", `pod/${name}`, "--timeout=55s"]);
  }

  async function expectIntactOn(binary: string): Promise<void> {
    const running = await Promise.all(nodes.map((node) => sha256OfFile(`/proc/${node.agent!.pid}/exe`)));
    expect(new Set(running)).toEqual(new Set([await sha256OfFile(binary)]));
    expect(await first().must(["get", "secret", "kept", "-o", "jsonpath={.data.word}"])).toBe(btoa("hello"));
    expect(await eventually("exec", () => first().must(["exec", "sleeper", "--", "echo", "hello"]))).toBe("hello\n");
    expect(monitors(first()).map(({ pid }) => pid)).toEqual(expect.arrayContaining([...podProcesses]));
  }

  const holds = ({ dataDirectory }: Cluster, pattern: string, text: string): boolean =>
    globSync(join(dataDirectory, pattern), { withFileTypes: true })
      .filter((entry) => entry.isFile())
      .some(({ parentPath, name }) => readFileSync(join(parentPath, name)).includes(text));
  const formatOf = ({ dataDirectory }: Cluster) =>
    JSON.parse(readFileSync(join(dataDirectory, "node.json"), "utf8")).format;

  /** Creates a token and pods. Returns whether the store, a server's kubelet and a worker's have the new layout. */
  async function writeData(name: string): Promise<readonly boolean[]> {
    await newToken();
    await Promise.all(["m1", "m3"].map((node) => runPod(`${name}-${node}`, node)));
    const inKubelets = [first(), worker()].map((node) => holds(node, "network/addresses/*", '"envelope"'));
    return [holds(first(), "member/**", '"envelope"'), ...inKubelets];
  }

  beforeAll(async () => {
    segment = new NetworkSegment(5);
    await newNode(old).start();
    await importBusybox(first());
    await first().must(["create", "secret", "generic", "kept", "--from-literal", "word=hello"]);
    await runPod("sleeper", "m1");
    podProcesses = monitors(first()).map(({ pid }) => pid);
  }, timeoutMs);

  afterAll(async () => {
    for (const node of nodes.toReversed()) await node[Symbol.asyncDispose]();
    segment?.[Symbol.dispose]();
  });

  const step = (title: string, body: () => Promise<void>): void => test(title, body, timeoutMs);

  step("admits a server of the future release, and upgrades to that release by its signature", async () => {
    await enter(newNode(future));
    const directory = testDirectory();
    const { privateKey } = generateKeyPairSync("ed25519");
    copyFileSync(future, join(directory, `agent-linux-${architecture}`));
    await finishReleaseDirectory(directory, privateKey);
    const key = formatPublicKey(privateKey);
    expect(await upgrade(directory, "--public-key", key)).toMatchObject({
      code: 0,
      stderr: expect.stringContaining(`signed by the key ${key}`),
    });
    await expectIntactOn(future);
    expect(await first().must(["get", "--raw", "/version"])).toContain(`v1.${futureRelease.kubernetesMinor}.`);
  });

  step("has no joining or restarting node in the problem timeline", async () => {
    const { stdout } = await first().cli(["status", "--history", "-o", "json"]);
    expect(stdout).toContain('"upgrade"');
    expect(stdout).not.toMatch(/MemberDown|NodeNotRe|ComponentStarting/);
  });

  step("admits a worker of the old release, which blocks the switch", async () => {
    await enter(newNode(old, "--role", "worker"));
    expect(await finalize()).toMatchObject(failure("the binary on m3 does not support it"));
  });

  step("writes the old format on the future release, so that a downgrade works", async () => {
    expect(await upgrade(future)).toMatchObject({ code: 0, stdout: expect.stringContaining('upgrade --finalize"') });
    expect(await writeData("before")).toEqual([false, false, false]);
    expect(await upgrade(join(first().dataDirectory, "agent.previous"))).toMatchObject({ code: 0 });
    await expectIntactOn(old);
    expect(await agent("token", "list")).toMatchObject({ code: 0 });
  });

  step("does not switch while a node is down", async () => {
    expect(await upgrade(future)).toMatchObject({ code: 0 });
    expect(await finalize("--dry-run")).toMatchObject({ code: 0 });
    await worker().crash();
    await until("m3 is down", async () => (await readStatus()).clusterFormat?.refusal);
    expect(await finalize()).toMatchObject(failure("the binary on m3 is unknown while it is down"));
    await worker().join();
    await untilHealthy();
    expect(nodes.map(formatOf)).toEqual(nodes.map(() => clusterFormats.min));
  });

  step("switches without a restart, and then writes the new format", async () => {
    const done = { code: 0, stdout: `All nodes write cluster format ${clusterFormat}.\n` };
    expect(await finalize()).toMatchObject(done);
    expect(nodes.map(formatOf)).toEqual(nodes.map(() => clusterFormat));
    expect(await writeData("after")).toEqual([true, true, true]);
    expect(await finalize()).toMatchObject({ ...done, stderr: expect.stringContaining("nothing to raise") });
    await expectIntactOn(future);
  });

  step("refuses a downgrade, whichever binary runs the command", async () => {
    for (const binary of [old, agentPath])
      expect(await upgrade(binary)).toMatchObject(failure(`does not support cluster format ${clusterFormat}`));
    const command = segment.machines[0]!.inside([old, "upgrade", old, "--yes", "--kubeconfig", first().kubeconfig]);
    expect(await run(command)).toMatchObject(failure(`cannot read dataDirectory version ${clusterFormat}`));
    await expectIntactOn(future);
  });

  step("reads both formats after a restart, while the old release refuses the data directory", async () => {
    for (const node of [first(), worker()]) await node.crash();
    const command = [old, "up", "--data-dir", first().dataDirectory, "--node-name", "m1"];
    expect(await run(segment.machines[0]!.inside(command))).toMatchObject(failure(newerData));
    await first().start();
    await worker().join();
    await untilHealthy();
    for (const pod of ["before-m3", "after-m3", "after-m1"])
      await until(`exec in ${pod}`, () => first().must(["exec", pod, "--", "echo", "hello"]));
    expect(await agent("token", "list")).toMatchObject({ code: 0 });
    await expectIntactOn(future);
  });

  step("starts a new server in the new format, and refuses a node of the old release", async () => {
    const server = newNode(future);
    await enter(server);
    expect(formatOf(server)).toBe(clusterFormat);
    expect(holds(server, "member/**", `{"format":${futureRelease.raftLog},`)).toBe(true);
    await expect(enter(newNode(old))).rejects.toThrow(`the cluster has format ${clusterFormat}`);
  });

  step("is restored from a snapshot in the new format, which the old release refuses", async () => {
    const snapshot = join(testDirectory(), "snapshot.db");
    expect(await agent("snapshot", "save", snapshot, "--data-dir", first().dataDirectory)).toMatchObject({ code: 0 });
    const { inside } = segment.machines[4]!;
    await using restored = new Cluster(["--node-name", "m5", "--runtime", "simulated"], {
      wrap: inside,
      bind: "0.0.0.0",
      binary: future,
      cliBinary: future,
    });
    const flags = ["--data-dir", restored.dataDirectory, "--node-name", "m5", "--missing-nodes", "remove"];
    const restore = (binary: string) => run(inside([binary, "snapshot", "restore", snapshot, ...flags]));
    expect(await restore(old)).toMatchObject(failure(newerData));
    expect(await restore(future)).toMatchObject({ code: 0 });
    await restored.start();
    const status = JSON.parse(await restored.must(["get", "--raw", "/kubun/v1/upgrade"])) as UpgradeStatus;
    expect(status.clusterFormat).toMatchObject({ current: clusterFormat, pending: [] });
  });
});

test.skipIf(cannotRun(skipReason, gitSkipReason(), noSystemd))(
  "a new cluster has the newest format across a reboot, and the old release does not install over it",
  async () => {
    await using cluster = new SystemdCluster(1, { isUpgradable: true, binary: copyOf(future) });
    const machine = cluster.machines[0]!;
    await cluster.install(machine);
    const mainPid = () => machine.must("systemctl", "show", "kubun", "-P", "MainPID");
    const before = await mainPid();
    expect(await machine.run(copyOf(old), "install", "--no-check")).toMatchObject(failure(newerData));
    expect(await mainPid()).toBe(before);

    await machine.reboot();
    const output = await until("the node is up", () => machine.must("agent", "upgrade", "--finalize"));
    expect(output).toBe(`All nodes write cluster format ${clusterFormat}.\n`);
  },
  timeoutMs,
);
