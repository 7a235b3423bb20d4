/** Pods with resource claims, and a DRA driver that the test simulates. */
import { expect, test } from "bun:test";
import type { Pod, PodResourceClaim } from "#api/types/core.v1.ts";
import { resourceReferences as resources } from "#api/client/index.ts";
import { RpcError } from "#lib/grpc/index.ts";
import { driverVersions } from "#node/kubelet/devices/driver-api.ts";
import type { PluginCall } from "#node/kubelet/plugins/plugin-call.ts";
import { getInfo } from "#node/kubelet/plugins/registration-api.ts";
import { startKubelet, nodeName } from "./harness.ts";

const driver = "gpu.example.com";
const registrySocket = `/var/lib/kubelet/plugins_registry/${driver}.sock`;
const endpoint = `/var/lib/kubelet/plugins/${driver}/dra.sock`;
const { prepare, unprepare } = driverVersions.get("v1.DRAPlugin")!;

async function startWithDriver() {
  const said: string[] = [];
  let refusal = "";
  const handle = (path: string, method: string, request: unknown): unknown => {
    if (method === getInfo.path) {
      if (path.includes("silent")) {
        said.push(path.split("/").at(-1)!);
        throw new Error("connection refused");
      }
      expect(path).toBe(registrySocket);
      return { type: "DRAPlugin", name: driver, endpoint, supportedVersions: ["v1.DRAPlugin"] };
    }
    if (method !== prepare.path && method !== unprepare.path) return {};
    expect(path).toBe(endpoint);
    const { claims } = request as { readonly claims: readonly { readonly name: string; readonly uid: string }[] };
    const word = method === prepare.path ? "prepare" : "unprepare";
    for (const { name } of claims) said.push(`${word} ${name}`);
    if (refusal === "skip") return { claims: [] };
    if (refusal) throw new RpcError("Unavailable", refusal);
    const device = {
      requestNames: ["gpu"],
      poolName: nodeName,
      deviceName: "g0",
      cdiDeviceIds: ["example.com/gpu=g0"],
    };
    return { claims: claims.map(({ uid }) => ({ uid, outcome: { devices: [device], error: "" } })) };
  };
  const callPlugin = (async (path, method, request) => handle(path, method.path, request)) as PluginCall;
  const t = await startKubelet({ callPlugin });
  const containerEdits = { env: ["GPU=0"], deviceNodes: [{ path: "/dev/gpu0" }] };
  const spec = { cdiVersion: "0.6.0", kind: "example.com/gpu", devices: [{ name: "g0", containerEdits }] };
  t.host.put("/var/run/cdi/gpu.json", JSON.stringify(spec));
  return Object.assign(t, {
    said,
    register: (id: string | undefined) => t.host.putSocket(registrySocket, id),
    refuse: (text: string) => {
      refusal = text;
    },
    async claim(name: string, users: readonly Pod[]) {
      const where = { name, namespace: "default" };
      const requests = [{ name: "gpu", exactly: { deviceClassName: "gpu" } }];
      const known = await t.client.get(resources.resourceClaims, where).catch(() => undefined);
      const claim =
        known ??
        (await t.client.create(resources.resourceClaims, { metadata: where, spec: { devices: { requests } } }));
      const results = [{ request: "gpu", driver, pool: nodeName, device: "g0" }];
      const reservedFor = users.map(({ metadata }) => ({ resource: "pods", name: metadata.name, uid: metadata.uid }));
      const status = { allocation: { devices: { results } }, reservedFor };
      await t.client.update(resources.resourceClaims, { ...claim, status }, { subresource: "status" });
    },
    podOn: (name: string, claim: string) => {
      const resourceClaims: PodResourceClaim[] = [{ name: "it", resourceClaimName: claim }];
      const container = { name: "app", image: "busybox:1.36" };
      return t.createPod(name, {
        resourceClaims,
        containers: [
          { ...container, resources: { claims: [{ name: "it" }] } },
          { ...container, name: "other" },
        ],
      });
    },
    remove: async (name: string) => {
      await t.client.delete(resources.pods, { name, namespace: "default" });
      await t.until(name, (pod) => pod === undefined);
    },
    configOf: async (name: string) => {
      const found = (await t.runtime.listContainers()).find((each) => each.name === name && each.state === "running");
      return t.runtime.configOf(found!.id);
    },
  });
}

test("a pod starts with its devices when its claim is reserved for it and the driver is registered", async () => {
  await using t = await startWithDriver();
  const pod = await t.podOn("p", "gpus");
  const complaint = async (text: string) => {
    await t.eventually(async () => {
      await t.world.advance(1000);
      return (await t.events("p")).some((each) => each.includes(text));
    });
  };
  await complaint('resourceclaims.resource.k8s.io "gpus" not found');
  await t.claim("gpus", []);
  await complaint(
    `FailedPrepareDynamicResources: Failed to prepare dynamic resources: prepare dynamic resources: pod p (`,
  );
  await t.claim("gpus", [pod]);
  await complaint(`DRA driver ${driver} is not registered`);
  expect((await t.runtime.listContainers()).length).toBe(0);
  t.register("1");
  await t.untilPhase("p", "Running");
  expect(t.said).toEqual(["prepare gpus"]);
  const config = await t.configOf("app");
  expect(config.env).toContainEqual({ name: "GPU", value: "0" });
  expect(config.devices).toEqual([{ hostPath: "/dev/gpu0", containerPath: "/dev/gpu0" }]);
  expect((await t.configOf("other")).devices).toEqual([]);
});

