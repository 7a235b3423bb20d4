/** Tests `agent up --runtime cri` with a dedicated containerd. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { cachedTool } from "#scripts/tools.ts";
import { Containerd } from "../support/containerd.ts";
import { eventually } from "../support/eventually.ts";
import { isLongRun } from "../support/long-run.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { Cluster, kubectlPath, skipReason } from "./harness.ts";
import { busyboxImage as image, busyboxTar } from "./images.ts";
import { expectLogToOutlivePod } from "./log-archive.ts";

const program = cachedTool("containerd");

/** More rounds look for races. */
const rounds = isLongRun ? 10 : 1;

describe.skipIf(cannotRun(skipReason, noTool("containerd")))("containerd", () => {
  let containerd: Containerd;
  let cluster: Cluster;
  const valueOf = (what: string, path: string) => cluster.must(["get", ...what.split(" "), "-o", `jsonpath=${path}`]);
  const answerOf = async (url: string) =>
    (await fetch(url, { keepalive: false, signal: AbortSignal.timeout(5000) })).text();
  const apply = (...items: object[]) =>
    cluster.must(["apply", "-f", "-"], { stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }) });
  const untilReady = (pod: string) => cluster.must(["wait", `pod/${pod}`, "--for=condition=Ready", "--timeout=100s"]);

  const webPod = (name: string) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, labels: { app: name } },
    spec: {
      terminationGracePeriodSeconds: 0,
      volumes: [{ name: "page", configMap: { name: "page" } }],
      containers: [
        {
          name: "web",
          image,
          command: ["sh", "-c", "echo serving; exec httpd -f -p 8080 -h /www"],
          volumeMounts: [{ name: "page", mountPath: "/www/index.html", subPath: "text" }],
          readinessProbe: { exec: { command: ["true"] }, periodSeconds: 1, timeoutSeconds: 30 },
        },
      ],
    },
  });

  beforeAll(async () => {
    containerd = await Containerd.start(program!, image, await busyboxTar());
    cluster = new Cluster(["--runtime", "cri", "--container-runtime-endpoint", `unix://${containerd.socketPath}`]);
    await cluster.start();
    await apply({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "page" }, data: { text: "hello" } });
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
    await containerd?.[Symbol.asyncDispose]();
  });

  test("a pod serves its Service, and supports logs, exec, port-forward and stats", async () => {
    await apply(webPod("web"));
    await cluster.must(["expose", "pod/web", "--port=80", "--target-port=8080"]);
    await untilReady("web");
    const service = await valueOf("service web", "{.spec.clusterIP}");
    expect(await eventually("the Service answers", () => answerOf(`http://${service}/`))).toBe("hello");
    expect(await cluster.must(["logs", "web"])).toBe("serving\n");
    const script = `wc -c; wget -qO- http://web.default.svc.cluster.local; exit 3`;
    const executed = await cluster.kubectl(["exec", "-i", "web", "--", "sh", "-c", script], { stdin: "12345" });
    expect(executed).toMatchObject({ code: 3, stdout: "5\nhello" });

    const forward = [kubectlPath!, "--kubeconfig", cluster.kubeconfig, "port-forward", "web", "18080:8080"];
    await using _ = Bun.spawn(forward, { stdout: "ignore", stderr: "ignore" });
    expect(await eventually("the forwarded port answers", () => answerOf("http://127.0.0.1:18080/"))).toBe("hello");

    const node = await valueOf("nodes", "{.items[0].metadata.name}");
    expect(await valueOf(`node ${node}`, "{.status.nodeInfo.containerRuntimeVersion}")).toStartWith("containerd://");
    expect(await valueOf("pod web", "{.status.containerStatuses[0].containerID}")).toStartWith("containerd://");
    await eventually("the pod uses memory", async () => {
      const summary = JSON.parse(await cluster.must(["get", "--raw", `/api/v1/nodes/${node}/proxy/stats/summary`]));
      return summary.pods[0].containers[0].memory.workingSetBytes > 0;
    });
  });

  /** Each step is detected by the line that containerd logs when the call starts. */
  const steps = ["RunPodSandbox for", "CreateContainer within", "StartContainer for", "StopPodSandbox for"];
  test(
    "kill -9 of the agent or of containerd at each step of a pod's life disturbs no other pod and leaves nothing behind",
    async () => {
      const identity = () => valueOf("pod web", "{.status.podIP} {.status.containerStatuses[0].containerID}");
      const before = await identity();
      const log = () => readFileSync(join(containerd.directory, "containerd.log"), "utf8");
      for (let count = 0; count < rounds * steps.length; count++) {
        const step = steps[count % steps.length]!;
        const killsAgent = (count + Math.floor(count / steps.length)) % 2 === 0;
        const name = `p${count}`;
        const interrupt = async () => {
          const seen = log().length;
          await eventually(step, async () => log().includes(step, seen), 100_000, 2);
          if (killsAgent) await cluster.crash().then(() => cluster.start());
          else await containerd.restart();
        };
        // The agent may be killed before it has accepted the request.
        const remove = () =>
          eventually(`${name} is terminating`, () =>
            cluster
              .must(["delete", "pod", name, "--grace-period=1", "--wait=false", "--ignore-not-found"])
              .then(() => true),
          );
        const isAtStop = step === steps.at(-1);
        await Promise.all([apply(webPod(name)), isAtStop ? undefined : interrupt()]);
        await untilReady(name);
        const address = await valueOf(`pod ${name}`, "{.status.podIP}");
        expect(await eventually(`${name} answers`, () => answerOf(`http://${address}:8080/`))).toBe("hello");
        await Promise.all([remove(), isAtStop ? interrupt() : undefined]);
        await cluster.must(["wait", `pod/${name}`, "--for=delete", "--timeout=100s"]);
      }
      expect(await identity()).toBe(before);
      expect(await answerOf(`http://${before.split(" ")[0]}:8080/`)).toBe("hello");
      const countIn = (path: string) =>
        readdirSync(join(cluster.dataDirectory, path)).filter((name) => !name.endsWith(".mirror")).length;
      await eventually("only the first pod is left", async () => {
        const containers = (await containerd.ctr("containers", "ls", "-q")).trim().split("\n").length;
        expect([containers, countIn("network/addresses"), countIn("runtime/mounts")]).toEqual([2, 1, 1]);
        return true;
      });
    },
    rounds * 400_000,
  );

  test("a log outlives its pod", () => expectLogToOutlivePod(cluster, image));

  test("agent stop terminates a dead agent's pods, and they restart with the agent", async () => {
    await cluster.crash();
    expect(await cluster.cli(["stop", "--data-dir", cluster.dataDirectory])).toMatchObject({ code: 0 });
    expect(await containerd.ctr("tasks", "ls", "-q")).toBe("");
    await cluster.start();
    const reason = () => valueOf("pod web", "{.status.containerStatuses[0].lastState.terminated.reason}");
    await eventually("the pod restarts", async () => (await reason()) === "NodeShutdown", 100_000, 250);
    await untilReady("web");
  });

  test("agent reset removes the pods and the CNI plugin", async () => {
    await cluster.stop();
    expect(await cluster.cli(["reset", "--yes", "--data-dir", cluster.dataDirectory])).toMatchObject({
      code: 0,
      stderr: expect.stringMatching(/^This stops all containers .* are kept\.\n$/),
    });
    expect(await containerd.ctr("containers", "ls", "-q")).toBe("");
    expect(["bin", "net.d"].flatMap((name) => readdirSync(join(containerd.directory, "cni", name)))).toEqual([]);
  });
});
