/**
 * The devices that a claim gets on a node. Most cases are examples of upstream's documentation (KEP-4381 and the KEPs
 * that extend it).
 */
import { describe, expect, test } from "bun:test";
import type {
  Device,
  DeviceClaim,
  DeviceRequest,
  DeviceRequestAllocationResult,
  ResourceClaim,
  ResourceSlice,
} from "#api/types/resource.v1.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { testNode } from "../test-objects.ts";
import { allocateDevices } from "./allocator.ts";
import { testClaim, testClass, testDevices, testDriver, testRequest, testSlice } from "./test-devices.ts";

const node = testNode("n1", { labels: { zone: "a" } });

const device = (name: string, attributes: Device["attributes"] = {}, rest: Partial<Device> = {}): Device => ({
  name,
  attributes,
  ...rest,
});
const gpus = (...names: string[]) => names.map((name) => device(name));
const local = (devices: readonly Device[], spec: Partial<ResourceSlice["spec"]> = {}) =>
  testSlice("n1", devices, { nodeName: "n1", ...spec });
const where = (expression: string) => ({ selectors: [{ cel: { expression } }] });
const own = (name: string) => `device.attributes["${testDriver}"].${name}`;

const classes = [
  testClass("gpu"),
  testClass("large", where(`device.capacity["${testDriver}"].memory.compareTo(quantity("40Gi")) >= 0`)),
  testClass("broken", where(own("missing"))),
];

const inUse = (name: string, results: readonly Partial<DeviceRequestAllocationResult>[]): ResourceClaim => ({
  ...testClaim(name),
  status: {
    allocation: {
      devices: {
        results: results.map((each) => ({ request: "gpu", driver: testDriver, pool: "n1", device: "", ...each })),
      },
    },
  },
});

/** `request: device` for each allocated device, or why there is no allocation. */
function outcome(
  claims: DeviceClaim | readonly DeviceClaim[],
  slices: readonly ResourceSlice[],
  others: readonly ResourceClaim[] = [],
): readonly string[] | string {
  const { lister } = testDevices(slices, classes, others);
  const asked = [claims].flat().map((each, at) => testClaim(`c${at}`, each as DeviceClaim));
  const found = allocateDevices(asked, node, lister);
  if (typeof found === "string") return found;
  return found.flatMap(({ devices }) => devices!.results!.map((each) => `${each.request}: ${each.device}`));
}

const asking = (...requests: DeviceRequest[]): DeviceClaim => ({ requests });
const nothing = "cannot allocate all claims";

describe("a single device request", () => {
  const memory = (value: string) => ({ capacity: { memory: { value } } });
  const models = [device("a", { model: { string: "small" } }), device("b", { model: { string: "large" } })];
  const versions = [
    device("a", { driverVersion: { version: "1.9.0" } }),
    device("b", { driverVersion: { version: "2.1.0" } }),
  ];
  const table: readonly (readonly [string, DeviceClaim, readonly Device[], readonly string[] | string])[] = [
    ["any", asking(testRequest("r")), gpus("a", "b"), ["r: a"]],
    ["no devices", asking(testRequest("r")), [], nothing],
    ["two", asking(testRequest("r", { count: 2 })), gpus("a", "b", "c"), ["r: a", "r: b"]],
    ["too many devices", asking(testRequest("r", { count: 3 })), gpus("a", "b"), nothing],
    ["an attribute", asking(testRequest("r", where(`${own("model")} == "large"`))), models, ["r: b"]],
    ["the driver", asking(testRequest("r", where('device.driver == "other.example.com"'))), models, nothing],
    [
      "a version",
      asking(testRequest("r", where(`${own("driverVersion")}.isGreaterThan(semver("2.0.0"))`))),
      versions,
      ["r: b"],
    ],
    [
      "an attribute domain that the device lacks",
      asking(
        testRequest(
          "r",
          where('!has(device.attributes["dra.example.com"].x) && !("dra.example.com" in device.attributes)'),
        ),
      ),
      gpus("a"),
      ["r: a"],
    ],
    [
      "a class with a selector",
      asking(testRequest("r", { deviceClassName: "large" })),
      [device("a", {}, memory("16Gi")), device("b", {}, memory("80Gi"))],
      ["r: b"],
    ],
    ["all", asking(testRequest("r", { allocationMode: "All", count: undefined })), gpus("a", "b"), ["r: a", "r: b"]],
    ["mode All without devices", asking(testRequest("r", { allocationMode: "All", count: undefined })), [], nothing],
    [
      "a selector that fails",
      asking(testRequest("r", where(own("missing")))),
      gpus("a"),
      `claim default/c0, request r: selector #0 on device ${testDriver}/n1/a: CEL runtime error: no such key: missing`,
    ],
    [
      "a class that fails",
      asking(testRequest("r", { deviceClassName: "broken" })),
      gpus("a"),
      `claim default/c0, request r: class broken: selector #0 on device ${testDriver}/n1/a: CEL runtime error: no such key: missing`,
    ],
  ];
  for (const [why, claim, devices, expected] of table) {
    test(`is allocated or rejected as expected: ${why}`, () =>
      expect(outcome(claim, [local(devices)])).toEqual(expected));
  }

  test("a claim gets at most 32 devices", () => {
    const many = gpus(...Array.from({ length: 40 }, (_, at) => `d${at}`));
    expect(outcome(asking(testRequest("r", { count: 33 })), [local(many)])).toContain("exceeds the claim limit of 32");
    expect(outcome(asking(testRequest("r", { count: 32 })), [local(many)])).toHaveLength(32);
  });
});

