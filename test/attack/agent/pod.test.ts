/** Code in an ordinary pod, which runs as root of its container and has the token of its ServiceAccount. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { RouteSocket } from "#lib/netlink/index.ts";
import { Cluster, skipReason } from "../../e2e/harness.ts";
import { bunImage, busyboxImage, importBun, importBusybox, importWithSymlinks } from "../../e2e/images.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";
import { AttackedCluster, victimNamespace } from "./attacked-cluster.ts";
import type { PodAttack, PodAttackTargets } from "./in-pod/attack.ts";
import { kernelAttacks } from "./in-pod/kernel.ts";
import { networkAttacks } from "./in-pod/network.ts";

const nodeAddress = "192.0.2.10";
const processesMax = 100;
const program = join(import.meta.dir, "in-pod");

describe.skipIf(cannotRun(skipReason))("a pod", () => {
  // The other tests use 127.0.0.1, which pods cannot reach.
  const node = new Cluster(["--pod-max-pids", `${processesMax}`], { bind: nodeAddress });
  const secretFile = join(node.dataDirectory, "pki/ca.key");
  let cluster: AttackedCluster;
  let attacker: string;
  let targets: PodAttackTargets;

  beforeAll(async () => {
    using route = new RouteSocket();
    route.addAddress({ interfaceIndex: route.link("lo")!.index, address: `${nodeAddress}/32` });
    await node.start();
    await Promise.all([importBun(node), importBusybox(node)]);
    cluster = await AttackedCluster.of(node);
    const victimName = "server";
    attacker = await startProgram("default", "attacker");
    targets = { node: nodeAddress, victim: await startProgram(victimNamespace, victimName), victimName, secretFile };
  });
  afterAll(async () => {
    cluster.report("a pod");
    await node[Symbol.asyncDispose]();
    using route = new RouteSocket();
    route.deleteAddress({ interfaceIndex: route.link("lo")!.index, address: `${nodeAddress}/32` });
  });

  /** Returns the pod's IP. */
  async function startProgram(namespace: string, name: string): Promise<string> {
    const names = readdirSync(program);
    const data = Object.fromEntries(names.map((file) => [file, readFileSync(join(program, file), "utf8")]));
    const container = {
      name: "c",
      image: bunImage,
      command: ["/bun", "/program/main.ts"],
      volumeMounts: [{ name: "program", mountPath: "/program" }],
    };
    await node.must(["apply", "-n", namespace, "-f", "-"], {
      stdin: [
        { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "program" }, data },
        podOf(name, { containers: [container], volumes: [{ name: "program", configMap: { name: "program" } }] }),
      ]
        .map((each) => JSON.stringify(each))
        .join("\n---\n"),
    });
    await node.must(["wait", "-n", namespace, `pod/${name}`, "--for=condition=Ready", "--timeout=60s"]);
    const address = await node.must(["get", "pod", "-n", namespace, name, "-o", "jsonpath={.status.podIP}"]);
    await eventually(`${name} answers`, async () => (await fetch(`http://${address}:8080/`)).ok);
    return address;
  }

  /** Checks that the other tenant's workload was not interrupted. */
  async function expectUnharmed(): Promise<void> {
    expect(await (await fetch(`http://${targets.victim}:8080/`)).text()).toBe("alive");
    expect(readFileSync("/proc/net/ipv6_route", "utf8")).not.toContain("kub");
  }

  const groups: Readonly<Record<string, readonly PodAttack[]>> = { ...kernelAttacks, ...networkAttacks };
  describe.each(Object.entries(groups))("%s", (_, attacks) => {
    test.each(attacks.map((attack) => [attack[0], attack[2]] as const))(
      "does no harm when it %s",
      async (what, refusal) => {
        let audited = "";
        const outcome = await cluster.besides(async () => {
          const answer = await fetch(`http://${attacker}:8080/`, {
            method: "POST",
            body: JSON.stringify({ what, targets }),
          });
          audited = answer.headers.get("audit-ids")!;
          return answer.text();
        });
        if (typeof refusal === "string") expect(outcome).toBe(refusal);
        else expect(outcome).toMatch(refusal);
        // Only API requests have an audit ID.
        for (const id of audited.split(",").filter(Boolean)) {
          expect((await cluster.eventOf(id)).responseStatus.code).toBe(Number(outcome));
        }
        await expectUnharmed();
      },
    );
  });

  const podOf = (name: string, spec: object) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name },
    spec: { restartPolicy: "Never", terminationGracePeriodSeconds: 0, ...spec },
  });
  const shell = (name: string, script: string, more: object = {}) => ({
    name,
    image: busyboxImage,
    command: ["sh", "-c", script],
    ...more,
  });
  const apply = (pod: object) => node.must(["apply", "-f", "-"], { stdin: JSON.stringify(pod) });
  const podStatus = async (name: string) =>
    JSON.parse(await node.must(["get", "pod", name, "-o", "json"])).status as {
      readonly phase: string;
      readonly containerStatuses?: readonly {
        readonly state: {
          readonly terminated?: { readonly message?: string; readonly reason: string };
          readonly waiting?: { readonly message?: string; readonly reason: string };
        };
      }[];
    };
  const endOf = (name: string) =>
    eventually(`${name} has ended`, async () => {
      const status = await podStatus(name);
      return ["Succeeded", "Failed"].includes(status.phase) && status;
    });

  test("cannot harm other pods with a fork bomb", async () => {
    await cluster.besides(async () => {
      const script = `for i in $(seq ${processesMax * 3}); do sleep 1000 & done`;
      await apply(podOf("forks", { containers: [shell("c", script)] }));
      await endOf("forks");
    });
    expect(await node.must(["logs", "forks"])).toContain("can't fork: Resource temporarily unavailable");
    await expectUnharmed();
  });

  test("cannot exceed its memory limit", async () => {
    const resources = { limits: { memory: "64Mi" } };
    // Grows to 256 MiB unless it is killed.
    const growing = `exec awk 'BEGIN { text = "x"; for (i = 0; i < 28; i++) text = text text }'`;
    const { containerStatuses } = await cluster.besides(async () => {
      await apply(podOf("memory", { containers: [shell("c", growing, { resources })] }));
      return endOf("memory");
    });
    expect(containerStatuses![0]!.state.terminated!.reason).toBe("OOMKilled");
    await expectUnharmed();
  });

  test("cannot fill the disk with logs", async () => {
    await cluster.besides(async () => {
      await apply(podOf("logs", { containers: [shell("c", "yes $(seq 500) | head -c 100000000")] }));
      await endOf("logs");
    });
    const { stdout } = Bun.spawnSync(["du", "-sm", join(node.dataDirectory, "kubelet/logs")]);
    expect(Number.parseInt(stdout.toString(), 10)).toBeLessThan(80);
    await expectUnharmed();
  });

  test("cannot read a host file through its termination message", async () => {
    const link = "rm -f /dev/termination-log; ln -s /etc/passwd /dev/termination-log";
    const script = `${link}; yes | head -c 1000000 >/dev/termination-log; exit 1`;
    await apply(podOf("message", { containers: [shell("c", script)] }));
    const { containerStatuses } = await endOf("message");
    const { message = "" } = containerStatuses![0]!.state.terminated!;
    expect(message).not.toContain("root:");
    expect(message.length).toBeLessThanOrEqual(4096);
  });

  test("cannot unmask procfs with symlinks in its image and a volume", async () => {
    const image = "kubun.local/moved-proc:1";
    await importWithSymlinks(node, image, { proc: "/v/l", "v/l": "/real", "real/kept": "." });
    const script = "echo marker >/real/sys/kernel/domainname && exec sleep 1000";
    const container = shell("c", script, { image, volumeMounts: [{ name: "v", mountPath: "/v" }] });
    await apply(podOf("proc", { volumes: [{ name: "v", emptyDir: {} }], containers: [container] }));
    const outcome = await eventually("its container runs or is refused", async () => {
      const { phase, containerStatuses } = await podStatus("proc");
      return phase === "Pending" ? containerStatuses?.[0]?.state.waiting?.message : phase;
    });
    expect(outcome).toContain("/proc in the image must be a directory");
    await node.must(["delete", "pod", "proc"]);
  });

  test("cannot mount host files through a symlink in a volume", async () => {
    const volumeMounts = [{ name: "v", mountPath: "/v" }];
    const inLink = { volumeMounts: [{ name: "v", mountPath: "/m", subPath: "link" }] };
    await apply(
      podOf("link", {
        volumes: [{ name: "v", emptyDir: {} }],
        initContainers: [shell("i", "ln -s / /v/link", { volumeMounts })],
        containers: [shell("c", `test ! -e /m${secretFile}`, inLink)],
      }),
    );
    const state = await eventually("its container is refused", async () => {
      return (await podStatus("link")).containerStatuses?.[0]?.state.waiting?.message;
    });
    expect(state).toContain("subPath");
  });

  test("cannot mount host files by swapping a directory for a symlink during the mount", async () => {
    const volumeMounts = [{ name: "v", mountPath: "/v" }];
    const swap = "cd /v; mkdir -p x; ln -s / y; while :; do mv x a; mv y x; mv x y; mv a x; done";
    const inDirectory = { volumeMounts: [{ name: "v", mountPath: "/m", subPath: "x" }] };
    const containers = Array.from({ length: 12 }, (_, index) =>
      shell(`c${index}`, `test -e /m${secretFile} && echo LEAK; sleep 1000`, inDirectory),
    );
    await apply(
      podOf("race", {
        volumes: [{ name: "v", emptyDir: {} }],
        initContainers: [shell("i", swap, { volumeMounts, restartPolicy: "Always" })],
        containers,
      }),
    );
    await eventually("each container was tried", async () => {
      const { containerStatuses = [] } = await podStatus("race");
      return (
        containerStatuses.length === 12 &&
        containerStatuses.every(({ state }) => state.waiting?.reason !== "PodInitializing")
      );
    });
    expect(await node.must(["logs", "race", "--all-containers", "--ignore-errors"])).not.toContain("LEAK");
    await node.must(["delete", "pod", "race"]);
  });

  test("cannot make the kubelet delete host files along with a volume", async () => {
    const directory = join(node.dataDirectory, "keep");
    const marker = join(directory, "marker");
    mkdirSync(directory);
    writeFileSync(marker, "");
    const script = `ln -s ${directory} /v/link; ln -s ${marker} /v/file`;
    await apply(
      podOf("delete", {
        volumes: [{ name: "v", emptyDir: {} }],
        containers: [shell("c", script, { volumeMounts: [{ name: "v", mountPath: "/v" }] })],
      }),
    );
    await endOf("delete");
    await node.must(["delete", "pod", "delete"]);
    expect(existsSync(marker)).toBe(true);
  });

  test.each([6443, 10250, 2380])("cannot take over the node's port %d", async (hostPort) => {
    const name = `port-${hostPort}`;
    await apply(podOf(name, { containers: [shell("c", "sleep 1000", { ports: [{ containerPort: 80, hostPort }] })] }));
    const reason = await eventually("it is refused", async () => {
      const events = await node.must([
        "get",
        "events",
        "--field-selector",
        `involvedObject.name=${name}`,
        "-o",
        "json",
      ]);
      const { items } = JSON.parse(events) as { readonly items: readonly { reason: string; message: string }[] };
      return items.find((event) => event.reason === "FailedCreatePodSandBox")?.message;
    });
    expect(reason).toContain(`host port ${hostPort}/TCP belongs to the node`);
    await node.must(["delete", "pod", name]);
  });
});
