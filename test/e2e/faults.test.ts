/**
 * Kills, disconnects and starves a node's components under load. Acknowledged writes must survive, nothing may run
 * twice, and deleted pods must leave nothing behind.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mulberry32 } from "#lib/base/fake-world.ts";
import { NftBatch, NftSocket, RouteSocket } from "#lib/netlink/index.ts";
import { eventually } from "../support/eventually.ts";
import { isLongRun } from "../support/long-run.ts";
import { cannotRun } from "../support/skip.ts";
import { agentPath, Cluster, skipReason, run } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";
import * as node from "./node-inspection.ts";
import type { UntypedJson } from "./node-inspection.ts";
import { firstSeed } from "../support/seed.ts";

const rounds = isLongRun ? 40 : 4;
const seed = firstSeed;

describe.skipIf(cannotRun(skipReason))("kill -9", () => {
  test(`the cluster recovers from ${rounds} kills at random moments of rollouts, churn and imports (seed ${seed})`, async () => {
    const random = mulberry32(seed);
    const below = (count: number) => Math.floor(random() * count);
    await using cluster = new Cluster();
    await cluster.start();
    await importBusybox(cluster);
    await node.ask(cluster, "POST", deployments, web(2));
    await node.ask(cluster, "POST", services, webService);
    await node.settled(cluster);

    /** Objects whose creation was acknowledged and whose deletion has not been requested. */
    const kept = new Set<string>();
    const deleted = new Set<string>();
    let isRunning = true;
    let count = 0;
    const churn = async () => {
      while (isRunning) {
        const name = `churn-${count++}`;
        const created = await node.ask(cluster, "POST", node.pods, sleeper(name));
        if (created.code === 201) kept.add(name);
        const oldest = kept.values().next().value;
        if (kept.size > 4 && oldest !== undefined) {
          kept.delete(oldest);
          const { code } = await node.ask(cluster, "DELETE", `${node.pods}/${oldest}?gracePeriodSeconds=${below(2)}`);
          if (code === 200) deleted.add(oldest);
        }
      }
    };
    const rollouts = async () => {
      for (let version = 1; isRunning; version++) {
        const template = { metadata: { annotations: { version: String(version) } } };
        await node.ask(cluster, "PATCH", `${deployments}/web`, { spec: { replicas: 1 + (version % 4), template } });
        await Bun.sleep(100 + below(400));
      }
    };
    const imports = async () => {
      while (isRunning) await importBusybox(cluster).catch(() => {});
    };
    const work = [churn(), rollouts(), imports()];
    for (let round = 0; round < rounds; round++) {
      await Bun.sleep(300 + below(2_500));
      await cluster.crash();
      await cluster.start();
    }
    isRunning = false;
    await Promise.all(work);
    await node.ask(cluster, "PATCH", `${deployments}/web`, { spec: { replicas: 3 } });
    const pods = await node.settled(cluster);

    const names = new Set(pods.map((pod) => pod.metadata.name));
    expect([...kept].filter((name) => !names.has(name))).toEqual([]);
    expect([...deleted].filter((name) => names.has(name))).toEqual([]);
    const addresses = pods.map((pod) => pod.status.podIP);
    expect(new Set(addresses).size).toBe(addresses.length);
    await eventually("nothing is left of deleted pods", async () => {
      await expectNoMoreThan(cluster, pods);
      return true;
    });
    const { body } = await node.ask(cluster, "GET", `${services}/web`);
    await eventually("the Service answers", () => answers(`http://${body.spec.clusterIP}/`));

    for (const { metadata } of pods)
      await node.ask(cluster, "DELETE", `${node.pods}/${metadata.name}?gracePeriodSeconds=0`);
    await node.ask(cluster, "DELETE", `${deployments}/web`);
    await eventually("no pod is left", async () => (await node.list(cluster, node.pods)).length === 0);
    await eventually("no trace of them is left", async () => {
      await expectNoMoreThan(cluster, []);
      return true;
    });
  });
});