describe("multiple device requests", () => {
  const onlyB = where(`${own("model")} == "b"`);
  const models = ["a", "b"].map((name) => device(name, { model: { string: name } }));

  test("the allocator backtracks when a later request needs an earlier request's device", () => {
    expect(outcome(asking(testRequest("any"), testRequest("b", onlyB)), [local([...models].reverse())])).toEqual([
      "any: a",
      "b: b",
    ]);
  });

  test("the allocator backtracks when a later claim needs an earlier claim's device", () => {
    const claims = [asking(testRequest("any")), asking(testRequest("b", onlyB))];
    expect(outcome(claims, [local([...models].reverse())])).toEqual(["any: a", "b: b"]);
  });

  test("firstAvailable subrequests are tried in order", () => {
    const alternatives = ["b", "a"].map((name) => {
      return { name, ...testRequest("", where(`${own("model")} == "${name}"`)).exactly! };
    });
    const claim = asking({ name: "r", firstAvailable: alternatives });
    expect(outcome(claim, [local(models)])).toEqual(["r/b: b"]);
    expect(outcome(claim, [local(models)], [inUse("o", [{ device: "b" }])])).toEqual(["r/a: a"]);
  });

  test("allocation fails with an error if the search takes too long", () => {
    // There are very many ways to choose pairs out of 20 devices, and none satisfies the constraint.
    const devices = Array.from({ length: 20 }, (_, at) => device(`d${at}`, { root: { int: at } }));
    const requests = Array.from({ length: 10 }, (_, at) => testRequest(`r${at}`));
    const last = testRequest("last", where(`${own("root")} == 99`));
    expect(outcome(asking(...requests, last), [local(devices)])).toBe("timed out trying to allocate devices");
  });
});

describe("device constraints", () => {
  const numa = (name: string, node: number) => device(name, { numa: { int: node }, sockets: { ints: [node, 7] } });
  const devices = [numa("a", 0), numa("b", 1), numa("c", 1), device("d")];
  const two = testRequest("r", { count: 2 });
  const attribute = `${testDriver}/numa`;

  test("matchAttribute requires equal values", () => {
    const claim = { requests: [two], constraints: [{ matchAttribute: attribute }] };
    expect(outcome(claim, [local(devices)])).toEqual(["r: b", "r: c"]);
  });

  test("distinctAttribute requires different values", () => {
    const claim = { requests: [two], constraints: [{ distinctAttribute: attribute }] };
    expect(outcome(claim, [local([...devices].reverse())])).toEqual(["r: c", "r: a"]);
  });

  test("list attributes match if they share a value", () => {
    const claim = { requests: [two], constraints: [{ matchAttribute: `${testDriver}/sockets` }] };
    expect(outcome(claim, [local(devices)])).toEqual(["r: a", "r: b"]);
  });

  test("a constraint applies only to the requests that it names", () => {
    const requests = ["x", "y", "z"].map((name) => testRequest(name));
    const claim = { requests, constraints: [{ requests: ["x", "z"], matchAttribute: attribute }] };
    expect(outcome(claim, [local(devices)])).toEqual(["x: b", "y: a", "z: c"]);
  });
});

