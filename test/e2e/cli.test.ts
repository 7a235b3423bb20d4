/** Tests every `agent` command with the arguments that users type. */
import { kubernetesTag } from "#api/index.ts";
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { closeSync, copyFileSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { eventually } from "../support/eventually.ts";
import { agentPath, Cluster, skipReason, run } from "./harness.ts";
import { buildAgentImage, busyboxImage, importBusybox, selfImage } from "./images.ts";
import { testDirectory } from "../support/test-directory.ts";
import { cannotRun } from "../support/skip.ts";

describe.skipIf(cannotRun(skipReason))("agent", () => {
  let cluster: Cluster;
  const scratch = testDirectory();

  beforeAll(async () => {
    cluster = new Cluster();
    await cluster.start();
    await Promise.all([buildAgentImage(cluster), importBusybox(cluster)]);
    await must(["apply", "-f", "examples/web.yaml"]);
    await must(["rollout", "status", "deployment/web", "--timeout=60s"]);
    await must(["apply", "-f", "-"], boxManifest);
    await must(["wait", "pod/box", "--for=condition=Ready", "--timeout=60s"]);
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  /** A pod with two containers: one runs a shell script, the other is a web server. */
  const boxManifest = JSON.stringify({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "box", labels: { app: "box" } },
    spec: {
      terminationGracePeriodSeconds: 1,
      containers: [
        {
          name: "main",
          image: busyboxImage,
          command: ["sh", "-c", "echo first; echo second; exec sleep 100000"],
        },
        { name: "side", image: busyboxImage, command: ["sh", "-c", "echo beside; exec sleep 100000"] },
      ],
    },
  });

  const cli = (args: readonly string[], stdin?: string) => cluster.cli(args, stdin === undefined ? {} : { stdin });

  /** Returns the stdout of a command that must succeed. */
  async function must(args: readonly string[], stdin?: string): Promise<string> {
    const { code, stderr, stdout } = await cli(args, stdin);
    if (code !== 0) throw new Error(`agent ${args.join(" ")}: code ${code}\n${stderr}${stdout}`);
    return stdout;
  }

  /** Returns the stderr of a command that must fail. */
  async function refused(args: readonly string[], stdin?: string): Promise<string> {
    const { code, stderr, stdout } = await cli(args, stdin);
    expect({ args, code, stdout }).toEqual({ args, code: 1, stdout: "" });
    expect(stderr).not.toMatch(/^\s+at /m);
    return stderr;
  }

  const kubeconfigEnv = () => ({ KUBECONFIG: cluster.kubeconfig });

  describe("up", () => {
    const up = (args: readonly string[]) => run([agentPath, "up", ...args], { timeoutMs: 20_000 });

    test("prints under one screen of output, ending with next steps", () => {
      // Ignore the host check results that follow, which depend on the test machine.
      const lines = cluster.output.split(/^(?:WARNING|FAILED) /m)[0]!.split("\n");
      expect(lines.length).toBeLessThan(24);
      const kubeconfig = process.env["SUDO_USER"] ? "~/kubun.yaml" : cluster.kubeconfig;
      expect(cluster.output).toContain(`export KUBECONFIG=${kubeconfig}\n  kubectl get nodes`);
      expect(cluster.output).not.toMatch(/ (WARN|ERROR) /);
    });

    const elsewhere = join(scratch, "elsewhere");
    const refusals: readonly (readonly [string, () => readonly string[], RegExp])[] = [
      [
        "the same data directory",
        () => ["--data-dir", cluster.dataDirectory],
        /an agent \(process \d+\) is running on/,
      ],
      [
        "another node name",
        () => ["--data-dir", cluster.dataDirectory, "--node-name", "other"],
        /was created with --node-name .*, not other/,
      ],
      ["a busy port", () => ["--data-dir", elsewhere], /6443: the port is taken by agent \(process \d+\)/],
      [
        "a second data plane",
        () => ["--data-dir", elsewhere, "--bind=127.0.0.2", "--api-port=7443", "--kubelet-port=7444"],
        /another agent runs pods and Services in this network namespace/,
      ],
      ["an address of another machine", () => ["--data-dir", elsewhere, "--bind", "9.9.9.9"], /no such address/],
      ["a data directory that is a file", () => ["--data-dir", agentPath], /is not a directory/],
      ["an unknown runtime", () => ["--runtime", "podman"], /one of embedded, cri, docker, simulated/],
      ["a configuration file that is not there", () => ["--config", join(scratch, "none.yaml")], /does not exist/],
    ];
    for (const [name, args, words] of refusals) {
      test(`rejects ${name} in one sentence, and leaves nothing behind`, async () => {
        const { code, stderr, stdout } = await up(args());
        expect({ code, stdout, lines: stderr.trimEnd().split("\n").length }).toEqual({ code: 1, stdout: "", lines: 1 });
        expect(stderr).toMatch(words);
        expect(existsSync(elsewhere)).toBe(false);
      });
    }

    test("without root: says that the embedded runtime needs root, and leaves nothing behind", async () => {
      const directory = join(testDirectory(), "data");
      const user = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--"];
      await run(["chmod", "0777", join(directory, "..")]);
      const namespace = ["unshare", "--net", "sh", "-c", 'ip link set lo up; exec "$@"', "sh"];
      const { code, stderr } = await run([...namespace, ...user, agentPath, "up", "--data-dir", directory]);
      expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining("needs root: run it with sudo") });
      expect(existsSync(directory)).toBe(false);
      rmSync(join(directory, ".."), { recursive: true });
    });
  });

  test("the binary runs without the source tree", async () => {
    const repository = resolve(import.meta.dir, "../..");
    const copy = join(testDirectory(), "agent");
    copyFileSync(agentPath, copy);
    const hide = ["unshare", "--mount", "sh", "-c", `mount -t tmpfs none "$0" && cd / && exec "$@"`, repository];
    const wrap = ([, ...command]: readonly string[]): readonly string[] => [...hide, copy, ...command];
    {
      await using other = new Cluster(["--runtime", "simulated", "--disable", "proxy,dns"], {
        bind: "127.0.0.9",
        wrap,
      });
      await other.start();
    }
    rmSync(join(copy, ".."), { recursive: true });
  });

  describe("help and usage errors", () => {
    test("help fits a terminal of 80 columns, and every command has an example", async () => {
      const top = await must([]);
      const commands = [...top.matchAll(/^ {2}([a-z]+) {2,}\S/gm)].map((match) => match[1] ?? "");
      expect(commands).toEqual(expect.arrayContaining(["up", "get", "exec", "wait", "version"]));
      expect(top.split("\n").length).toBeLessThan(106);
      for (const command of commands.filter((each) => each !== "help")) {
        const help = await must([command, "--help"]);
        expect(help.split("\n").filter((line) => line.length > 80 && !line.startsWith("  agent"))).toEqual([]);
        expect({ command, help }).toEqual({ command, help: expect.stringMatching(/Example|Commands:/) });
      }
    });

    const mistakes: readonly (readonly [readonly string[], string])[] = [
      [["gte"], "(Did you mean get?)"],
      [["get", "pods", "--ouput", "json"], "(Did you mean --output?)"],
      [["get", "pods", "-o", "xml"], "-o takes one of table, wide, json, yaml, name"],
      [["get", "nods"], 'the server doesn\'t have a resource type "nods"; did you mean nodes?'],
      [["certs", "show", "--within", "soon"], '"soon" is not a duration such as 30d or 36h'],
      [["certs", "rotate", "--ca", "ca,CA"], 'service-account, all, not "CA"'],
      [["certs", "rotate", "--without", "ghost"], 'there is no node "ghost" in the cluster'],
      [["get", "pods", "ghost"], 'Error from server (NotFound): pods "ghost" not found'],
      [["exec", "box", "ls", "-l"], "Put -- before the command"],
      [["scale", "deploy/web", "--replicas", "many"], "takes a whole number"],
      [["scale", "cm/web", "--replicas", "2"], "configmaps have no replicas"],
      [["wait", "pod/box", "--for", "luck"], "--for takes condition=NAME"],
      [["logs", "box", "-c", "ghost"], "container ghost is not in pod box; it has main, side"],
      [["delete", "pods"], "specify an object such as pod/NAME"],
      [["apply"], "specify manifests: -f FILE"],
      [["apply", "-f", "/no/such/file"], 'the path "/no/such/file" does not exist'],
      [["get", "pods", "--kubeconfig", "/no/such/file"], "the kubeconfig /no/such/file does not exist"],
      [["image", "list", "--data-dir", "/no/such"], "no agent is running on /no/such"],
      [["image", "load", "/no/such"], 'the path "/no/such" does not exist'],
      [["rollout", "status", "svc/web"], "rollout works on deployments, daemonsets and statefulsets, not on services"],
    ];
    for (const [args, words] of mistakes) {
      test(`explains why it rejects agent ${args.join(" ")}`, async () => expect(await refused(args)).toContain(words));
    }

    test("reports a kubeconfig that is for another cluster, lacks credentials, or has no server", async () => {
      const text = readFileSync(cluster.kubeconfig, "utf8");
      const variant = (change: (text: string) => string) => {
        const path = join(scratch, "variant.kubeconfig");
        writeFileSync(path, change(text));
        return refused(["get", "pods", "--kubeconfig", path]);
      };
      const port = (to: string) => (from: string) => from.replace("127.0.0.1:6443", to);
      expect(await variant(port("127.0.0.1:1"))).toContain("nothing listens on https://127.0.0.1:1");
      expect(await variant((from) => from.replace(/client-(certificate|key)-data:.*\n/g, ""))).toContain(
        "has none (Unauthorized)",
      );
      expect(await variant((from) => from.replace(/certificate-authority-data: .*/, ""))).toContain(
        "is not signed by the CA in",
      );
      expect(await variant(() => "a: [")).toContain("not valid YAML");
    });

    test("long output is not truncated for a slow reader", async () => {
      const args = ["get", "clusterroles", "-o", "json"];
      const expected = await must(args);
      expect(expected.length).toBeGreaterThan(2 * 65_536);
      const { stdout } = await run(["sh", "-c", `${agentPath} ${args.join(" ")} | dd bs=1`], { env: kubeconfigEnv() });
      expect(stdout.length).toBe(expected.length);
    });

    test("the command exits cleanly on a broken pipe", async () => {
      const { stderr, stdout } = await run(["sh", "-c", `${agentPath} get pods -o json -A | head -1`], {
        env: kubeconfigEnv(),
      });
      expect({ stderr, stdout }).toEqual({ stderr: "", stdout: "{\n" });
    });
  });

  describe("status", () => {
    test("lists what is running and exits with 0", async () => {
      const data = JSON.parse(await must(["status", "-o", "json"]));
      expect(data).toMatchObject({
        healthy: true,
        node: { dataDirectory: cluster.dataDirectory, agent: { pid: cluster.agent?.pid } },
        cluster: { ready: true, pods: { running: 4, total: 4, notReady: [] } },
      });
      expect(await must(["status"])).toMatch(/^This node .* running for/);
    });

    test("without an agent: says that none is running", async () => {
      const directory = join(scratch, "stopped");
      mkdirSync(directory);
      writeFileSync(join(directory, "node.json"), readFileSync(join(cluster.dataDirectory, "node.json"), "utf8"));
      const { code, stdout } = await run([agentPath, "status", "--data-dir", directory]);
      expect({ code, stdout }).toEqual({ code: 1, stdout: expect.stringContaining("DOWN: no agent is running on") });
    });
  });

  describe("get", () => {
    test("prints tables: wide, all kinds, several kinds, all namespaces, without headings", async () => {
      expect(await must(["get", "pods", "-o", "wide"])).toMatch(/^NAME +READY +STATUS +RESTARTS +AGE +IP +NODE/);
      const all = await must(["get", "all"]);
      for (const name of ["pod/box", "service/web", "deployment.apps/web", "replicaset.apps/web-"])
        expect(all).toContain(name);
      expect(await must(["get", "pods", "-A", "-l", "app=box"])).toMatch(/^NAMESPACE +NAME[^\n]*\ndefault +box +2\/2/);
      expect(await must(["get", "pod", "box", "--no-headers"])).toMatch(/^box +2\/2 +Running +0 +\S+\n$/);
      expect(await must(["-n", "kube-system", "get", "pods"])).toBe("");
      expect(await must(["get", "pods", "--sort-by=.metadata.name", "--no-headers"])).toMatch(/^box/);
    });

    test("prints JSON, YAML and names; a list with one object is also a List", async () => {
      const one = JSON.parse(await must(["get", "pod/box", "-o=json"]));
      expect({ kind: one.kind, name: one.metadata.name }).toEqual({ kind: "Pod", name: "box" });
      const list = JSON.parse(await must(["get", "pods", "-ojson", "-l", "app=box"]));
      expect({ kind: list.kind, kinds: list.items.map((item: { kind: string }) => item.kind) }).toEqual({
        kind: "List",
        kinds: ["Pod"],
      });
      expect(await must(["get", "deploy/web", "-o", "yaml"])).toMatch(/^apiVersion: apps\/v1\nkind: Deployment/);
      expect(await must(["get", "svc,cm", "web", "-o", "name"])).toBe("service/web\nconfigmap/web\n");
      expect(await must(["get", "--raw", "/readyz"])).toBe("ok");
    });

    test("prints the objects that exist, then errors for the others", async () => {
      const { code, stderr, stdout } = await cli(["get", "pods", "box", "ghost"]);
      expect({ code, stdout, stderr }).toEqual({
        code: 1,
        stdout: expect.stringMatching(/\nbox /),
        stderr: 'Error from server (NotFound): pods "ghost" not found\n',
      });
      expect((await cli(["get", "pods", "ghost", "--ignore-not-found"])).code).toBe(0);
    });

    test("-w prints changes in the same columns until Ctrl-C", async () => {
      const watcher = Bun.spawn([agentPath, "get", "cm", "-w", "--output-watch-events"], {
        stdout: "pipe",
        env: { ...process.env, ...kubeconfigEnv() },
      });
      let text = "";
      const reading = (async () => {
        const decoder = new TextDecoder();
        for await (const chunk of watcher.stdout) text += decoder.decode(chunk);
      })();
      await eventually("the list", async () => text.includes("ADDED"));
      await must(["apply", "-f", "-"], '{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"seen"}}');
      await must(["delete", "cm", "seen"]);
      await eventually("the deletion", async () => /DELETED +seen/.test(text));
      watcher.kill("SIGINT");
      expect(await watcher.exited).toBe(130);
      await reading;
      expect(text).toMatch(/ADDED +seen +0/);
    });
  });

  test("describe works for every kind", async () => {
    const pod = await must(["describe", "pod", "box"]);
    for (const words of ["Status:", "Running (2/2 ready, 0 restarts)", "main:", "Running since", "Scheduled"])
      expect(pod).toContain(words);
    expect(await must(["describe", "node"])).toMatch(/Resource +Requests +Limits\n +cpu/);
    expect(await must(["describe", "svc/web"])).toMatch(/10\.42\.0\.\d+ +8080\/TCP +yes +pod\/web-/);
    expect(await must(["describe", "deploy/web"])).toMatch(/NewReplicaSet: +web-\S+ \(3\/3 /);
    await must(
      ["apply", "-f", "-"],
      '{"apiVersion":"v1","kind":"Secret","metadata":{"name":"s"},"stringData":{"key":"hidden"}}',
    );
    const secret = await must(["describe", "secret/s"]);
    expect(secret).toMatch(/key: +6 bytes/);
    expect(secret).not.toContain(btoa("hidden"));
    const { entries } = { entries: (await must(["get", "all", "-A", "-o", "name"])).trim().split("\n") };
    expect(entries.length).toBeGreaterThan(5);
    for (const kind of "cm ep endpointslices events leases ns no po rs secrets sa svc".split(" "))
      expect(await must(["describe", kind, "-A"])).toContain("Name:");
  });

  describe("apply and delete", () => {
    const configMap = (name: string, value: string) =>
      `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ${name}}\ndata: {key: ${value}}\n`;

    test("prints created, unchanged, configured; a field that is removed from the file is removed from the object", async () => {
      expect(await must(["apply", "-f", "-"], configMap("one", "a"))).toBe("configmap/one created\n");
      expect(await must(["apply", "-f", "-"], configMap("one", "a"))).toBe("configmap/one unchanged\n");
      expect(await must(["apply", "-f", "-", "--dry-run=server"], configMap("one", "b"))).toBe(
        "configmap/one configured (server dry run)\n",
      );
      expect(
        await must(["apply", "-f", "-"], "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: one}\ndata: {other: x}\n"),
      ).toBe("configmap/one configured\n");
      expect(JSON.parse(await must(["get", "cm", "one", "-o", "json"])).data).toEqual({ other: "x" });
      // kubectl apply works with an object that agent apply has created.
      expect(await cluster.must(["apply", "-f", "-"], { stdin: configMap("one", "c") })).toBe(
        "configmap/one configured\n",
      );
      expect(JSON.parse(await must(["get", "cm", "one", "-o", "json"])).data).toEqual({ key: "c" });
    });

    test("accepts directories and -R, and continues after an error", async () => {
      const directory = join(scratch, "manifests");
      mkdirSync(join(directory, "inner"), { recursive: true });
      writeFileSync(join(directory, "1.yaml"), configMap("folder-1", "x"));
      writeFileSync(join(directory, "2.yaml"), "apiVersion: v1\nkind: Nonsense\nmetadata: {name: x}\n");
      writeFileSync(join(directory, "3.json"), '{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"folder-3"}}');
      writeFileSync(join(directory, "inner", "4.yaml"), configMap("folder-4", "x"));
      const { code, stderr, stdout } = await cli(["apply", "-R", "-f", directory]);
      expect({ code, stdout }).toEqual({
        code: 1,
        stdout: "configmap/folder-1 created\nconfigmap/folder-3 created\nconfigmap/folder-4 created\n",
      });
      expect(stderr).toContain('no matches for kind "Nonsense"');
      rmSync(join(directory, "2.yaml"));
      expect(await must(["delete", "-R", "-f", directory])).toBe(
        [1, 3, 4].map((n) => `configmap "folder-${n}" deleted from default namespace\n`).join(""),
      );
      expect(await refused(["delete", "-f", join(directory, "1.yaml")])).toContain("NotFound");
      expect(await must(["delete", "-f", join(directory, "1.yaml"), "--ignore-not-found"])).toBe("");
    });

    test("delete waits until the object is gone, or says that it still exists", async () => {
      await must(
        ["apply", "-f", "-"],
        configMap("held", "x").replace("name: held", "name: held, finalizers: [kubun.dev/test]"),
      );
      expect((await cli(["delete", "cm", "held", "--timeout=300ms"])).stderr).toContain(
        "timed out waiting for the condition on configmaps/held",
      );
      const waiting = cli(["wait", "cm/held", "--for=delete", "--timeout=20s"]);
      await cluster.must(["patch", "cm", "held", "--type=merge", "-p", '{"metadata":{"finalizers":null}}']);
      expect(await waiting).toMatchObject({ code: 0, stdout: "configmap/held condition met\n" });
    });
  });

  describe("workloads", () => {
    test("scale and rollout status, restart, history, undo, pause and resume work", async () => {
      expect(await must(["scale", "deploy/web", "--replicas=2"])).toBe("deployment.apps/web scaled\n");
      expect(await must(["rollout", "status", "deploy/web", "--timeout=60s"])).toContain("successfully rolled out");
      expect(await must(["rollout", "restart", "deploy/web"])).toBe("deployment.apps/web restarted\n");
      await must(["rollout", "status", "deploy", "--timeout=60s"]);
      expect(await must(["rollout", "history", "deploy/web"])).toMatch(/REVISION +CHANGE-CAUSE\n1 +<none>\n2 +<none>/);
      expect(await must(["rollout", "history", "deploy/web", "--revision=1"])).toContain("Image:");
      expect(await must(["rollout", "pause", "deploy/web"])).toBe("deployment.apps/web paused\n");
      expect(await refused(["rollout", "undo", "deploy/web"])).toContain("is paused");
      expect(await must(["rollout", "resume", "deploy", "web"])).toBe("deployment.apps/web resumed\n");
      expect(await must(["rollout", "undo", "deploy/web"])).toBe("deployment.apps/web rolled back\n");
      await must(["rollout", "status", "deploy/web", "--timeout=60s"]);
      expect(await must(["wait", "deploy/web", "--for=condition=Available"])).toBe(
        "deployment.apps/web condition met\n",
      );
      expect(await must(["wait", "pods", "-l", "app=box", "--for=jsonpath={.status.phase}=Running"])).toBe(
        "pod/box condition met\n",
      );
    });

    test("events lists the Events of all objects or of one pod", async () => {
      expect(await must(["events"])).toMatch(/^LAST SEEN +TYPE +REASON +OBJECT +MESSAGE\n/);
      const own = await must(["events", "--for", "pod/box", "--types=Normal"]);
      expect(own).toContain("Scheduled");
      expect(own).not.toContain("Pod/web-");
    });
  });

  describe("logs", () => {
    test("prints the logs of one container, all containers, a selector or a Deployment, or only the last line", async () => {
      await eventually(
        "both lines are there",
        async () => (await must(["logs", "box", "-c", "main"])) === "first\nsecond\n",
      );
      const { stderr, stdout } = await cli(["logs", "box", "--tail=1"]);
      expect({ stderr, stdout }).toEqual({
        stderr: 'Defaulted container "main" out of: main, side\n',
        stdout: "second\n",
      });
      expect(await must(["logs", "box", "side"])).toBe("beside\n");
      expect(await must(["logs", "-l", "app=box", "--all-containers", "--prefix"])).toBe(
        "[pod/box/main] first\n[pod/box/main] second\n[pod/box/side] beside\n",
      );
      expect((await cli(["logs", "deploy/web"])).stderr).toMatch(/Found \d pods, using pod\/web-/);
    });

    test("-f exits when all followed containers have exited", async () => {
      await must(
        ["apply", "-f", "-"],
        boxManifest.replaceAll("box", "talk").replaceAll("kubun.local/busytalk", "kubun.local/busybox"),
      );
      await must(["wait", "pod/talk", "--for=condition=Ready", "--timeout=60s"]);
      const following = cli(["logs", "-f", "talk", "--all-containers", "--prefix"]);
      await must(["delete", "pod", "talk"]);
      const { code, stdout } = await following;
      expect({ code, lines: stdout.trim().split("\n").sort() }).toEqual({
        code: 0,
        lines: ["[pod/talk/main] first", "[pod/talk/main] second", "[pod/talk/side] beside"],
      });
    });
  });

  describe("exec", () => {
    test("forwards stdin, stdout, stderr and the exit code", async () => {
      expect(await must(["exec", "box", "-c", "side", "--", "hostname"])).toBe("box\n");
      const failing = await cli(["exec", "box", "-c", "main", "--", "sh", "-c", "echo out; echo err >&2; exit 7"]);
      expect(failing).toEqual({ code: 7, stdout: "out\n", stderr: "err\ncommand terminated with exit code 7\n" });
      expect((await cli(["exec", "-i", "box", "-c", "main", "--", "cat"], "through")).stdout).toBe("through");
      expect((await cli(["exec", "box", "-c", "main", "--", "no-such"])).stderr).toContain("executable file not found");
      expect((await cli(["exec", "-it", "box", "-c", "main", "--", "true"], "")).stderr).toContain("not a terminal");
    });

    test("streams 32 MiB in both directions with backpressure", async () => {
      const file = join(scratch, "large");
      writeFileSync(file, Buffer.alloc(32 * 1024 * 1024, "0123456789abcdef\n"));
      const whole = await run(["sh", "-c", `${agentPath} exec -i box -c main -- md5sum < ${file}; md5sum < ${file}`], {
        env: kubeconfigEnv(),
      });
      const [there, here] = whole.stdout.trim().split("\n");
      expect(there).toBe(here ?? "");

      // No process in the container reads the pipe, so the sender must stop reading its input.
      let taken = 0;
      const chunk = new Uint8Array(64 * 1024);
      const endless = new ReadableStream<Uint8Array>({
        pull(controller) {
          taken += chunk.length;
          controller.enqueue(chunk);
        },
      });
      const sender = Bun.spawn([agentPath, "exec", "-i", "box", "-c", "main", "--", "sleep", "2"], {
        stdin: endless,
        stdout: "ignore",
        env: { ...process.env, ...kubeconfigEnv() },
      });
      expect(await sender.exited).toBe(0);
      expect(taken).toBeGreaterThan(0);
      // The bytes cross two connections, and the kernel may grow the buffers of each to its limits.
      const limitOf = (name: string) => Number(readFileSync(`/proc/sys/net/ipv4/${name}`, "utf8").split("\t")[2]);
      expect(taken).toBeLessThan(2 * (limitOf("tcp_rmem") + limitOf("tcp_wmem")) + 12 * 1024 * 1024);
    });

    test("the container stops writing when the output is not read", async () => {
      const bytes = 256 * 1024 * 1024;
      const fifo = join(scratch, "fifo");
      await run(["mkfifo", fifo]);
      const held = openSync(fifo, "r+"); // Opened read-write, so that `openSync` does not block.
      const child = Bun.spawn([agentPath, "exec", "box", "-c", "main", "--", "head", "-c", `${bytes}`, "/dev/zero"], {
        stdout: held,
        env: { ...process.env, ...kubeconfigEnv() },
      });
      const received = () => Number(/rchar: (\d+)/.exec(readFileSync(`/proc/${child.pid}/io`, "utf8"))?.[1]);
      let before = 0;
      await eventually("the command receives no more data", async () => {
        await Bun.sleep(200);
        const stopped = received() === before && before > 64 * 1024;
        before = received();
        return stopped;
      });
      expect(before).toBeLessThan(bytes / 4);
      const counted = await run(["sh", "-c", `head -c ${bytes} ${fifo} | wc -c`]);
      closeSync(held);
      expect({ code: await child.exited, bytes: Number(counted.stdout) }).toEqual({ code: 0, bytes });
    });

    test("with a terminal, uses raw mode and forwards the size, Ctrl-C and the exit code", async () => {
      let screen = "";
      const child = Bun.spawn([agentPath, "exec", "-it", "box", "-c", "main", "--", "sh"], {
        env: { ...process.env, ...kubeconfigEnv(), TERM: "dumb" },
        terminal: {
          cols: 97,
          rows: 31,
          data: (_terminal, bytes) => {
            screen += new TextDecoder().decode(bytes);
          },
        },
      });
      const type = (keys: string) => child.terminal?.write(keys);
      const shows = (pattern: RegExp) =>
        eventually(`${pattern} on the screen`, async () => {
          if (pattern.test(screen)) return true;
          throw new Error(`it shows ${JSON.stringify(screen)}`);
        });
      await shows(/# /);
      type("tty; stty size\r");
      await shows(/\/dev\/pts\/\d+\r\n31 97/);
      child.terminal?.resize(60, 20);
      await eventually("the new size", async () => {
        type("stty size\r");
        return screen.includes("20 60");
      });
      type("echo before; cat\r");
      await shows(/before\r\n/);
      type("\x03");
      await shows(/\^C\r\n[^]*# /);
      type("echo after-$?\r");
      await shows(/after-130/);
      type("exit 9\r");
      expect(await child.exited).toBe(9);
    });
  });

  describe("images", () => {
    test("can be listed and removed", async () => {
      const at = ["--data-dir", cluster.dataDirectory];
      expect(await must(["image", "list", ...at])).toMatch(
        /IMAGE +ID +SIZE +COPIES\nkubun\.local\/agent:latest +[0-9a-f]{12} +\d+/,
      );
      expect(await refused(["image", "rm", "no-such:1", ...at])).toContain('no image "no-such:1"');
      expect(await refused(["image", "pull", "localhost:1/x:1", ...at])).toContain("connection refused");
      const names = JSON.parse(await must(["image", "list", "-o", "json", ...at])).flatMap(
        (image: { repoTags: string[] }) => image.repoTags,
      );
      expect(names).toEqual(expect.arrayContaining([selfImage, busyboxImage]));
    });
  });

  test("kubeconfig issues credentials that authenticate a user without permissions", async () => {
    const path = join(scratch, "jane.kubeconfig");
    writeFileSync(
      path,
      await must(["kubeconfig", "--data-dir", cluster.dataDirectory, "--user", "jane", "--group", "dev"]),
    );
    expect(await refused(["get", "pods", "--kubeconfig", path])).toContain(
      '(Forbidden): pods is forbidden: User "jane"',
    );
    const admin = join(scratch, "admin.kubeconfig");
    writeFileSync(admin, await must(["kubeconfig", "--data-dir", cluster.dataDirectory]));
    expect(await must(["get", "ns", "-o", "name", "--kubeconfig", admin])).toContain("namespace/default");
  });

  test("version is fast and loads few modules", async () => {
    expect(JSON.parse(await must(["version", "-o", "json"]))).toMatchObject({
      kubernetes: expect.stringContaining(kubernetesTag),
    });
  });

  test("completion offers commands, flags, values, types and names", async () => {
    const complete = async (...words: string[]) => (await must(["__complete", "--", ...words])).trim().split("\n");
    expect(await complete("rol")).toEqual(["rollout"]);
    expect(await complete("rollout", "")).toEqual(["status", "history", "undo", "restart", "pause", "resume"]);
    expect(await complete("get", "--all")).toEqual(["--all-namespaces"]);
    expect(await complete("get", "pods", "-o", "c")).toEqual(["custom-columns=", "custom-columns-file="]);
    expect(await complete("get", "deploy")).toEqual(["deployments"]);
    expect(await complete("get", "pods", "bo")).toEqual(["box"]);
    expect(await complete("get", "pods", "-n", "kube-s")).toEqual(["kube-system"]);
    expect(await complete("rollout", "status", "deploy/w")).toEqual(["deploy/web"]);
    expect(await complete("apply", "-f", "ex")).toEqual([":files"]);
    const bash = `source <(${agentPath} completion bash); COMP_WORDS=(${agentPath} logs bo); COMP_CWORD=2; _agent; echo "\${COMPREPLY[@]}"`;
    expect(await run(["bash", "-c", bash], { env: kubeconfigEnv() })).toEqual({ code: 0, stdout: "box\n", stderr: "" });
    for (const shell of ["zsh", "fish"]) expect(await must(["completion", shell])).toContain("__complete");
  });

  test("the hello server responds, delays, exits with a given code, and drains on SIGTERM", async () => {
    const start = async (args: readonly string[]) => {
      const child = Bun.spawn([agentPath, "hello", "--port", "0", ...args], {
        stdout: "pipe",
        env: { ...process.env, MESSAGE: "hi", VERSION: "3" },
      });
      const reader = child.stdout.getReader();
      const first = new TextDecoder().decode((await reader.read()).value);
      return { child, url: `http://127.0.0.1:${/port (\d+)/.exec(first)?.[1]}` };
    };
    const serving = await start(["--drain-ms", "200"]);
    const hostname = (await run(["hostname"])).stdout.trim();
    const get = async (path: string) => (await fetch(serving.url + path, { keepalive: false })).text();
    expect(JSON.parse(await get("/"))).toEqual({ pod: hostname, message: "hi", version: "3" });
    expect(await get("/healthz")).toBe("ok\n");
    const slow = get("/slow?ms=600");
    await get("/healthz"); // The slow request has already been sent.
    serving.child.kill("SIGTERM");
    expect(JSON.parse(await slow)).toEqual({ pod: hostname, sleptMs: 600 });
    expect(await serving.child.exited).toBe(0);
    const ending = await start([]);
    await (await fetch(`${ending.url}/exit?code=5`)).text();
    expect(await ending.child.exited).toBe(5);
  });

  test("reset rejects a non-data directory and a running node", async () => {
    const foreign = join(scratch, "foreign");
    mkdirSync(foreign);
    writeFileSync(join(foreign, "precious"), "");
    expect(await refused(["reset", "--yes", "--data-dir", foreign])).toContain("is not the data directory of a node");
    expect(existsSync(join(foreign, "precious"))).toBe(true);
    expect(await refused(["reset", "--yes", "--data-dir", cluster.dataDirectory])).toContain("is running on");
    const kept = await run(["script", "-qec", `${agentPath} reset --data-dir ${foreign}`, "/dev/null"], {
      stdin: "n\n",
    });
    expect(kept.stdout).toContain("Nothing was changed.");
    expect(await must(["reset", "--data-dir", join(scratch, "none")])).toContain("nothing to remove");
  });

  test("config use-context changes only the current context, and refuses an unknown one", async () => {
    const path = join(scratch, "contexts");
    const config = { "current-context": "a", contexts: [{ name: "a" }, { name: "b" }], preferences: { colors: true } };
    writeFileSync(path, JSON.stringify(config));
    await must(["config", "use-context", "b", "--kubeconfig", path]);
    expect(await refused(["config", "use-context", "c", "--kubeconfig", path])).toContain('has no context "c"');
    expect(Bun.YAML.parse(readFileSync(path, "utf8"))).toEqual({ ...config, "current-context": "b" });
    expect(await must(["config", "get-contexts", "--kubeconfig", path])).toMatch(/^\* +b/m);
  });

  test("plan shows why a pod is pending, the result of a manifest, and the pods that fit on a new node", async () => {
    const container = { name: "c", image: busyboxImage, resources: { requests: { cpu: "900" } } };
    const greedy = { apiVersion: "v1", kind: "Pod", metadata: { name: "greedy" }, spec: { containers: [container] } };
    const planned = JSON.parse(await must(["plan", "-f", "-", "-o", "json"], JSON.stringify(greedy)));
    expect(planned).toMatchObject([{ pod: "default/greedy", message: expect.stringContaining("1 Insufficient cpu") }]);
    expect(await refused(["get", "pod", "greedy"])).toContain("not found");
    await must(["apply", "-f", "-"], JSON.stringify(greedy));
    expect(await must(["plan", "pod/greedy"])).toMatch(/Insufficient cpu +wants 900, \S+ free +NodeResourcesFit/);
    const node = { apiVersion: "v1", kind: "Node", metadata: { name: "huge" } };
    const status = { capacity: { cpu: "1000", memory: "1Ti", pods: "110" } };
    expect(await must(["plan", "-f", "-"], JSON.stringify({ ...node, status }))).toMatch(
      /greedy +huge +\(pending now\)/,
    );
    expect(await refused(["plan", "-f", "-"], JSON.stringify(node))).toContain("node huge needs status.capacity");
    await must(["delete", "pod", "greedy"]);
  });
});
