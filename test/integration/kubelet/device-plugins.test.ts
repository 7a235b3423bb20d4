/** Pods with extended resources, and a device plugin that the test simulates. */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { untilAborted } from "#lib/base/index.ts";
import { type GrpcMethod, RpcError } from "#lib/grpc/index.ts";
import { registerPath } from "#node/kubelet/devices/device-plugin-api.ts";
import type { PluginCall, PluginWatch } from "#node/kubelet/plugins/plugin-call.ts";
import { nodeName, startKubelet } from "./harness.ts";
import { diagnosesText } from "../../support/problems.ts";

const resource = "example.com/stick";

function callMethod(methods: ReadonlyMap<string, GrpcMethod>, path: string, request: object): unknown {
  const method = methods.get(path)!;
  if (method.type !== "unary") throw new Error(`${path} is a stream`);
  return method.handle(request as never);
}

async function startWithPlugin() {
  const said: string[] = [];
  let refusal = "";
  let stream: { send(devices: object): void; end(): void } | undefined;
  const answers: Record<
    string,
    (request: { ids: string[]; containers: { ids: string[]; available: string[] }[] }) => object
  > = {
    GetDevicePluginOptions: () => ({ needsPreStart: true, hasPreferences: true }),
    GetPreferredAllocation: ({ containers }) => ({ containers: [{ ids: containers[0]!.available.toReversed() }] }),
    PreStartContainer: ({ ids }) => {
      said.push(`pre-start ${ids}`);
      return {};
    },
    Allocate({ containers: [{ ids } = { ids: [] }] }) {
      if (refusal) throw new RpcError("Unknown", refusal);
      said.push(`allocate ${ids}`);
      const devices = ids.map((id) => ({ hostPath: `/dev/${id}`, containerPath: `/dev/${id}`, permissions: "r" }));
      return {
        containers: [
          { env: [{ name: "IDS", value: ids.join() }], devices, mounts: [], annotations: [], cdiDevices: [] },
        ],
      };
    },
  };
  const callPlugin = (async (path, method, request) => {
    expect(path).toStartWith("/var/lib/kubelet/device-plugins/stick");
    return answers[method.path.split("/").at(-1)!]!(request as never);
  }) as PluginCall;
  const watched: string[] = [];
  const watchPlugin: PluginWatch = ({ path, onMessage, signal }) => {
    watched.push(path);
    const { promise, resolve } = Promise.withResolvers<void>();
    stream = { send: (devices) => onMessage({ devices } as never), end: resolve };
    return untilAborted(promise, signal);
  };
  const t = await startKubelet({ callPlugin, watchPlugin });
  const offer = (health: Record<string, string>) =>
    stream!.send(Object.entries(health).map(([id, each]) => ({ id, health: each })));
  const register = (fields: object = {}) =>
    callMethod(t.kubelet.sockets.devicePlugins, registerPath, {
      version: "v1beta1",
      endpoint: "stick.sock",
      resourceName: resource,
      ...fields,
    });
  return Object.assign(t, {
    said,
    offer,
    register,
    refuse: (text: string) => {
      refusal = text;
    },
    endPlugin: () => stream!.end(),
    watched,
    async startPlugin(fields: object = {}) {
      stream = undefined;
      register(fields);
      await t.eventually(() => stream !== undefined);
      offer({ a: "Healthy", b: "Healthy" });
    },
    /** `expected` has the form `allocatable/capacity`. */
    untilNodeHas: (expected: string) =>
      t.eventually(async () => {
        const { status } = await t.client.get(resourceReferences.nodes, { name: nodeName });
        return `${status!.allocatable![resource]}/${status!.capacity![resource]}` === expected;
      }),
    podWith: (name: string, count: number) =>
      t.createPod(name, {
        terminationGracePeriodSeconds: 0,
        containers: [{ name: "app", image: "busybox:1.36", resources: { limits: { [resource]: String(count) } } }],
      }),
    untilEvent: (name: string, text: string) =>
      t.eventually(async () => (await t.events(name)).join("\n").includes(text)),
  });
}

const healthIn = (pod: Pod | undefined) =>
  pod?.status?.containerStatuses?.[0]?.allocatedResourcesStatus?.[0]?.resources
    ?.map(({ resourceID, health }) => `${resourceID} ${health}`)
    .join();