describe("devices in use", () => {
  test("allocated devices are not available to other claims", () => {
    expect(outcome(asking(testRequest("r")), [local(gpus("a", "b"))], [inUse("o", [{ device: "a" }])])).toEqual([
      "r: b",
    ]);
  });

  test("allocationMode All fails if any device is in use", () => {
    const all = asking(testRequest("r", { allocationMode: "All", count: undefined }));
    expect(outcome(all, [local(gpus("a", "b"))], [inUse("o", [{ device: "b" }])])).toBe(nothing);
  });

  test("adminAccess can allocate in-use devices, and does not reserve them", () => {
    const admin = testRequest("r", { adminAccess: true });
    expect(outcome(asking(admin), [local(gpus("a"))], [inUse("o", [{ device: "a" }])])).toEqual(["r: a"]);
    const looking = inUse("o", [{ device: "a", adminAccess: true }]);
    expect(outcome(asking(testRequest("r")), [local(gpus("a"))], [looking])).toEqual(["r: a"]);
  });
});

describe("taints", () => {
  const tainted = device("a", {}, { taints: [{ key: "broken", value: "fan", effect: "NoSchedule" }] });

  test("a device with a taint needs a toleration", () => {
    expect(outcome(asking(testRequest("r")), [local([tainted, device("b")])])).toEqual(["r: b"]);
    const tolerations = [{ key: "broken", operator: "Exists" as const }];
    expect(outcome(asking(testRequest("r", { tolerations })), [local([tainted])])).toEqual(["r: a"]);
  });

  test("a taint with effect None is ignored", () => {
    const informed = { ...tainted, taints: [{ key: "old", effect: "None" as const }] };
    expect(outcome(asking(testRequest("r")), [local([informed])])).toEqual(["r: a"]);
  });
});

describe("consumable capacity", () => {
  const requestPolicy = { default: "1Gi", validRange: { min: "1Gi", step: "2Gi" } };
  const nic = device(
    "a",
    {},
    { allowMultipleAllocations: true, capacity: { memory: { value: "10Gi", requestPolicy } } },
  );
  const wants = (memory: string) => testRequest("r", { capacity: { requests: { memory } } });
  const taken = (memory: string) => inUse("o", [{ device: "a", shareID: "s", consumedCapacity: { memory } }]);

  test("requests are rounded up to the requestPolicy step, until capacity is exhausted", () => {
    const { lister } = testDevices([local([nic])], classes, [taken("5Gi")]);
    const [found] = allocateDevices([testClaim("c", asking(wants("4Gi")))], node, lister);
    expect(found).toMatchObject({ devices: { results: [{ device: "a", consumedCapacity: { memory: "5Gi" } }] } });
    expect(outcome(asking(wants("4Gi")), [local([nic])], [taken("7Gi")])).toBe(nothing);
  });

  test("two requests of one claim share a device", () => {
    const requests = ["x", "y"].map((name) => ({ ...wants("5Gi"), name }));
    expect(outcome(asking(...requests), [local([nic])])).toEqual(["x: a", "y: a"]);
    expect(outcome(asking(...requests, { ...wants("1Gi"), name: "z" }), [local([nic])])).toBe(nothing);
  });

  test("an exclusive device must have the requested capacity", () => {
    const whole = (value: string) => device("a", {}, { capacity: { memory: { value } } });
    expect(outcome(asking(wants("4Gi")), [local([whole("2Gi")])])).toBe(nothing);
    expect(outcome(asking(wants("4Gi")), [local([whole("8Gi")])])).toEqual(["r: a"]);
    expect(outcome(asking(wants("4Gi")), [local(gpus("a"))])).toBe(nothing);
  });
});

describe("shared counters", () => {
  const part = (name: string, value: string) =>
    device(name, {}, { consumesCounters: [{ counterSet: "card", counters: { memory: { value } } }] });
  const counters = testSlice("counters", [], {
    nodeName: "n1",
    sharedCounters: [{ name: "card", counters: { memory: { value: "40Gi" } } }],
  });
  const pool = { name: "n1", generation: 1, resourceSliceCount: 2 };
  const card = [part("whole", "40Gi"), part("half-1", "20Gi"), part("half-2", "20Gi")];
  const slices = [local(card, { pool }), { ...counters, spec: { ...counters.spec, pool } }];

  test("allocations cannot exceed the shared counters", () => {
    expect(outcome(asking(testRequest("r")), slices)).toEqual(["r: whole"]);
    expect(outcome(asking(testRequest("r")), slices, [inUse("o", [{ device: "half-1" }])])).toEqual(["r: half-2"]);
    expect(outcome(asking(testRequest("r", { count: 2 })), slices)).toEqual(["r: half-1", "r: half-2"]);
    expect(outcome(asking(testRequest("r", { count: 3 })), slices)).toBe(nothing);
  });

  test("unknown counters make the pool invalid", () => {
    const wrong = [local(card)];
    expect(outcome(asking(testRequest("r")), wrong)).toBe("invalid resource pools were encountered");
  });
});

