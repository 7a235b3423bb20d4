/** A cluster of three machines on one network segment: pods and Services across machines, and the loss of a machine. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import type { Finding } from "#app/index.ts";
import { eventually } from "../support/eventually.ts";
import { testFolder } from "../support/test-folder.ts";
import { Cluster, obstacle, run } from "./harness.ts";
import { buildSelf, busyboxImage, busyboxTar, importBusybox, selfImage } from "./images.ts";
import { Segment, type SegmentMachine } from "#lab/chaos/segment.ts";

const agentFlags = ["--log-level", "warn"];

describe.skipIf(obstacle !== undefined)("three machines", () => {
  let segment: Segment;
  let machines: readonly SegmentMachine[] = [];
  const nodes: Cluster[] = [];
  let first: Cluster;

  beforeAll(async () => {
    segment = new Segment(3);
    machines = segment.machines;
    for (const machine of machines) {
      nodes.push(new Cluster(["--node-name", machine.name, ...agentFlags], { bind: "0.0.0.0", wrap: machine.inside }));
    }
    first = nodes[0]!;
    await first.start();
    const { stdout: token } = await first.cli(["token", "create", "--uses", "2"]);
    await Promise.all(nodes.slice(1).map((node) => node.join(machines[0]!.address, token.trim())));
    await Promise.all([buildSelf(first), importBusybox(first)]);
    // The other nodes copy the images now, because some tests cut the first one off.
    for (const node of nodes.slice(1)) {
      const pull = (image: string) => node.cli(["image", "pull", image, "--data-dir", node.dataDirectory]);
      for (const image of [selfImage, busyboxImage])
        await eventually(image, async () => (await pull(image)).code === 0, 90_000);
    }
    await first.must(["apply", "-f", "-"], { stdin: manifests });
    for (const name of ["web", "probe"]) {
      await first.must(["rollout", "status", `deployment/${name}`, "--timeout=60s"]);
    }
  });

  afterAll(async () => {
    for (const node of nodes) await node[Symbol.asyncDispose]();
    segment?.[Symbol.dispose]();
  });

  const pods = async (
    app = "web",
  ): Promise<readonly { readonly name: string; readonly ip: string; readonly node: string }[]> => {
    const { items } = JSON.parse(await first.must(["get", "pods", "-l", `app=${app}`, "-o", "json"]));
    return items
      .filter(({ metadata }: { metadata: { deletionTimestamp?: string } }) => !metadata.deletionTimestamp)
      .map(({ metadata, spec, status }: Record<string, Record<string, string>>) => ({
        name: metadata!["name"]!,
        ip: status!["podIP"]!,
        node: spec!["nodeName"]!,
      }));
  };
  const get = (machine: SegmentMachine, url: string) => run([...machine.inside(["curl", "-sS", "-m", "3", url])]);
  const ready = async (name: string) => (await first.must(["get", "node", name])).includes(" Ready");

  test("every node has its own address range, and every pod its own address", async () => {
    const ranges = await first.must(["get", "nodes", "-o", "jsonpath={.items[*].spec.podCIDR}"]);
    expect(ranges.split(" ").sort()).toEqual(["10.42.0.0/24", "10.42.1.0/24", "10.42.2.0/24"]);
    const all = await pods();
    expect(new Set(all.map(({ ip }) => ip)).size).toBe(all.length);
    expect([...new Set(all.map(({ node }) => node))].sort()).toEqual(["m1", "m2", "m3"]);
  });

  test("agent check sends full packets from every node to the pods of the others", async () => {
    const delivered = "packets of 1500 bytes (the MTU) reach the pods of 2 nodes";
    await eventually(
      "all ways are open",
      async () => {
        const { findings } = JSON.parse((await first.cli(["check", "-o", "json"])).stdout) as { findings: Finding[] };
        return findings.filter(({ message }) => message === delivered).length === 3;
      },
      90_000,
    );
  });

  test("pods can be reached from every node, and from each other", async () => {
    const all = await pods();
    for (const machine of machines) {
      for (const { name, ip } of all) {
        const { stdout, stderr } = await get(machine, `http://${ip}:8080/`);
        expect({ stdout, stderr, from: machine.name }).toMatchObject({ stdout: expect.stringContaining(name) });
      }
    }
    for (const probe of await pods("probe")) {
      for (const url of [...all.map(({ ip }) => `http://${ip}:8080/`), "http://web/"]) {
        const answer = await first.must(["exec", probe.name, "--", "wget", "-qO-", url]);
        expect(JSON.parse(answer).message).toBe("across");
      }
    }
  });

  test("a Service answers at its ClusterIP and at the port of every node, with pods of all nodes", async () => {
    const clusterIp = await first.must(["get", "service", "web", "-o", "jsonpath={.spec.clusterIP}"]);
    const names = (await pods()).map(({ name }) => name).sort();
    for (const machine of machines) {
      for (const url of [
        `http://${clusterIp}/`,
        ...machines.map(({ address }) => `http://${address}:30080/`),
        "http://127.0.0.1:30080/",
      ]) {
        const seen = new Set<string>();
        await eventually(`all pods answer ${machine.name} on ${url}`, async () => {
          const { stdout } = await get(machine, url);
          if (stdout !== "") seen.add(JSON.parse(stdout).pod);
          return seen.size === names.length;
        });
        expect([...seen].sort()).toEqual(names);
      }
    }
  });

  test("logs and exec reach pods of every node through every server", async () => {
    for (const { name } of await pods()) {
      for (const node of nodes) {
        const { code, stdout, stderr } = await node.kubectl(["exec", name, "--", "agent", "version", "-o", "json"]);
        expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
        expect(stdout).toContain("kubernetes");
      }
    }
  });

  test("the Service kubernetes has every server as an endpoint", async () => {
    await eventually("three endpoints", async () => {
      const text = await first.must(["get", "endpoints", "kubernetes", "-o", "jsonpath={.subsets[*].addresses[*].ip}"]);
      return text.split(" ").sort().join() === machines.map(({ address }) => address).join();
    });
  });

  /** All pods by UID, with their containers: a restart or a replacement changes the text. */
  const running = async () => {
    const { items } = JSON.parse(await first.must(["get", "pods", "-o", "json"]));
    return items
      .filter(({ metadata }: { metadata: { deletionTimestamp?: string } }) => !metadata.deletionTimestamp)
      .map((pod: { metadata: { uid: string }; status: { containerStatuses: { containerID: string }[] } }) =>
        [pod.metadata.uid, ...pod.status.containerStatuses.map(({ containerID }) => containerID)].join(),
      )
      .sort();
  };

  test("a node whose agent is paused for 20 s loses nothing", async () => {
    await first.must(["apply", "-f", "-"], { stdin: bareManifest });
    await first.must(["wait", "pod/bare", "--for=condition=Ready", "--timeout=60s"]);
    const before = await running();
    const { pid } = nodes[2]!.agent!;
    process.kill(pid, "SIGSTOP");
    try {
      await eventually("the node is not ready", async () => !(await ready("m3")));
      await Bun.sleep(20_000);
    } finally {
      process.kill(pid, "SIGCONT");
    }
    await eventually("the node is ready", () => ready("m3"));
    expect(await running()).toEqual(before);
  });

  test("a node that is cut off from the leader only loses nothing", async () => {
    const { stdout } = await first.cli(["member", "list", "-o", "json"]);
    const leader = JSON.parse(stdout).find(({ role }: { role: string }) => role === "leader").name;
    const victim = machines.find(({ name }) => name !== leader && name !== "m1")!;
    const before = await running();
    victim.setDeaf(machines.filter(({ name }) => name === leader));
    try {
      await eventually("the node is not ready", async () => !(await ready(victim.name)));
      await Bun.sleep(20_000);
    } finally {
      victim.setDeaf([]);
    }
    await eventually("the node is ready", () => ready(victim.name));
    expect(await running()).toEqual(before);
  });

  test("the pods of a dead machine are replaced on others, and stop when the machine is back", async () => {
    const victim = nodes[2]!;
    const lost = (await pods()).filter(({ node }) => node === "m3");
    machines[2]!.setConnected(false);
    const cutAt = performance.now();
    await victim.crash();
    await eventually("the node is NotReady", async () => !(await ready("m3")));
    await eventually(
      "its pods are replaced",
      async () => {
        const all = await pods();
        const text = await first.must(["get", "deployment/web", "-o", "jsonpath={.status.readyReplicas}"]);
        return text === "6" && all.length === 6 && all.every(({ node }) => node !== "m3");
      },
      60_000,
    );
    expect(performance.now() - cutAt).toBeLessThan(20_000);
    await eventually("two endpoints", async () => {
      const text = await first.must(["get", "endpoints", "kubernetes", "-o", "jsonpath={.subsets[*].addresses[*].ip}"]);
      return text.split(" ").length === 2;
    });
    machines[2]!.setConnected(true);
    await victim.join();
    await eventually("it is back", () => ready("m3"));
    // The containers on the machine were still running. They end soon, because their pods no longer exist in the API.
    await eventually("the replaced containers have ended", async () => {
      const answers = await Promise.all(lost.map(({ ip }) => get(machines[2]!, `http://${ip}:8080/`)));
      return answers.every(({ code }) => code !== 0);
    });
    const names = new Set((await pods()).map(({ name }) => name));
    for (const { name } of lost) expect(names.has(name)).toBe(false);
  });

  test("a node that is cut off stops a pod with a fence before the pod starts on another node", async () => {
    await first.must(["apply", "-f", "-"], { stdin: fencedManifest });
    await first.must(["rollout", "status", "deployment/single", "--timeout=60s"]);
    const [old] = await pods("single");
    const machine = machines.find(({ name }) => name === old!.node)!;
    const answers = async () => (await get(machine, `http://${old!.ip}:8080/`)).code === 0;
    expect(await answers()).toBe(true);
    let hasRunTwice = false;
    machine.setConnected(false);
    try {
      await eventually(
        "it is replaced",
        async () => {
          const other = (await pods("single")).find(({ name }) => name !== old!.name);
          // The old container is checked after the new one: if it still runs now, both were running at the same time.
          if (other !== undefined) hasRunTwice ||= await answers();
          return other?.ip !== undefined;
        },
        60_000,
      );
    } finally {
      machine.setConnected(true);
    }
    expect(hasRunTwice).toBe(false);
    await eventually("the node is back", () => ready(machine.name));
    expect(await answers()).toBe(false);
  });
});

