/** The binary of an earlier commit beside this one: each joins the other, and each starts on the data of the other. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { builtAgent, earlierVersions, historyObstacle } from "#scripts/earlier-agents.ts";
import { mustRun } from "#scripts/run.ts";
import { formatConflicts, formats } from "#lib/base/index.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { agentPath, Cluster, obstacle } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";
import { monitors } from "./node-facts.ts";

const simulated = ["--runtime", "simulated", "--disable", "proxy,dns"];

describe.skipIf(cannotRun(obstacle, historyObstacle())).each([...earlierVersions])(
  "a cluster with the %s",
  (version) => {
    const earlier = builtAgent(version)!;
    const nodes: Cluster[] = [];
    function add(program: string, flags: readonly string[] = []): Cluster {
      const number = nodes.length + 1;
      nodes.push(new Cluster(["--node-name", `n${number}`, ...flags], { bind: `127.0.0.${number}`, program }));
      return nodes.at(-1)!;
    }
    beforeAll(async () => {
      const founder = add(earlier);
      await founder.start();
      const token = async (...flags: string[]) => (await founder.cli(["token", "create", ...flags])).stdout.trim();
      const ofServers = await token("--uses", "2");
      const ofWorkers = await token("--role", "worker");
      await add(agentPath, simulated).join("127.0.0.1", ofServers);
      await add(earlier, simulated).join("127.0.0.2", ofServers);
      await add(agentPath, simulated).join("127.0.0.1", ofWorkers);
      await add(earlier, simulated).join("127.0.0.2", ofWorkers);
      await founder.must(["wait", "--for=condition=Ready", "nodes", "--all", "--timeout=55s"]);
    });

    afterAll(async () => {
      for (const node of nodes.toReversed()) await node[Symbol.asyncDispose]();
    });

    /** A write through each node can be read through all others. */
    async function expectAgreement(name: string): Promise<void> {
      const servers = nodes.slice(0, 3);
      for (const [at, node] of servers.entries()) {
        const stdin = JSON.stringify({ apiVersion: "v1", kind: "Secret", metadata: { name: `${name}-${at}` } });
        await eventually("a write", () => node.must(["apply", "--validate=false", "-f", "-"], { stdin }), 90_000);
      }
      for (const node of servers) {
        const found = await eventually("a read", () => node.must(["get", "secrets", "-o", "name"]), 90_000);
        expect(found.split("\n")).toEqual(expect.arrayContaining(servers.map((_, at) => `secret/${name}-${at}`)));
      }
    }

    test("each version reads what the other one writes", async () => {
      const { formats: old = {} } = JSON.parse(await mustRun([earlier, "version", "-o", "json"]));
      expect(formatConflicts({ old, next: formats })).toEqual([]);
    });

    test("servers and workers of both versions join each other", async () => {
      await expectAgreement("joined");
    });

    test("each version starts on the data of the other, and adopts its containers", async () => {
      const [first, second] = nodes as [Cluster, Cluster];
      await importBusybox(first);
      const overrides = JSON.stringify({ spec: { nodeName: "n1", terminationGracePeriodSeconds: 0 } });
      await first.must(["run", "sleeper", "--image", busyboxImage, "--overrides", overrides, "--", "sleep", "3600"]);
      await first.must(["wait", "--for=condition=Ready", "pod/sleeper", "--timeout=55s"]);
      const before = monitors(first).map(({ pid }) => pid);
      expect(before).toHaveLength(1);
      const changes = [
        [first, agentPath],
        [second, earlier],
        [first, earlier],
      ] as const;
      for (const [at, [node, program]] of changes.entries()) {
        await node.stop();
        node.program = program;
        await node.start();
        await expectAgreement(`restart${at}`);
        expect(await eventually("exec", () => first.must(["exec", "sleeper", "--", "echo", "hello"]))).toBe("hello\n");
        expect(monitors(first).map(({ pid }) => pid)).toEqual(before);
      }
    }, 400_000);
  },
);
