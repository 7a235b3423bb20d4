/** Attacks by an unprivileged user on a node's host. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { chmodSync, chownSync, copyFileSync, existsSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { Cluster, skipReason, run } from "../../e2e/harness.ts";
import { buildAgentImage, selfImage } from "../../e2e/images.ts";
import { eventually } from "../../support/eventually.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { podCgroup } from "../../support/pod-cgroup.ts";
import { cannotRun } from "../../support/skip.ts";
import { AttackedCluster } from "./attacked-cluster.ts";
import { type NodeAttackTargets, userAttacks } from "./on-node/attacks.ts";

const user = 4242;
const nodePort = 30123;
const secret = "correct-horse";

describe.skipIf(cannotRun(skipReason))("another user of the machine", () => {
  /** The attacker's home. The binaries are copied here, because the attacker may have no access to the repository. */
  const home = testDirectory();
  const agent = join(home, "agent");
  const bun = join(home, "bun");
  const as = ["setpriv", `--reuid=${user}`, `--regid=${user}`, "--clear-groups", "--"];
  const runAs = (command: readonly string[], env = {}) =>
    run([...as, ...command], { cwd: home, env: { HOME: home, ...env } });

  beforeAll(() => {
    copyFileSync(process.env.KUBUN_AGENT ?? "dist/agent", agent);
    copyFileSync(join(import.meta.dir, "on-node/attacks.ts"), join(home, "attacks.ts"));
    copyFileSync(process.execPath, bun);
    for (const path of [home, agent, bun, join(home, "attacks.ts")]) chmodSync(path, 0o755);
    chownSync(home, user, user);
  });

  describe("while a node runs", () => {
    const podLogsDir = testDirectory();
    const node = new Cluster(["--pod-logs-dir", podLogsDir]);
    let cluster: AttackedCluster;
    let targets: NodeAttackTargets;
    const namesake = { hostUsers: false, securityContext: { runAsUser: user, runAsGroup: user } };
    const service = { spec: { ports: [{ port: 8080, nodePort }] } };

    async function startHello(name: string, more: readonly string[]): Promise<void> {
      const options = [`--image=${selfImage}`, `--env=PASSWORD=${secret}`, ...more];
      await node.must(["run", name, ...options, "--", "hello"]);
      await node.must(["wait", `pod/${name}`, "--for=condition=Ready", "--timeout=60s"]);
    }

    async function controlGroupOf(pod: string): Promise<string> {
      return podCgroup(await node.must(["get", "pod", pod, "-o", "jsonpath={.metadata.uid}"]));
    }

    /** Finds the process that has the Secret, as opposed to the containers' parent. */
    function helloIn(controlGroup: string): number {
      const lists = [...new Bun.Glob("**/cgroup.procs").scanSync({ cwd: controlGroup, absolute: true })];
      const pids = lists.flatMap((path) => readFileSync(path, "utf8").split("\n").filter(Boolean));
      return Number(pids.find((pid) => readFileSync(`/proc/${pid}/environ`, "utf8").includes(secret)));
    }

    beforeAll(async () => {
      // Otherwise the directory mode would block nearly every attack.
      for (const path of [node.dataDirectory, podLogsDir]) chmodSync(path, 0o755);
      await node.start();
      await buildAgentImage(node);
      cluster = await AttackedCluster.of(node);
      await startHello("hello", []);
      await startHello("namesake", ["--overrides", JSON.stringify({ spec: namesake })]);
      await node.must([
        "expose",
        "pod",
        "hello",
        "--type=NodePort",
        "--port=8080",
        `--overrides=${JSON.stringify(service)}`,
      ]);
      await eventually("the Service answers", async () => (await fetch(`http://127.0.0.1:${nodePort}/`)).ok);
      const controlGroup = await controlGroupOf("hello");
      targets = {
        dataDirectory: node.dataDirectory,
        podLogsDir,
        agentPid: node.agent!.pid,
        controlGroup,
        secret,
        nodePort,
        containerPid: helloIn(controlGroup),
        namesakePid: helloIn(await controlGroupOf("namesake")),
        nodeAddress: await node.must(["get", "nodes", "-o", "jsonpath={.items[0].status.addresses[0].address}"]),
      };
    });
    afterAll(() => node[Symbol.asyncDispose]());

    const attacks = Object.values(userAttacks).flat();
    test.each(attacks.map(([what, , refusal]) => [what, refusal] as const))(
      "is blocked when it %s",
      async (what, refusal) => {
        const program = [bun, join(home, "attacks.ts"), JSON.stringify({ what, targets })];
        const { stdout, stderr } = await cluster.besides(() => runAs(program));
        expect({ stdout, stderr }).toEqual({ stdout: refusal, stderr: "" });
      },
    );

    test.each([...userAttacks.files, ...userAttacks.sockets, ...userAttacks.processes])(
      "as a control, root is not blocked when it %s",
      async (_, attack, refusal) => {
        expect(String(await attack(targets))).not.toBe(refusal);
      },
    );

    const control = ["--data-dir", node.dataDirectory];
    const api = ["--kubeconfig", node.kubeconfig];
    test.each([
      ["status", control],
      ["certs show", control],
      ["certs rotate", control],
      ["certs rotate --ca all", api],
      ["image list", control],
      ["reset --yes", control],
      ["leave --yes", control],
      ["member list", api],
      ["token create", api],
      ["get secrets", api],
    ])("cannot run agent %s", async (command, of) => {
      const { code, stdout, stderr } = await cluster.besides(() => runAs([agent, ...command.split(" "), ...of]));
      expect({ code, text: stdout + stderr }).toEqual({
        code: 1,
        text: expect.stringMatching(/^.*(root|sudo|permission).*\n$/),
      });
    });
  });

  describe("before a node starts", () => {
    const start = (directory: string, flags: readonly string[] = []) =>
      run([agent, "up", "--data-dir", directory, ...flags], { timeoutMs: 20_000 });

    test("cannot make the agent use a data directory that it prepared", async () => {
      const directory = join(home, "prepared");
      await runAs(["mkdir", directory]);
      const { code, stderr } = await start(directory);
      expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining("belongs to another user") });
    });

    test("cannot redirect the agent with a symlink to a directory owned by root", async () => {
      const directory = join(home, "link");
      await runAs(["ln", "-s", "/etc", directory]);
      const { code, stderr } = await start(directory);
      expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining("belongs to another user") });
      expect(existsSync("/etc/node.json")).toBe(false);
    });

    test("cannot inject terminal escapes through the name of a process on the API port", async () => {
      const program = join(home, "\u001B[2Jx");
      symlinkSync(bun, program);
      const script = `Bun.listen({ port: 6443, hostname: "127.0.0.1", socket: { data() {} } }); console.log("listens")`;
      await using taker = Bun.spawn([...as, program, "-e", script], { stdout: "pipe" });
      await taker.stdout.getReader().read();
      const { code, stderr } = await start(join(home, "new"), ["--bind", "127.0.0.1"]);
      expect({ code, stderr }).toEqual({
        code: 1,
        stderr: expect.stringContaining(`the port is taken by ?[2Jx (process ${taker.pid})`),
      });
    });

    test("cannot prevent the start by filling /run", async () => {
      const fill = `mount -t tmpfs -o size=64k none /run && { yes >/run/full; exec "$@"; }`;
      const wrap = (command: readonly string[]) => ["unshare", "--mount", "sh", "-c", fill, "sh", ...command];
      await using node = new Cluster([], { wrap });
      await node.start();
      await eventually("the node is ready", async () => (await node.must(["get", "nodes"])).includes(" Ready"));
    });
  });
});