describe.skipIf(cannotRun(skipReason))("component failures", () => {
  let cluster: Cluster;
  let pod: UntypedJson;

  beforeAll(async () => {
    cluster = new Cluster(["--max-container-restart-period", "1s"]);
    await cluster.start();
    await importBusybox(cluster);
    await node.ask(cluster, "POST", deployments, web(2));
    await node.ask(cluster, "POST", services, webService);
    [pod] = await node.settled(cluster);
  });

  afterAll(async () => {
    await cluster[Symbol.asyncDispose]();
  });

  const pausePidOf = ({ metadata }: UntypedJson): number => {
    const sandboxes = readdirSync(join(cluster.dataDirectory, "runtime/sandboxes"));
    const own = sandboxes.find((id) =>
      readFileSync(join(cluster.dataDirectory, "runtime/sandboxes", id, "sandbox.json"), "utf8").includes(metadata.uid),
    );
    return JSON.parse(readFileSync(join(cluster.dataDirectory, "runtime/sandboxes", own!, "pause.json"), "utf8")).pid;
  };
  const containerOf = (current: UntypedJson) => current.status.containerStatuses[0];
  const monitorOf = (current: UntypedJson) => {
    const id = containerIdOf(current).split("/").at(-1)!;
    const monitor = node.monitors(cluster).find(({ command }) => command.endsWith(id));
    if (!monitor)
      throw new Error(`no monitor for ${JSON.stringify(containerOf(current))}:\n${cluster.output.slice(-2_000)}`);
    return monitor;
  };
  const killShim = () => process.kill(node.shims(cluster)[0]!.pid, "SIGKILL");
  const again = async () => (await node.ask(cluster, "GET", `${node.pods}/${pod.metadata.name}`)).body;
  const restarted = (before: UntypedJson) =>
    eventually("the container runs again", async () => {
      const current = await again();
      const { containerID, ready } = containerOf(current);
      return ready && containerID !== containerOf(before).containerID ? current : undefined;
    });
  const serviceAnswers = async () => {
    const { body } = await node.ask(cluster, "GET", `${services}/web`);
    return answers(`http://${body.spec.clusterIP}/`);
  };
  const once = async () => {
    const pods = await node.settled(cluster);
    for (const each of pods) {
      const servers = node.descendants(monitorOf(each).pid).filter(({ command }) => command.includes("httpd"));
      // httpd forks for each connection, and such a child can outlive its response.
      expect(servers.filter(({ parent }) => !servers.some(({ pid }) => pid === parent)).length).toBe(1);
    }
    await eventually("one monitor for each pod", async () => node.monitors(cluster).length === pods.length);
    // A sandbox is removed shortly after its containers.
    await eventually("one pause process for each pod", async () => node.pauses(cluster).length === pods.length);
    expect(node.shims(cluster).length).toBe(1);
    await eventually("the Service answers", serviceAnswers);
  };

  test("a killed container is restarted, and its status records the exit", async () => {
    const before = await again();
    const [init] = node.descendants(monitorOf(pod).pid);
    process.kill(init!.pid, "SIGKILL");
    pod = await restarted(before);
    expect(containerOf(pod).lastState.terminated).toMatchObject({ exitCode: 137 });
    expect(containerOf(pod).restartCount).toBe(containerOf(before).restartCount + 1);
    await once();
  });

  test("killing the pause process stops the containers and restarts the pod", async () => {
    const before = await again();
    const left = node.descendants(monitorOf(pod).pid);
    process.kill(pausePidOf(pod), "SIGKILL");
    pod = await restarted(before);
    expect(
      left.filter(({ pid, command }) => node.processes().some((each) => each.pid === pid && each.command === command)),
    ).toEqual([]);
    await once();
  });

  test("a pod whose sandbox fails while the agent is down releases its host port", async () => {
    const runWithPort = async (name: string) => {
      const manifest = sleeper(name);
      manifest.spec.restartPolicy = "Never";
      manifest.spec.containers[0].ports = [{ containerPort: 80, hostPort: 8077 }];
      const { body } = await node.ask(cluster, "POST", node.pods, manifest);
      await cluster.must(["wait", `pod/${name}`, "--for=condition=Ready", "--timeout=60s"]);
      return body;
    };
    const pausePid = pausePidOf(await runWithPort("first"));
    await cluster.crash();
    process.kill(pausePid, "SIGKILL");
    await cluster.start();
    await runWithPort("second");
    await cluster.must(["delete", "pods", "first", "second"]);
    await once();
    // If another pod was restarted too, the difference shows why its container exited.
    expect(containerOf(await again())).toMatchObject({
      containerID: containerIdOf(pod),
      lastState: containerOf(pod).lastState,
    });
  });

  test("containers survive a shim kill, with or without an agent kill", async () => {
    const ids = async () => (await node.settled(cluster)).map(containerIdOf).sort();
    const execs = () => cluster.must(["exec", pod.metadata.name, "--", "true"]);
    const before = await ids();
    killShim();
    await eventually("exec works", execs);
    killShim();
    await cluster.crash();
    await cluster.start();
    await eventually("exec works", execs);
    expect(await ids()).toEqual(before);
    await once();
  });

  test("a monitor, the shim and the agent are killed together", async () => {
    const before = await again();
    const monitor = monitorOf(before);
    killShim();
    process.kill(monitor.pid, "SIGKILL");
    await cluster.crash();
    await cluster.start();
    pod = await restarted(before);
    await once();
  });

  test("a pod becomes reachable again after its network interface is deleted", async () => {
    using route = new RouteSocket();
    const device = route.link(node.podDevices()[0]!)!;
    route.deleteLink(device.index);
    await eventually(
      "both pods answer",
      async () => {
        const pods = await node.list(cluster, node.pods);
        const each = await Promise.all(pods.map(({ status }) => answers(`http://${status.podIP}:8080/`)));
        return pods.length === 2 && each.every(Boolean);
      },
      90_000,
    );
    [pod] = await node.settled(cluster);
    await once();
  });

  test("Services recover after all firewall rules are flushed", async () => {
    using rules = new NftSocket();
    const [device = ""] = node.podDevices();
    const names = ["kubun-services", `kubun-pods-${device.slice(0, 8)}`].flatMap((name) => [`${name}-a`, `${name}-b`]);
    const present = names.filter((name) => rules.table(name) !== undefined);
    expect(present.length).toBe(2);
    const batch = new NftBatch();
    for (const name of present) batch.deleteTable(name);
    rules.commit(batch);
    await eventually("the Service answers", serviceAnswers, 90_000);
    await eventually(
      "all tables are there",
      async () => names.filter((name) => rules.table(name) !== undefined).length === 2,
    );
    await once();
  });

  test("pausing and resuming the agent restarts nothing", async () => {
    const before = (await node.settled(cluster)).map((each) => containerOf(each).containerID).sort();
    process.kill(cluster.agent!.pid, "SIGSTOP");
    await Bun.sleep(8_000);
    process.kill(cluster.agent!.pid, "SIGCONT");
    await eventually("the node is ready", async () => {
      const { body } = await node.ask(cluster, "GET", "/api/v1/nodes");
      return body.items[0].status.conditions.some(
        (each: UntypedJson) => each.type === "Ready" && each.status === "True",
      );
    });
    expect((await node.settled(cluster)).map((each) => containerOf(each).containerID).sort()).toEqual(before);
    await once();
  });

  test("killing the pause process of a shareProcessNamespace pod kills all its processes", async () => {
    const { spec } = sleeper("shared");
    const command = ["sh", "-c", "sleep 4242 & sleep 4242"];
    const containers = [{ name: "main", image: busyboxImage, command }];
    await node.ask(cluster, "POST", node.pods, {
      metadata: { name: "shared" },
      spec: { ...spec, containers, shareProcessNamespace: true, restartPolicy: "Never" },
    });
    await node.settled(cluster);
    const { body: shared } = await node.ask(cluster, "GET", `${node.pods}/shared`);
    const monitor = monitorOf(shared);
    const left = [monitor, ...node.descendants(monitor.pid)];
    expect(left.length).toBeGreaterThan(2);
    process.kill(pausePidOf(shared), "SIGKILL");
    await node.ask(cluster, "DELETE", `${node.pods}/shared`);
    const stillThere = () =>
      node.processes().filter((each) => left.some(({ pid, command: own }) => pid === each.pid && own === each.command));
    await eventually("all of its processes have ended", async () => stillThere().length === 0);
    await eventually(
      "the pod is gone",
      async () => (await node.ask(cluster, "GET", `${node.pods}/shared`)).code === 404,
    );
    await once();
  });

  test("a log file is deleted: other logs can be read, and the container keeps running", async () => {
    const found = await run([
      "find",
      cluster.dataDirectory,
      "/var/log/pods",
      "-path",
      `*${pod.metadata.uid}*`,
      "-name",
      "*.log",
    ]);
    const [path] = found.stdout.trim().split("\n");
    await run(["rm", path]);
    expect((await cluster.kubectl(["logs", pod.metadata.name])).stderr).not.toContain("Internal");
    await once();
  });
});