test("a pod gets the plugin's preferred allocation, and node and pod status report device health", async () => {
  await using t = await startWithPlugin();
  await t.startPlugin();
  await t.untilNodeHas("2/2");
  await t.podWith("user", 1);
  expect(healthIn(await t.untilPhase("user", "Running"))).toBe("b Healthy");
  expect(t.said).toEqual(["allocate b", "pre-start b"]);
  const [container] = await t.runtime.listContainers();
  expect(t.runtime.configOf(container!.id)).toMatchObject({
    env: expect.arrayContaining([{ name: "IDS", value: "b" }]),
    devices: [{ hostPath: "/dev/b", containerPath: "/dev/b", readOnly: true }],
  });
  expect(callMethod(t.kubelet.sockets.podResources, "/v1.PodResourcesLister/List", {})).toMatchObject({
    pods: [{ name: "user", containers: [{ name: "app", devices: [{ resourceName: resource, ids: ["b"] }] }] }],
  });

  expect(t.kubelet.problems()).toEqual([]);
  t.offer({ a: "Healthy", b: "Unhealthy" });
  await t.untilNodeHas("1/2");
  await t.until("user", (pod) => healthIn(pod) === "b Unhealthy");
  await t.untilEvent(nodeName, `DeviceUnhealthy: ${resource} has unhealthy devices: b`);
  expect(diagnosesText(t.kubelet.problems())).toStartWith(
    `The device b (${resource}) of the pod default/user has failed.`,
  );

  t.endPlugin();
  await t.untilNodeHas("0/2");
  await t.until("user", (pod) => healthIn(pod) === "b Unknown");
  await t.world.advance(5 * 60_000);
  await t.untilNodeHas("0/0");
  expect(diagnosesText(t.kubelet.problems())).toEndWith("Restart the plugin.");
  await t.startPlugin();
  expect(t.kubelet.problems()).toEqual([]);
});

test("a corrupt device checkpoint is reported as a problem until its pod is deleted", async () => {
  await using t = await startWithPlugin();
  await t.startPlugin();
  const { metadata } = await t.podWith("user", 1);
  await t.untilPhase("user", "Running");
  t.host.put(`/var/lib/kubelet/device-allocations/${metadata.uid}.json`, "{");
  await t.restart();
  expect(diagnosesText(t.kubelet.problems())).toEndWith("Delete that pod.");

  await t.client.delete(resourceReferences.pods, { namespace: "default", name: "user" });
  await t.eventually(async () => (await t.host.list("/var/lib/kubelet/device-allocations")).length === 0);
  expect(t.kubelet.problems()).toEqual([]);
});

test("no device is allocated twice, even after a restart, and a pod waits until one is free", async () => {
  await using t = await startWithPlugin();
  await t.startPlugin();
  await t.podWith("first", 1);
  await t.untilPhase("first", "Running");

  await t.restart();
  await t.untilNodeHas("0/0");
  await t.podWith("second", 2);
  await t.untilEvent(
    "second",
    `FailedAllocateDevices: Failed to allocate ${resource}: the device plugin of ${resource} is not registered`,
  );
  await t.startPlugin();
  await t.untilEvent("second", "needs 2, and 1 of 2 devices are free and healthy");
  expect(healthIn(await t.until("first", (pod) => healthIn(pod) === "b Healthy"))).toBe("b Healthy");
  expect(t.said).toEqual(["allocate b", "pre-start b"]);

  await t.client.delete(resourceReferences.pods, { namespace: "default", name: "first" });
  expect(healthIn(await t.untilPhase("second", "Running"))).toBe("b Healthy,a Healthy");
});

test("a pod on a reinstalled node waits for its device plugin", async () => {
  await using t = await startWithPlugin();
  const reset = { status: { capacity: { [resource]: "0" } } };
  await t.client.patch(resourceReferences.nodes, { name: nodeName }, reset, { type: "merge", subresource: "status" });
  await t.restart();
  await t.podWith("user", 1);
  await t.untilEvent("user", `the device plugin of ${resource} is not registered`);
  await t.startPlugin();
  expect(healthIn(await t.untilPhase("user", "Running"))).toBe("b Healthy");
});

test("a plugin's rejection causes an Event, and the pod starts once the plugin accepts", async () => {
  await using t = await startWithPlugin();
  await t.startPlugin();
  t.refuse("the stick is asleep");
  await t.podWith("user", 1);
  await t.untilEvent("user", "the stick is asleep");
  t.refuse("");
  await t.untilPhase("user", "Running");
});

test("a plugin cannot register a built-in resource name or an unsupported API version", async () => {
  await using t = await startWithPlugin();
  expect(() => t.register({ resourceName: "memory" })).toThrow('the ResourceName "memory" is invalid');
  expect(() => t.register({ version: "v1alpha" })).toThrow("only the version v1beta1");
});

test("the previous plugin takes over again when its replacement exits", async () => {
  await using t = await startWithPlugin();
  await t.startPlugin();
  await t.startPlugin({ endpoint: "stick-2.sock" });
  t.endPlugin();
  await t.until("none", () => t.watched.length === 3);
  expect(t.watched[2]).toEndWith("/stick.sock");
  t.offer({ a: "Healthy" });
  await t.untilNodeHas("1/1");
});