describe.skipIf(obstacle !== undefined)("a server with two workers", () => {
  test("loses no pods when the server is cut off from both", async () => {
    using segment = new Segment(3);
    const flags = ["--runtime", "simulated", "--disable", "proxy,dns", ...agentFlags];
    await using stack = new AsyncDisposableStack();
    const [server, ...workers] = segment.machines.map(({ name, inside }) =>
      stack.use(new Cluster(["--node-name", name, ...flags], { bind: "0.0.0.0", wrap: inside })),
    );
    await server!.start();
    const { stdout: token } = await server!.cli(["token", "create", "--role", "worker"]);
    for (const worker of workers) await worker.join(segment.machines[0]!.address, token.trim());
    await server!.must(["create", "deployment", "web", "--image=example.com/web", "--replicas=6"]);
    await server!.must(["wait", "deployment/web", "--for=condition=Available", "--timeout=60s"]);
    const pods = async () => (await server!.must(["get", "pods", "-o", "name"])).split("\n").sort();
    const readyNodes = async () => (await server!.must(["get", "nodes"])).split(" Ready ").length - 1;
    await eventually("all nodes are ready", async () => (await readyNodes()) === 3);
    const before = await pods();
    segment.machines[0]!.setConnected(false);
    await eventually("the workers are not ready", async () => (await readyNodes()) === 1);
    await Bun.sleep(15_000);
    segment.machines[0]!.setConnected(true);
    await eventually("all nodes are ready", async () => (await readyNodes()) === 3);
    expect(await pods()).toEqual(before);
  });
});

