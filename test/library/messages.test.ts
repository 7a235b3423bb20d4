/** Tests the library features that the playground needs: messages, sockets and Raft members. */
import { expect, test } from "bun:test";
import { type ClusterOptions, type Message, startCluster } from "#cmd/library/node.ts";
import { deploymentOf, podOf, listClusterPods, waitForReadyPods } from "./objects.ts";

const start = (options: ClusterOptions) => startCluster({ paused: true, seed: 1, ...options });
const lineOf = ({ from, to, verb, resource }: Message) => `${from.component} → ${to.component}: ${verb} ${resource}`;

test("onMessage traces each step from a Deployment to a running container", async () => {
  const lines: string[] = [];
  await using cluster = await start({ nodes: 2, onMessage: (message) => void lines.push(lineOf(message)) });
  await cluster.apply(deploymentOf(1, "web"));
  await waitForReadyPods(cluster, 1);
  const story = [
    "user → apiserver: patch deployments",
    "apiserver → store: put deployments",
    "apiserver → controller: ADDED deployments",
    "controller → apiserver: create replicasets",
    "controller → apiserver: create pods",
    "apiserver → scheduler: ADDED pods",
    "scheduler → apiserver: create pods/binding",
    "apiserver → kubelet: ADDED pods",
    "kubelet → runtime: start pods",
  ];
  expect([...new Set(lines)].filter((line) => story.includes(line))).toEqual(story);
});

test("a request paused by onMessage has no effect until it is resumed", async () => {
  const arrived = Promise.withResolvers<void>();
  const released = Promise.withResolvers<void>();
  await using cluster = await start({
    onMessage({ resource }) {
      if (resource !== "pods/binding") return undefined;
      arrived.resolve();
      return released.promise;
    },
  });
  await cluster.apply(podOf("web"));
  await arrived.promise;
  await cluster.clock.advance("1s");
  expect((await listClusterPods(cluster))[0]!.spec.nodeName).toBeUndefined();
  released.resolve();
  await waitForReadyPods(cluster, 1);
});

test("openSocket runs a slow exec command, and throws an ApiError on rejection", async () => {
  await using cluster = await start({
    images: {
      web({ onExec, serve, sleep }) {
        serve(80, () => new Response());
        onExec(async (command) => {
          await sleep("1s");
          return { exitCode: 0, stdout: command.join("+") };
        });
      },
    },
  });
  await cluster.apply(podOf("web"));
  await waitForReadyPods(cluster, 1);
  const open = (pod: string) =>
    cluster.openSocket(`/api/v1/namespaces/default/pods/${pod}/exec?stdout=true&command=a&command=b`, {
      protocol: "v5.channel.k8s.io",
    });
  const { messages } = await open("web");
  const all = Array.fromAsync(messages, (message) => new TextDecoder().decode(message));
  expect(await cluster.waitFor(() => all)).toContain("\u0001a+b");
  await expect(open("other")).rejects.toMatchObject({ name: "ApiError", code: 404 });
});

test("a socket ends cleanly on close, and fails when its server goes down", async () => {
  await using cluster = await start({});
  const watch = () => cluster.openSocket("/api/v1/pods?watch=true", { protocol: "binary.k8s.io" });
  const closed = await watch();
  const broken = await watch();
  const rest = Array.fromAsync(closed.messages);
  closed.close();
  expect(await rest).toEqual([]);
  cluster.node("node-1").kill();
  await expect(Array.fromAsync(broken.messages)).rejects.toThrow("connection reset");
});

test("an image marked missing fails to pull, and only running servers report a Raft role", async () => {
  await using cluster = await start({ nodes: 4, servers: 3, images: { "web:broken": "missing" } });
  await cluster.apply([podOf("a", { image: "web:broken" }), podOf("b", { image: "web:1" })]);
  await waitForReadyPods(cluster, 1, ({ metadata }) => metadata.name === "b");
  expect((await listClusterPods(cluster))[0]!.status!.containerStatuses![0]!.state!.waiting!.reason).toMatch(
    /ImagePull/,
  );
  cluster.nodes.find(({ raft }) => raft?.role === "follower")!.kill();
  expect(cluster.nodes.flatMap(({ raft }) => raft?.role ?? []).sort()).toEqual(["follower", "leader"]);
});