describe.skipIf(cannotRun(skipReason))("the disk", () => {
  test("is full: writes are rejected with a clear message, reads work, and writes work again when there is space", async () => {
    await using disk = await SmallDisk.create(40);
    const { cluster } = disk;
    await cluster.start();
    await importBusybox(cluster);
    const { metadata, spec } = sleeper("before");
    // Non-critical pods are evicted.
    const critical = { metadata, spec: { ...spec, priorityClassName: "system-node-critical" } };
    await node.ask(cluster, "POST", node.pods, critical);
    await node.settled(cluster);
    const reserve = join(cluster.dataDirectory, "member", "reserve");
    const reserveBytes = 8 * 1024 * 1024;
    await eventually("the reserve of the store", async () => {
      return existsSync(reserve) && statSync(reserve).size === reserveBytes;
    });
    const fill = join(cluster.dataDirectory, "fill");
    await run(["sh", "-c", `cat /dev/zero > ${fill}`]);
    const acknowledged: string[] = [];
    let refusal: node.AdminApiResponse | undefined;
    for (let index = 0; index < 2_000 && refusal === undefined; index++) {
      const name = `c-${index}`;
      const answer = await node.ask(cluster, "POST", configMaps, {
        metadata: { name },
        data: { x: "x".repeat(10_000) },
      });
      if (answer.code === 201) acknowledged.push(name);
      else refusal = answer;
    }
    expect([refusal?.code, refusal?.body.reason, refusal?.body.message]).toEqual([
      503,
      "ServiceUnavailable",
      "the store is out of space",
    ]);
    expect((await node.ask(cluster, "GET", configMaps)).code).toBe(200);
    expect(cluster.agent!.exitCode).toBeNull();
    const containers = async () => (await node.list(cluster, node.pods)).map(containerIdOf);
    const before = await containers();
    await cluster.crash();
    await cluster.start();
    expect(await containers()).toEqual(before);
    expect((await node.ask(cluster, "DELETE", `${configMaps}/${acknowledged.shift()}`)).code).toBe(200);
    await run(["rm", fill]);
    await eventually("writes are accepted", async () => {
      const { code } = await node.ask(cluster, "POST", configMaps, { metadata: { name: "after" } });
      return code === 201;
    });
    const names = new Set((await node.list(cluster, configMaps)).map((each) => each.metadata.name));
    expect(acknowledged.filter((name) => !names.has(name))).toEqual([]);
    await cluster.crash();
    await cluster.start();
    const after = new Set((await node.list(cluster, configMaps)).map((each) => each.metadata.name));
    expect([...acknowledged, "after"].filter((name) => !after.has(name))).toEqual([]);
    await node.settled(cluster);
  });

  test("is read-only: the agent refuses to start and says why", async () => {
    await using disk = await SmallDisk.create(40);
    const { cluster } = disk;
    await cluster.start();
    await cluster.stop();
    await run(["mount", "-o", "remount,ro", cluster.dataDirectory]);
    const failure = await cluster.start().then(
      () => "started",
      (error: Error) => error.message,
    );
    expect(failure).toContain("read-only");
    await run(["mount", "-o", "remount,rw", cluster.dataDirectory]);
    await cluster.start();
  });
});