describe.skipIf(obstacle !== undefined)("a server with a worker", () => {
  test("an image that is imported on one of them runs on the other, and only nodes get its files", async () => {
    using segment = new Segment(2);
    await using stack = new AsyncDisposableStack();
    const [server, worker] = segment.machines.map(({ name, inside }) =>
      stack.use(new Cluster(["--node-name", name, ...agentFlags], { bind: "0.0.0.0", wrap: inside })),
    ) as [Cluster, Cluster];
    await server.start();
    const { stdout: token } = await server.cli(["token", "create", "--role", "worker"]);
    await worker.join(segment.machines[0]!.address, token.trim());
    const tar = join(testFolder(), "root.tar");
    await Bun.write(tar, await busyboxTar());
    const importOn = (node: Cluster, name: string, word: string) =>
      node.cli(["image", "import", tar, name, "-c", `CMD ["echo", "${word}"]`, "--data-dir", node.dataDirectory]);
    let count = 0;
    const start = async (image: string, nodeName: string) => {
      const overrides = JSON.stringify({ spec: { nodeName } });
      await server.must(["run", `p${++count}`, `--image=${image}`, "--restart=Never", `--overrides=${overrides}`]);
      return `pod/p${count}`;
    };
    const outputOf = async (pod: string) => {
      await server.must(["wait", pod, "--for=jsonpath={.status.phase}=Succeeded", "--timeout=50s"]);
      return (await server.must(["logs", pod])).trim();
    };

    const early = await start("kubun.local/tool", "m1");
    await eventually("it waits", async () => (await server.must(["get", early])).includes("ImagePullBackOff"));
    expect(await importOn(worker, "kubun.local/tool", "up")).toMatchObject({ code: 0, stderr: "" });
    expect(await outputOf(early)).toBe("up");
    for (const word of ["first", "second"]) {
      await importOn(server, "web:1", word);
      expect(await outputOf(await start("web:1", "m2"))).toBe(word);
    }
    expect((await importOn(worker, "nginx", "evil")).stderr).toContain("nginx:latest is only on this node");

    const digest = await server.must(["get", "clusterimages", "-o", "jsonpath={.items[0].spec.digest}"]);
    const url = `https://${segment.machines[0]!.address}:10250/images/blobs/${digest}`;
    const statusAs = async (name: string) => {
      const pair = [
        "--cert",
        `${worker.dataDirectory}/pki/${name}.crt`,
        "--key",
        `${worker.dataDirectory}/pki/${name}.key`,
      ];
      return (await run(segment.machines[1]!.inside(["curl", "-sko/dev/null", "-w%{http_code}", ...pair, url]))).stdout;
    };
    expect([await statusAs("kubelet"), await statusAs("dns")]).toEqual(["200", "403"]);
  });
});

