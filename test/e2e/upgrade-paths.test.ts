/** `agent upgrade` takes one cluster from the previous release to this commit, over a minor version of Kubernetes, and all the way back. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { builtAgent, historyObstacle, nextMinorAgent } from "#scripts/earlier-agents.ts";
import { finishReleaseFolder } from "#scripts/release/folder.ts";
import { kubernetesRelease } from "#api/index.ts";
import { architecture } from "#app/index.ts";
import { formatPublicKey } from "#cli/arguments/release-signature.ts";
import type { UpgradeStatus } from "#cluster/api/index.ts";
import { sha256OfFile } from "#cluster/upgrade/io.ts";
import { Segment } from "#lab/chaos/segment.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testFolder } from "../support/test-folder.ts";
import { agentPath, Cluster, obstacle, run } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";
import { monitors } from "./node-facts.ts";

const timeoutMs = 600_000;

describe.skipIf(cannotRun(obstacle, historyObstacle()))("one cluster is upgraded", () => {
  const previousRelease = builtAgent("oldest compatible commit")!;
  const nodes: Cluster[] = [];
  const first = () => nodes[0]!;
  let segment: Segment;
  let podProcesses: readonly number[];

  beforeAll(async () => {
    const folder = testFolder();
    segment = new Segment(3);
    for (const { name, inside } of segment.machines) {
      const program = join(folder, name, "agent");
      mkdirSync(join(folder, name));
      copyFileSync(previousRelease, program);
      nodes.push(new Cluster(["--node-name", name], { bind: "0.0.0.0", wrap: inside, program }));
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

  /** The installed program gives the command, as it does for a user. Resolves with its output. */
  async function upgradeTo(program: string, minor: number, words: readonly string[] = [program]): Promise<string> {
    const isHealthy = async () => {
      const status = JSON.parse(await first().must(["get", "--raw", "/kubun/v1/upgrade"])) as UpgradeStatus;
      return status.nodes.every(({ trouble }) => !trouble);
    };
    await eventually("all nodes are healthy", isHealthy, 120_000, 250);
    const command = [first().program, "upgrade", "--yes", "--settle", "500ms", "--timeout", "5m", ...words];
    const result = await run(segment.machines[0]!.inside(command), {
      env: { KUBECONFIG: first().kubeconfig },
      timeoutMs,
    });
    expect(result).toMatchObject({ code: 0, stderr: "" });
    const running = await Promise.all(nodes.map(({ agent }) => sha256OfFile(`/proc/${agent!.pid}/exe`)));
    expect(new Set(running)).toEqual(new Set([await sha256OfFile(program)]));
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
    return result.stdout;
  }

  const { minor } = kubernetesRelease;
  const step = (title: string, body: () => Promise<unknown>) => test(title, async () => void (await body()), timeoutMs);

  step("from the previous release to this commit", () => upgradeTo(agentPath, minor));

  step("to a signed release of the next minor version", async () => {
    const folder = testFolder();
    const { privateKey } = generateKeyPairSync("ed25519");
    copyFileSync(nextMinorAgent(), join(folder, `agent-linux-${architecture}`));
    await finishReleaseFolder(folder, privateKey);
    const key = formatPublicKey(privateKey);
    expect(await upgradeTo(nextMinorAgent(), minor + 1, [folder, "--public-key", key])).toContain(
      `signed by the key ${key}`,
    );
  });

  step("and back to the previous release", () => upgradeTo(previousRelease, minor));
});
