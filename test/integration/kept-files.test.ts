/** Where and in which order a restarted Compose service runs, on three simulated nodes. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { keptFilesAnnotation } from "#api/application/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { runProgram } from "#cli/program/root.ts";
import { bufferIo } from "#cli/terminal/test-io.ts";
import { createProgram } from "#cmd/agent/commands.ts";
import { type Cluster, startCluster } from "#cmd/library/node.ts";
import { testDirectory } from "../support/test-directory.ts";

const { nodes, pods } = resourceReferences;
let cluster: Cluster;
let events: string[] = [];

beforeAll(async () => {
  cluster = await startCluster({
    nodes: 3,
    seed: 1,
    images: {
      async bot({ signal }) {
        events.push("start");
        await new Promise((resolve) => signal.addEventListener("abort", resolve));
        events.push("stop");
        return 0;
      },
    },
    onLog: () => undefined,
  });
  cluster.clock.run(10);
});
afterAll(() => cluster.stop());

function project(name: string, app: object) {
  const path = join(testDirectory(), `${name}.yaml`);
  writeFileSync(path, JSON.stringify({ name, services: { app: { image: "app", ...app } } }));
  const compose = async (line: string, transport = (request: Request) => cluster.fetch(request)) => {
    const openSocket = () => Promise.reject(new Error("unused"));
    const connection = { server: "https://api", kubeconfig: "", credentials: {}, userAgent: "test", openSocket };
    const { io, errors } = bufferIo({ connect: async () => ({ ...connection, namespace: undefined, transport }) });
    const words = ["compose", "-f", path, ...line.split(" ")];
    return { code: await runProgram(io, await createProgram(io, words), words), errors: errors() };
  };
  const must = async (...lines: readonly string[]): Promise<void> => {
    for (const line of lines) expect(await compose(line)).toMatchObject({ code: 0 });
  };
  const places = async (): Promise<readonly string[]> =>
    (await cluster.client.list(pods, { namespace: name })).items.map(({ spec }) => spec.nodeName!).toSorted();
  return { compose, must, places };
}

const cordon = (name: string, unschedulable: boolean) =>
  cluster.client.patch(nodes, { name }, { spec: { unschedulable } }, { type: "merge" });

const untilKept = (count: number) =>
  cluster.waitFor(async () => {
    const { items } = await cluster.client.list(nodes);
    return (
      items.flatMap(({ metadata }) => metadata.annotations?.[keptFilesAnnotation]?.split(",") ?? []).length === count
    );
  });

test.each([
  ["replicas", { deploy: { replicas: 3 } }],
  ["jobs", { deploy: { replicas: 3 }, restart: "no", image: "bot" }],
])(
  "%s return to the nodes that have their files, unless those are unavailable",
  async (name, app) => {
    const { must, places } = project(name, app);
    const [first, ...others] = cluster.nodes.map((node) => node.name);
    for (const node of others) await cordon(node, true);
    await must("up --wait");
    for (const node of others) await cordon(node, false);
    await must("restart", "stop");
    await untilKept(3);
    await must("start --wait", "kill", "up --wait");
    expect(await places()).toEqual([first!, first!, first!]);
    await untilKept(0);

    await must("stop");
    await cordon(first!, true);
    await must("start --wait");
    expect(await places()).not.toContain(first!);
    await untilKept(0);
    await cordon(first!, false);
    await must("stop");
    await untilKept(3);
    await must("down");
    await untilKept(0);
  },
  60_000,
);

test("restart stops before it starts, even if its client loses the connection", async () => {
  const { must, compose } = project("bot", { image: "bot" });
  await must("up --wait");
  events = [];
  await must("restart");
  expect(events).toEqual(["stop", "start"]);

  events = [];
  let isLost = false;
  await compose("restart", async (request) => {
    if (isLost) return new Response("", { status: 403 });
    isLost = request.method === "PATCH";
    return cluster.fetch(request);
  });
  await cluster.waitFor(() => events.length === 2);
  expect(events).toEqual(["stop", "start"]);
}, 60_000);

test.each(["stop", "restart"])(
  "%s asks if the runtime would lose the files",
  async (verb) => {
    const { must, compose } = project(`foreign-${verb}`, {});
    await must("up --wait");
    const withContainerd = async (request: Request): Promise<Response> => {
      const response = await cluster.fetch(request);
      return new Response((await response.text()).replaceAll("simulated://", "containerd://"), response);
    };
    expect(await compose(verb, withContainerd)).toEqual({
      code: 1,
      errors: expect.stringContaining("app loses the files"),
    });
    expect(await compose(`${verb} --yes`, withContainerd)).toMatchObject({ code: 0 });
  },
  60_000,
);