test("a shared ResourceClaim is prepared once, and unprepared after the last pod", async () => {
  await using t = await startWithDriver();
  t.register("1");
  const a = await t.podOn("a", "shared");
  const b = await t.podOn("b", "shared");
  await t.claim("shared", [a, b]);
  await t.untilPhase("a", "Running");
  await t.untilPhase("b", "Running");
  await t.remove("a");
  expect(t.said).toEqual(["prepare shared"]);
  await t.restart();
  // The driver prepares the claim again, since the machine may have been restarted, too.
  await t.eventually(() => t.said.length === 2);
  await t.remove("b");
  expect(t.said).toEqual(["prepare shared", "prepare shared", "unprepare shared"]);
});

test("a pod reaches a terminal phase only after its devices are released", async () => {
  await using t = await startWithDriver();
  t.register("1");
  const pod = await t.podOn("p", "gpus");
  await t.claim("gpus", [pod]);
  await t.untilPhase("p", "Running");
  t.refuse("busy");
  await t.client.delete(resources.pods, { name: "p", namespace: "default" });
  await t.eventually(async () => {
    await t.world.advance(1000);
    return t.said.length > 3;
  });
  expect((await t.pod("p"))?.status?.phase).toBe("Running");
  expect(await t.events("p")).toContain("FailedUnprepareDynamicResources: Failed to unprepare dynamic resources: busy");
  // The kubelet still knows the claim after a restart.
  await t.restart();
  t.refuse("");
  await t.until("p", (each) => each === undefined);
  expect(t.said.at(-1)).toBe("unprepare gpus");
});

test.each(["timeout", "skip"])(
  "after a failed unprepare (%s), the next pod prepares the claim again",
  async (refusal) => {
    await using t = await startWithDriver();
    t.register("1");
    await t.claim("shared", [await t.podOn("a", "shared")]);
    await t.untilPhase("a", "Running");
    t.refuse(refusal);
    await t.client.delete(resources.pods, { name: "a", namespace: "default" });
    await t.until("a", () => t.said.length === 3);
    t.refuse("");
    await t.claim("shared", [await t.podOn("b", "shared")]);
    await t.untilPhase("b", "Running");
    expect(t.said.at(-1)).toBe("prepare shared");
  },
);

test("the ResourceSlices of a driver that does not re-register are deleted", async () => {
  await using t = await startWithDriver();
  t.register("1");
  const slice = (name: string, of: string) =>
    t.client.create(resources.resourceSlices, {
      metadata: { name },
      spec: {
        driver: of,
        nodeName,
        pool: { name: nodeName, generation: 1, resourceSliceCount: 1 },
        devices: [{ name: "g0" }],
      },
    });
  await slice("mine", driver);
  await slice("old", "gone.example.com");
  const names = async () => (await t.client.list(resources.resourceSlices)).items.map(({ metadata }) => metadata.name);
  const becomes = (wanted: readonly string[]) =>
    t.eventually(async () => {
      await t.world.advance(1000);
      return Bun.deepEquals(await names(), wanted);
    });
  let attempts = 0;
  t.isLost = ({ method }) => method === "DELETE" && attempts++ === 0;
  await becomes(["mine"]);
  // An update replaces the socket of the driver.
  t.register("2");
  await t.world.advance(40_000);
  expect(await names()).toEqual(["mine"]);
  t.register(undefined);
  await becomes([]);
});

test("unresponsive plugin sockets are retried with backoff, and delay no other driver", async () => {
  await using t = await startWithDriver();
  for (const name of ["silent-1", "silent-2"]) t.host.putSocket(`/var/lib/kubelet/plugins_registry/${name}`, "1");
  for (let second = 0; second < 120; second++) await t.world.advance(1000);
  expect(t.said.length).toBeWithin(8, 20);
  t.register("1");
  const pod = await t.podOn("p", "gpus");
  await t.claim("gpus", [pod]);
  await t.untilPhase("p", "Running");
});

test("after a node crash, the devices of deleted pods are released", async () => {
  await using t = await startWithDriver();
  t.register("1");
  const claimFile = (uid: string, content: string) =>
    t.host.put(`/var/lib/kubelet/resource-claims/${uid}.json`, content);
  const lost = { namespace: "default", name: "lost", uid: "u", pods: ["nobody"], drivers: { [driver]: null } };
  claimFile("u", JSON.stringify(lost));
  claimFile("damaged", "");
  await t.restart();
  await t.eventually(() => t.said.includes("unprepare lost"));
});
