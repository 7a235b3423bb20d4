/**
 * Upgrades a cluster across a Kubernetes minor version and a format change with `agent upgrade`, and rolls it all back.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { copyFileSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { futureReleaseBinaryPath, futureReleases, gitSkipReason } from "#scripts/other-versions.ts";
import { finishReleaseDirectory } from "#scripts/release/directory.ts";
import { kubernetesRelease } from "#api/index.ts";
import { architecture } from "#app/index.ts";
import { formatPublicKey } from "#cli/arguments/release-signature.ts";
import type { UpgradeStatus } from "#cluster/api/index.ts";
import { sha256OfFile } from "#cluster/upgrade/io.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, Cluster, skipReason, run } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";
import { monitors } from "./node-inspection.ts";

const timeoutMs = 600_000;

describe.skipIf(cannotRun(skipReason, gitSkipReason()))("one cluster is upgraded", () => {
  const nodes: Cluster[] = [];
  const first = () => nodes[0]!;
  let segment: NetworkSegment;
  let podProcesses: readonly number[];

  beforeAll(async () => {
    const directory = testDirectory();
    segment = new NetworkSegment(3);
    for (const { name, inside } of segment.machines) {
      const binary = join(directory, name, "agent");
      mkdirSync(join(directory, name));
      copyFileSync(agentPath, binary);
      nodes.push(new Cluster(["--node-name", name], { bind: "0.0.0.0", wrap: inside, binary }));
    }
    await first().start();
    const token = (await first().cli(["token", "create", "--uses", "2"])).stdout.trim();
    for (const node of nodes.slice(1)) await node.join(segment.machines[0]!.address, token);
    await importBusybox(first());
    const overrides = JSON.stringify({ spec: { nodeName: "m1", terminationGracePeriodSeconds: 0 } });
    await first().must(["run", "sleeper", "--image", busyboxImage, "--overrides", overrides, "--", "sleep", "3600"]);
    await first().must(["create", "secret", "generic", "kept", "--from-literal", "word=hello"]);
    await first().must(["wait", "--for=condition=Ready", "pod/sleeper", "--timeout=55s"]);
    podProcesses = monitors(first()).map(({ pid }) => pid);
  }, timeoutMs);

  afterAll(async () => {
    for (const node of nodes.toReversed()) await node[Symbol.asyncDispose]();
    segment?.[Symbol.dispose]();
  });

  /** Runs the command with the installed binary, as a user would. */
  async function upgrade(words: readonly string[]) {
    const isHealthy = async () => {
      const status = JSON.parse(await first().must(["get", "--raw", "/kubun/v1/upgrade"])) as UpgradeStatus;
      return status.nodes.every(({ unhealthyReason }) => !unhealthyReason);
    };
    await eventually("all nodes are healthy", isHealthy, 120_000, 250);
    const command = [first().binary, "upgrade", "--yes", "--min-healthy-time", "500ms", "--timeout", "5m", ...words];
    return run(segment.machines[0]!.inside(command), {
      env: { KUBECONFIG: first().kubeconfig },
      timeoutMs,
    });
  }

  /** Returns the command's output. */
  async function upgradeTo(binary: string, minor: number, words: readonly string[] = [binary]): Promise<string> {
    const result = await upgrade(words);
    expect(result).toMatchObject({
      code: 0,
      stderr: expect.stringMatching(/^New binary: .*\nThe upgrade can begin\.\n$/s),
    });
    const running = await Promise.all(nodes.map(({ agent }) => sha256OfFile(`/proc/${agent!.pid}/exe`)));
    expect(new Set(running)).toEqual(new Set([await sha256OfFile(binary)]));
    await eventually("the kubelets have the version", async () => {
      const versions = await first().must([
        "get",
        "nodes",
        "-o",
        "jsonpath={.items[*].status.nodeInfo.kubeletVersion}",
      ]);
      return versions.split(" ").filter((each) => each.startsWith(`v1.${minor}.`)).length === 3;
    });
    expect(await first().must(["get", "secret", "kept", "-o", "jsonpath={.data.word}"])).toBe(btoa("hello"));
    expect(await eventually("exec", () => first().must(["exec", "sleeper", "--", "echo", "hello"]))).toBe("hello\n");
    expect(monitors(first()).map(({ pid }) => pid)).toEqual([podProcesses[0]!]);
    return result.stderr + result.stdout;
  }

  const { next, afterNext } = futureReleases;
  const step = (title: string, body: () => Promise<unknown>) =>
    test(
      title,
      async () => {
        await body();
      },
      timeoutMs,
    );

  step("not to a release that writes a format which this one cannot read", async () => {
    expect(await upgrade([futureReleaseBinaryPath(afterNext)])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("the running binary cannot read upgradeState"),
    });
  });

  step("to a signed release of the next minor version", async () => {
    const directory = testDirectory();
    const { privateKey } = generateKeyPairSync("ed25519");
    copyFileSync(futureReleaseBinaryPath(next), join(directory, `agent-linux-${architecture}`));
    await finishReleaseDirectory(directory, privateKey);
    const key = formatPublicKey(privateKey);
    expect(
      await upgradeTo(futureReleaseBinaryPath(next), next.kubernetesMinor, [directory, "--public-key", key]),
    ).toContain(`signed by the key ${key}`);
  });

  step("without a joining or restarting node in the problem timeline", async () => {
    const { stdout } = await first().cli(["status", "--history", "-o", "json"]);
    expect(stdout).toContain('"upgrade"');
    expect(stdout).not.toMatch(/MemberDown|NodeNotRe|ComponentStarting/);
  });

  step("to the release that writes the new format", () =>
    upgradeTo(futureReleaseBinaryPath(afterNext), afterNext.kubernetesMinor),
  );

  step("back to the release that only reads it", () => upgradeTo(futureReleaseBinaryPath(next), next.kubernetesMinor));

  /** Safe here, because these nodes use no CNI plugin. */
  const forgetStoredFormats = ({ dataDirectory }: Cluster) => {
    for (const suffix of [".mirror", ""]) rmSync(join(dataDirectory, `upgrade/formats.json${suffix}`), { force: true });
  };

  step("not further back to a release that cannot read the stored data, as a dry run predicts", async () => {
    const refusal = { code: 1, stderr: expect.stringContaining("the new binary cannot read cniAttachment version") };
    expect(await upgrade([agentPath, "--dry-run"])).toMatchObject(refusal);
    // The other nodes still refuse if the server that receives the request has no such data.
    forgetStoredFormats(first());
    expect(await upgrade([agentPath])).toMatchObject(refusal);
  });

  step("back to this commit once that data is gone", () => {
    for (const node of nodes.slice(1)) forgetStoredFormats(node);
    return upgradeTo(agentPath, kubernetesRelease.minor);
  });
});