const bareManifest = `
apiVersion: v1
kind: Pod
metadata: { name: bare }
spec:
  nodeName: m3
  terminationGracePeriodSeconds: 0
  containers: [{ name: bare, image: "${busyboxImage}", imagePullPolicy: Never, command: ["sleep", "100000"] }]
`;

const fencedManifest = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: single }
spec:
  replicas: 1
  selector: { matchLabels: { app: single } }
  template:
    metadata:
      labels: { app: single }
      annotations: { kubun.dev/fence-after: 5s }
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions: [{ key: kubernetes.io/hostname, operator: NotIn, values: [m1] }]
      containers:
        - name: single
          image: ${selfImage}
          imagePullPolicy: Never
          args: ["hello"]
          readinessProbe: { httpGet: { path: /healthz, port: 8080 }, periodSeconds: 1 }
`;

const manifests = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 6
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      terminationGracePeriodSeconds: 1
      topologySpreadConstraints:
        - { maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: { matchLabels: { app: web } } }
      containers:
        - name: web
          image: ${selfImage}
          imagePullPolicy: Never
          args: ["hello"]
          env: [{ name: MESSAGE, value: across }]
          readinessProbe: { httpGet: { path: /healthz, port: 8080 }, periodSeconds: 1 }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: probe }
spec:
  replicas: 3
  selector: { matchLabels: { app: probe } }
  template:
    metadata: { labels: { app: probe } }
    spec:
      terminationGracePeriodSeconds: 0
      topologySpreadConstraints:
        - { maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: { matchLabels: { app: probe } } }
      containers:
        - { name: probe, image: "${busyboxImage}", imagePullPolicy: Never, command: ["sleep", "100000"] }
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec:
  type: NodePort
  selector: { app: web }
  ports: [{ port: 80, targetPort: 8080, nodePort: 30080 }]
`;