describe.skipIf(cannotRun(skipReason))("the write-ahead log", () => {
  const logs = (cluster: Cluster) => join(cluster.dataDirectory, "member");
  const newest = (cluster: Cluster) =>
    join(
      logs(cluster),
      readdirSync(logs(cluster))
        .filter((name) => name.endsWith(".log"))
        .sort()
        .at(-1)!,
    );

  /** Finds the last frame with a payload. Frames are 8-byte aligned, and start with magic, length, checksum and sequence number. */
  function lastFrame(bytes: Buffer): { readonly start: number; readonly end: number } {
    const magic = 0x324e424b;
    let start = 0;
    while (bytes.readUInt32LE(start) !== magic) start += 8;
    for (;;) {
      const end = start + Math.ceil((16 + bytes.readUInt32LE(start + 4)) / 8) * 8;
      if (end + 16 > bytes.length || bytes.readUInt32LE(end) !== magic || bytes.readUInt32LE(end + 4) === 0)
        return { start, end };
      start = end;
    }
  }

  test("keeps all acknowledged writes after a torn frame", async () => {
    await using cluster = new Cluster();
    await cluster.start();
    for (let index = 0; index < 20; index++)
      await node.ask(cluster, "POST", configMaps, { metadata: { name: `c-${index}` } });
    await cluster.crash();
    const path = newest(cluster);
    const bytes = readFileSync(path);
    const { start, end } = lastFrame(bytes);
    // Half of the next frame, as after a crash during a write.
    const torn = bytes.copy(bytes, end, start, start + 16 + ((end - start) >> 1));
    bytes.writeUInt32LE(bytes.readUInt32LE(start + 12) + 1, end + 12);
    expect(torn).toBeGreaterThan(16);
    writeFileSync(path, bytes);
    await cluster.start();
    expect((await node.list(cluster, configMaps)).filter((each) => each.metadata.name.startsWith("c-")).length).toBe(
      20,
    );
  });

  test("with a corrupt byte in the middle is reported, and left unchanged", async () => {
    await using cluster = new Cluster();
    await cluster.start();
    for (let index = 0; index < 20; index++)
      await node.ask(cluster, "POST", configMaps, { metadata: { name: `c-${index}` } });
    await cluster.stop();
    const path = newest(cluster);
    const bytes = readFileSync(path);
    const middle = lastFrame(bytes).end >> 1;
    bytes[middle] = bytes[middle]! ^ 0x10;
    writeFileSync(path, bytes);
    await cluster.startDamaged();
    expect(cluster.output).toContain(path);
    await cluster.stop();
    // The failed start must not modify the log.
    expect(readFileSync(path).equals(bytes)).toBe(true);
    bytes[middle] = bytes[middle] ^ 0x10;
    writeFileSync(path, bytes);
    await cluster.start();
    expect((await node.list(cluster, configMaps)).filter((each) => each.metadata.name.startsWith("c-")).length).toBe(
      20,
    );
  });
});

