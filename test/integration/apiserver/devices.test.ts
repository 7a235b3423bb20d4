/** Tests ResourceClaim and ResourceSlice admission beyond what the kinds conformance suite covers. */
import { describe, expect, test } from "bun:test";
import type { UserInfo } from "#apiserver/index.ts";
import { mergePatch } from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";

const claims = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims";

const claim = (exactly: object) => ({
  metadata: { name: "gpu" },
  spec: { devices: { requests: [{ name: "gpu", exactly: { deviceClassName: "gpu", ...exactly } }] } },
});

test("device selectors must be boolean CEL expressions within the cost limit", async () => {
  await using api = await startServer();
  const select = (expression: string) =>
    api.call("POST", `${claims}?dryRun=All`, claim({ selectors: [{ cel: { expression } }] }));
  const good =
    'device.driver == "gpu.example.com" && device.capacity["gpu.example.com"].memory.compareTo(quantity("10Gi")) >= 0';
  expect((await select(good)).code).toBe(201);
  const unknown = await select("device.colour == 'red'");
  expect([unknown.code, unknown.body.details.causes[0].field]).toEqual([
    422,
    "spec.devices.requests[0].exactly.selectors[0].cel.expression",
  ]);
  expect(unknown.body.message).toContain("compilation failed: ERROR: <input>:1:7: undefined field 'colour'");
  expect((await select("device.driver")).body.message).toEndWith(
    "must evaluate to bool or the unknown type, not string",
  );
  const nested = (depth: number) => `${"device.attributes.all(x, ".repeat(depth)}true${")".repeat(depth)}`;
  expect((await select(nested(3))).code).toBe(201);
  expect((await select(nested(4))).body.message).toEndWith("Forbidden: too complex, exceeds cost limit");
});

test("adminAccess requires a namespace label", async () => {
  await using api = await startServer();
  const refused = await api.call("POST", claims, claim({ adminAccess: true }));
  expect(refused.body.message).toContain("requires the `resource.kubernetes.io/admin-access: true` label");
  const labels = { "resource.kubernetes.io/admin-access": "true" };
  await api.call("PATCH", "/api/v1/namespaces/default", { metadata: { labels } }, mergePatch);
  expect((await api.call("POST", claims, claim({ adminAccess: true }))).code).toBe(201);
});

describe("ResourceClaim status", () => {
  const account = "system:serviceaccount:default:driver";
  const onNode = (node: string): UserInfo => ({
    username: account,
    groups: ["system:authenticated"],
    extra: { "authentication.kubernetes.io/node-name": [node] },
  });
  const device = { driver: "gpu.example.com", pool: "n1", device: "a" };
  const isThere = { key: "metadata.name", operator: "In", values: ["n1"] };
  const allocation = {
    devices: { results: [{ request: "gpu", ...device }] },
    nodeSelector: { nodeSelectorTerms: [{ matchFields: [isThere] }] },
  };
  const allocated = { status: { allocation } };
  const told = { status: { devices: [{ ...device, data: { temperature: 40 } }] } };

  async function grant(api: TestServer, ...rules: readonly object[]): Promise<void> {
    const rbac = "/apis/rbac.authorization.k8s.io/v1";
    const status = { apiGroups: ["resource.k8s.io"], resources: ["resourceclaims/status"], verbs: ["patch"] };
    await api.call("POST", `${rbac}/clusterroles`, { metadata: { name: "driver" }, rules: [status, ...rules] });
    const roleRef = { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "driver" };
    const subjects = [{ kind: "User", apiGroup: "rbac.authorization.k8s.io", name: account }];
    await api.call("POST", `${rbac}/clusterrolebindings`, { metadata: { name: "driver" }, roleRef, subjects });
  }

  const write = async (api: TestServer, body: object, user: UserInfo) => {
    const { code, body: answer } = await api.call("PATCH", `${claims}/gpu/status`, body, { user, ...mergePatch });
    return code === 200 ? code : answer.message;
  };

  test("accepts allocations only from authorized users", async () => {
    await using api = await startServer();
    await api.call("POST", claims, claim({}));
    await grant(api);
    expect(await write(api, allocated, onNode("n1"))).toContain(
      'status.allocation: Forbidden: changing status.allocation or status.reservedFor requires resource="resourceclaims/binding", ' +
        `verb="patch" permission: resourceclaims.resource.k8s.io is forbidden: User "${account}" cannot patch resource "resourceclaims/binding"`,
    );
    await using other = await startServer();
    await other.call("POST", claims, claim({}));
    await grant(other, { apiGroups: ["resource.k8s.io"], resources: ["resourceclaims/binding"], verbs: ["patch"] });
    expect(await write(other, allocated, onNode("n1"))).toBe(200);
  });

  test("accepts device status only from the device's driver and node", async () => {
    await using api = await startServer();
    await api.call("POST", claims, claim({}));
    expect((await api.call("PATCH", `${claims}/gpu/status`, allocated, mergePatch)).code).toBe(200);
    const verbs = ["associated-node:patch"];
    const resources = ["resourceclaims/driver"];
    await grant(api, { apiGroups: ["resource.k8s.io"], resources, resourceNames: ["gpu.example.com"], verbs });
    expect(await write(api, told, onNode("n2"))).toContain(
      'changing status.devices requires resource="resourceclaims/driver", verb="[arbitrary-node:patch]" permission:',
    );
    expect(await write(api, told, onNode("n1"))).toBe(200);
  });
});

test("a node can write only its own ResourceSlices", async () => {
  await using api = await startServer();
  const slices = "/apis/resource.k8s.io/v1/resourceslices";
  const as = { user: { username: "system:node:n1", groups: ["system:nodes"] } };
  const slice = (nodeName: string) => ({
    metadata: { name: `slice-${nodeName}` },
    spec: { driver: "gpu.example.com", pool: { name: nodeName, generation: 1, resourceSliceCount: 1 }, nodeName },
  });
  await api.call("POST", slices, slice("n2"));
  expect((await api.call("POST", slices, slice("n1"), as)).code).toBe(201);
  expect((await api.call("POST", slices, slice("n3"), as)).body.message).toContain(
    "can only create ResourceSlice with the same NodeName as the requesting node",
  );
  const codes = async (...paths: readonly string[]) =>
    Promise.all(paths.map(async (path) => (await api.call("GET", slices + path, undefined, as)).code));
  expect(await codes("/slice-n1", "/slice-n2", "", "?fieldSelector=spec.nodeName%3Dn1")).toEqual([200, 403, 403, 200]);
  expect((await api.call("DELETE", slices, undefined, as)).code).toBe(403);
  expect((await api.call("DELETE", `${slices}?fieldSelector=spec.nodeName%3Dn1`, undefined, as)).code).toBe(200);
  const { items } = (await api.call("GET", slices)).body;
  expect(items.map(({ metadata }: { metadata: { name: string } }) => metadata.name)).toEqual(["slice-n2"]);
});