describe("device pools", () => {
  const ask = asking(testRequest("r"));
  const all = asking(testRequest("r", { allocationMode: "All", count: undefined }));
  const part = (name: string, devices: readonly Device[], generation: number, resourceSliceCount: number) => {
    const slice = local(devices, { pool: { name: "n1", generation, resourceSliceCount } });
    return { ...slice, metadata: liveMeta({ name }) };
  };

  test("an incomplete pool is not used", () => {
    expect(outcome(ask, [part("s1", gpus("a"), 1, 2)])).toBe(nothing);
    expect(outcome(all, [part("s1", gpus("a"), 1, 2)])).toBe(
      `claim default/c0, request r: asks for all devices, but resource pool ${testDriver}/n1 is currently being updated`,
    );
    expect(outcome(all, [part("s1", gpus("a"), 1, 2), part("s2", gpus("b"), 1, 2)])).toEqual(["r: a", "r: b"]);
  });

  test("only the newest pool generation is used", () => {
    expect(outcome(all, [part("s1", gpus("a"), 1, 1), part("s2", gpus("b"), 2, 1)])).toEqual(["r: b"]);
  });

  test("two devices with the same name make the pool invalid", () => {
    expect(outcome(ask, [local(gpus("a", "a"))])).toBe("invalid resource pools were encountered");
  });

  const inZone = (zone: string) => ({
    nodeSelectorTerms: [{ matchExpressions: [{ key: "zone", operator: "In" as const, values: [zone] }] }],
  });

  test("ResourceSlices support nodeName, nodeSelector and allNodes", () => {
    expect(outcome(ask, [testSlice("p", gpus("a"), { nodeName: "n2" })])).toBe(nothing);
    expect(outcome(ask, [testSlice("p", gpus("a"), { allNodes: true })])).toEqual(["r: a"]);
    expect(outcome(ask, [testSlice("p", gpus("a"), { nodeSelector: inZone("a") })])).toEqual(["r: a"]);
    expect(outcome(ask, [testSlice("p", gpus("a"), { nodeSelector: inZone("b") })])).toBe(nothing);
  });

  test("supports perDeviceNodeSelection", () => {
    const devices = [device("a", {}, { nodeName: "n2" }), device("b", {}, { nodeSelector: inZone("a") })];
    expect(outcome(ask, [testSlice("p", devices, { perDeviceNodeSelection: true })])).toEqual(["r: b"]);
  });

  test("pools with binding conditions are tried last", () => {
    const attached = testSlice("a", [device("far", {}, { bindingConditions: ["attached"] })], { allNodes: true });
    expect(outcome(ask, [attached, local(gpus("near"))])).toEqual(["r: near"]);
  });

  test("the allocation result's nodeSelector matches the nodes that can access the devices", () => {
    const selectorOf = (slices: readonly ResourceSlice[], count: number) => {
      const { lister } = testDevices(slices);
      const found = allocateDevices([testClaim("c", asking(testRequest("r", { count })))], node, lister);
      return typeof found === "string" ? found : found[0]!.nodeSelector;
    };
    const zone = testSlice("p", gpus("a"), { nodeSelector: inZone("a") });
    const isHere = { key: "metadata.name", operator: "In" as const, values: ["n1"] };
    expect(selectorOf([testSlice("p", gpus("a"), { allNodes: true })], 1)).toBeUndefined();
    expect(selectorOf([zone, testSlice("q", gpus("b"), { nodeSelector: inZone("a") })], 2)).toEqual(inZone("a"));
    expect(selectorOf([zone, local(gpus("b"))], 2)).toEqual({ nodeSelectorTerms: [{ matchFields: [isHere] }] });
  });
});

test("the allocation result lists DeviceClass configuration before claim configuration", () => {
  const opaque = (value: string) => ({ opaque: { driver: testDriver, parameters: { value } } });
  const devices = testDevices(
    [local(gpus("a", "b"))],
    [testClass("gpu", { config: [opaque("class")] }), testClass("other")],
  );
  const requests = [testRequest("x"), testRequest("y", { deviceClassName: "other" })];
  const config = [opaque("all"), { requests: ["y"], ...opaque("y") }, { requests: ["x", "y"], ...opaque("both") }];
  const found = allocateDevices([testClaim("c", { requests, config })], node, devices.lister);
  expect(typeof found === "string" ? found : found[0]!.devices!.config).toEqual([
    { source: "FromClass", requests: ["x"], ...opaque("class") },
    { source: "FromClaim", ...opaque("all") },
    { source: "FromClaim", requests: ["y"], ...opaque("y") },
    { source: "FromClaim", requests: ["x", "y"], ...opaque("both") },
  ]);
});