const deployments = "/apis/apps/v1/namespaces/default/deployments";
const services = "/api/v1/namespaces/default/services";
const configMaps = "/api/v1/namespaces/default/configmaps";

const serving = "mkdir -p /tmp/www && hostname > /tmp/www/index.html && exec httpd -f -p 8080 -h /tmp/www";
const webContainer = {
  name: "web",
  image: busyboxImage,
  command: ["sh", "-c", serving],
  readinessProbe: { httpGet: { path: "/", port: 8080 }, periodSeconds: 1 },
};

function web(replicas: number): UntypedJson {
  const labels = { app: "web" };
  const spec = { containers: [webContainer], terminationGracePeriodSeconds: 1, automountServiceAccountToken: false };
  const strategy = { rollingUpdate: { maxUnavailable: 0, maxSurge: 1 } };
  return {
    metadata: { name: "web" },
    spec: { replicas, strategy, selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
  };
}

const webService = {
  metadata: { name: "web" },
  spec: { selector: { app: "web" }, ports: [{ port: 80, targetPort: 8080 }] },
};

function sleeper(name: string): UntypedJson {
  return {
    metadata: { name },
    spec: {
      terminationGracePeriodSeconds: 0,
      containers: [{ name: "main", image: busyboxImage, command: ["sleep", "100000"] }],
    },
  };
}

async function answers(url: string): Promise<boolean> {
  const response = await fetch(url, { keepalive: false, signal: AbortSignal.timeout(2_000) }).catch(() => undefined);
  return response?.ok === true;
}

/** Checks that each pod has exactly one pause process, network device, main process, and so on. */
async function expectNoMoreThan(cluster: Cluster, pods: readonly UntypedJson[]): Promise<void> {
  const uids = [...(await node.podUidsEver(cluster)), ...pods.map((pod) => pod.metadata.uid as string)];
  const { cgroups, mounts: _, ...now } = node.traces(cluster, uids);
  const count = pods.length;
  expect(now).toEqual({
    pauses: count,
    monitors: count,
    devices: count,
    sandboxes: count,
    containers: count,
    addresses: count,
    sockets: count,
  });
  const living = pods.map((pod) => `pod${pod.metadata.uid}`).sort();
  expect(cgroups).toEqual(living);
  const running = node
    .monitors(cluster)
    .map(({ pid }) => node.descendants(pid).filter(({ parent }) => parent === pid).length);
  expect(running.filter((each) => each !== 1)).toEqual([]);
}

const containerIdOf = ({ status }: UntypedJson): string => status.containerStatuses[0].containerID;

/** A data directory on a file system of a few megabytes. */
class SmallDisk implements AsyncDisposable {
  readonly cluster = new Cluster();

  static async create(megabytes: number): Promise<SmallDisk> {
    const disk = new SmallDisk();
    await run(["mount", "-t", "tmpfs", "-o", `size=${megabytes}m`, "kubun-e2e", disk.cluster.dataDirectory]);
    return disk;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster.stop();
    const reset = await run([agentPath, "reset", "--yes", "--data-dir", this.cluster.dataDirectory]);
    const left = readdirSync(this.cluster.dataDirectory);
    await run(["umount", "-l", this.cluster.dataDirectory]);
    rmSync(this.cluster.dataDirectory, { recursive: true });
    expect([reset.code, left]).toEqual([0, []]);
  }
}
