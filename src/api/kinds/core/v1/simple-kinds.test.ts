/** Tests for the simple kinds of core/v1, and for Lease. */
import { describe, expect, test } from "bun:test";
import { KindTester, ago, hour, nowMs } from "#test/conformance/kinds/harness.ts";
import type { UntypedJson } from "#test/conformance/kinds/harness.ts";
import { leases } from "../../coordination/v1/lease.ts";
import { configMaps } from "./configmap.ts";
import { endpoints } from "./endpoints.ts";
import { namespaces } from "./namespace.ts";
import { nodes } from "./node.ts";
import { secrets } from "./secret.ts";
import { serviceAccounts } from "./serviceaccount.ts";

type Case = readonly [string, (object: UntypedJson) => void, readonly string[]];
const meta = { name: "x", namespace: "default", creationTimestamp: ago(3 * hour) };

describe("Namespace", () => {
  const check = new KindTester(namespaces, { metadata: { name: "team" } });

  test("gets a phase, a label with its name, and the finalizer", () => {
    expect(check.created()).toMatchObject({
      metadata: { labels: { "kubernetes.io/metadata.name": "team" } },
      spec: { finalizers: ["kubernetes"] },
      status: { phase: "Active" },
    });
  });

  test("updates cannot change finalizers and status; /finalize only changes finalizers", () => {
    const next = check.updated((object) => {
      object.spec.finalizers = [];
      object.status.phase = "Gone";
      object.metadata.labels = { a: "b" };
    });
    expect(next).toMatchObject({
      metadata: { labels: { a: "b", "kubernetes.io/metadata.name": "team" } },
      spec: { finalizers: ["kubernetes"] },
      status: { phase: "Active" },
    });
    const finalize = namespaces.subresources.find((each) => each.name === "finalize");
    const old = check.created();
    const finalized = { ...structuredClone(old), spec: { finalizers: [] }, status: { phase: "Gone" } };
    finalize?.prepareForUpdate?.(finalized, old, { nowMs, username: "tester", groups: [] });
    expect(finalized).toMatchObject({ spec: { finalizers: [] }, status: { phase: "Active" } });
  });

  test.each<Case>([
    [
      "an invalid name",
      (object) => (object.metadata.name = "a.b"),
      ['metadata.name: Invalid value: "a.b": must not contain dots'],
    ],
    [
      "invalid finalizers",
      (object) => (object.spec = { finalizers: ["mine"] }),
      ['spec.finalizers: Invalid value: "mine": name is neither a standard finalizer name nor is it fully qualified'],
    ],
  ])("is rejected with %s", (_, change, expected) => {
    expect(check.create(change)).toEqual([...expected]);
  });

  test("the phase becomes Terminating at deletion", () => {
    expect(check.statusUpdate((object) => (object.status.phase = "Terminating"))).toEqual([
      "status.Phase: Invalid value: \"Terminating\": may only be 'Active' if `deletionTimestamp` is empty",
    ]);
    const dying = check.created((object) => (object.metadata.deletionTimestamp = ago(0)));
    expect(check.statusUpdate((object) => (object.status.phase = "Terminating"), dying)).toEqual([]);
    expect(check.statusUpdate(() => {}, dying)).toEqual([
      "status.Phase: Invalid value: \"Active\": may only be 'Terminating' if `deletionTimestamp` is not empty",
    ]);
  });
});

describe("ConfigMap", () => {
  const check = new KindTester(configMaps, { metadata: meta, data: { "a.conf": "x" }, binaryData: { b: "AAE=" } });

  test("is valid and shows the number of entries", () => {
    expect(check.create()).toEqual([]);
    expect(check.row(check.created())).toEqual({ Name: "x", Data: 2, Age: "3h" });
  });

  test.each<Case>([
    ["a bad key", (object) => (object.data = { "..": "x" }), ["data[..]: Invalid value: \"..\": must not be '..'"]],
    [
      "a key in data and binaryData",
      (object) => (object.binaryData = { "a.conf": "" }),
      ['data[a.conf]: Invalid value: "a.conf": duplicate of key present in binaryData'],
    ],
    [
      "too much data",
      (object) => (object.data.a = "ü".repeat(600 * 1024)),
      ["[]: Too long: may not be more than 1048576 bytes"],
    ],
    [
      "invalid base64",
      (object) => (object.binaryData.b = "%"),
      ['binaryData[b]: Invalid value: "b": illegal base64 data'],
    ],
  ])("is rejected with %s", (_, change, expected) => {
    expect(check.create(change)).toEqual([...expected]);
  });

  test("may be exactly 1 MiB", () => {
    const fill = (object: UntypedJson): void => {
      object.binaryData = {};
      object.data = { a: "x".repeat(1024 * 1024) };
    };
    expect(check.create(fill)).toEqual([]);
  });

  test("an immutable ConfigMap allows label changes but not data changes", () => {
    const frozen = check.created((object) => (object.immutable = true));
    const detail = "Forbidden: field is immutable when `immutable` is set";
    expect(check.update((object) => (object.metadata.labels = { a: "b" }), frozen)).toEqual([]);
    expect(check.update((object) => (object.data.more = "y"), frozen)).toEqual([`data: ${detail}`]);
    expect(check.update((object) => delete object.binaryData, frozen)).toEqual([`binaryData: ${detail}`]);
    expect(check.update((object) => (object.immutable = false), frozen)).toEqual([`immutable: ${detail}`]);
    expect(check.update((object) => (object.data.more = "y"))).toEqual([]);
  });
});

describe("Secret", () => {
  const check = new KindTester(secrets, { metadata: meta, data: { token: "czNjcjN0" } });

  test("stringData overwrites data", () => {
    const secret = check.created((object) => (object.stringData = { token: "naïve", more: "" }));
    expect(secret).toMatchObject({ type: "Opaque", data: { token: "bmHDr3Zl", more: "" } });
    expect(secret.stringData).toBeUndefined();
    expect(check.row(secret)).toEqual({ Name: "x", Type: "Opaque", Data: 2, Age: "3h" });
  });

  test.each<Case>([
    [
      "bad base64",
      (object) => (object.data.token = "s3cr3t"),
      ['data[token]: Invalid value: "token": illegal base64 data'],
    ],
    [
      "tls without key",
      (object) => (object.type = "kubernetes.io/tls"),
      ["data[tls.crt]: Required value", "data[tls.key]: Required value"],
    ],
    [
      "basic auth without a username or password",
      (object) => (object.type = "kubernetes.io/basic-auth"),
      ["data[username]: Required value", "data[password]: Required value"],
    ],
    ["ssh without key", (object) => (object.type = "kubernetes.io/ssh-auth"), ["data[ssh-privatekey]: Required value"]],
    [
      "a token without a service account",
      (object) => (object.type = "kubernetes.io/service-account-token"),
      ["metadata.annotations[kubernetes.io/service-account.name]: Required value"],
    ],
    [
      "an invalid docker config",
      (object) =>
        Object.assign(object, { type: "kubernetes.io/dockerconfigjson", data: { ".dockerconfigjson": "aGVsbG8=" } }),
      ['data[.dockerconfigjson]: Invalid value: "<secret contents redacted>": invalid JSON'],
    ],
    [
      "too much data",
      (object) => (object.data.token = "AAAA".repeat(350 * 1024)),
      ["data: Too long: may not be more than 1048576 bytes"],
    ],
  ])("is rejected with %s", (_, change, expected) => {
    expect(check.create(change)).toEqual([...expected]);
  });

  test("error messages never contain values", () => {
    const text = check.create((object) => {
      object.type = "kubernetes.io/dockercfg";
      object.data = { ".dockercfg": btoa("hunter2"), "a/b": "hunter2" };
    });
    expect(text.join()).not.toContain("hunter2");
  });

  test("the type field is immutable", () => {
    expect(check.update((object) => (object.type = "other"))).toEqual([
      'type: Invalid value: "other": field is immutable',
    ]);
  });
});

test("the ServiceAccount table has no SECRETS column, matching upstream", () => {
  const check = new KindTester(serviceAccounts, { metadata: meta, secrets: [{ name: "a" }] });
  expect(check.create()).toEqual([]);
  expect(check.row(check.created())).toEqual({ Name: "x", Age: "3h" });
});

describe("Lease", () => {
  const check = new KindTester(leases, { metadata: meta, spec: { holderIdentity: "me", leaseDurationSeconds: 40 } });

  test.each<Case>([
    ["nothing", () => {}, []],
    ["an empty holder", (object) => (object.spec.holderIdentity = ""), []],
    [
      "a duration of 0",
      (object) => (object.spec.leaseDurationSeconds = 0),
      ["spec.leaseDurationSeconds: Invalid value: 0: must be greater than 0"],
    ],
    [
      "negative transitions",
      (object) => (object.spec.leaseTransitions = -1),
      ["spec.leaseTransitions: Invalid value: -1: must be greater than or equal to 0"],
    ],
  ])("is rejected with %s", (_, change, expected) => {
    expect(check.create(change)).toEqual([...expected]);
  });
});

describe("Node", () => {
  const valid = {
    metadata: { name: "n1", creationTimestamp: ago(hour), labels: { "node-role.kubernetes.io/control-plane": "" } },
    spec: { podCIDR: "10.42.0.0/24" },
    status: {
      capacity: { cpu: "2", memory: "8388608Ki", pods: "110" },
      conditions: [{ type: "Ready", status: "True" }],
      addresses: [{ type: "InternalIP", address: "192.168.0.5" }],
      nodeInfo: {
        kubeletVersion: "v1.36.0",
        osImage: "Debian",
        kernelVersion: "6.1",
        containerRuntimeVersion: "kubun://1",
      },
    },
  };
  const check = new KindTester(nodes, valid);

  test("allocatable defaults to capacity", () => {
    expect(check.created().status.allocatable).toEqual({ cpu: "2", memory: "8Gi", pods: "110" });
  });

  test("podCIDR is the first of podCIDRs", () => {
    const spec = { podCIDR: "10.42.0.0/24", podCIDRs: ["10.42.0.0/24"] };
    expect(check.created().spec).toEqual(spec);
    expect(check.created((object) => (object.spec = { podCIDRs: spec.podCIDRs })).spec).toEqual(spec);
  });

  test("prints its table row", () => {
    expect(check.row(check.created())).toEqual({
      Name: "n1",
      Status: "Ready",
      Roles: "control-plane",
      Age: "60m",
      Version: "v1.36.0",
      "Internal-IP": "192.168.0.5",
      "External-IP": "<none>",
      "OS-Image": "Debian",
      "Kernel-Version": "6.1",
      "Container-Runtime": "kubun://1",
    });
    const status = (change: (object: UntypedJson) => void): unknown => check.row(check.created(change))["Status"];
    expect(status((object) => (object.spec.unschedulable = true))).toBe("Ready,SchedulingDisabled");
    expect(status((object) => (object.status.conditions[0].status = "Unknown"))).toBe("NotReady");
    expect(status((object) => (object.status.conditions = []))).toBe("Unknown");
  });

  test.each<Case>([
    [
      "a repeated taint",
      (object) =>
        (object.spec.taints = [
          { key: "a", effect: "NoSchedule" },
          { key: "a", effect: "NoSchedule", value: "b" },
        ]),
      [
        'metadata.taints[1]: Duplicate value: {"key":"a","effect":"NoSchedule","value":"b"}: taints must be unique by key and effect pair',
      ],
    ],
    [
      "a taint without an effect",
      (object) => (object.spec.taints = [{ key: "a", effect: "Never" }]),
      [
        'metadata.taints[0].effect: Unsupported value: "Never": supported values: "NoSchedule", "PreferNoSchedule", "NoExecute"',
      ],
    ],
    [
      "a fraction of a pod",
      (object) => (object.status.capacity.pods = "500m"),
      [
        'status.capacity.pods: Invalid value: "500m": must be an integer',
        'status.allocatable.pods: Invalid value: "500m": must be an integer',
      ],
    ],
    [
      "two CIDRs of one family",
      (object) => (object.spec = { podCIDRs: ["10.0.0.0/24", "10.0.1.0/24"] }),
      [
        'spec.podCIDRs: Invalid value: ["10.0.0.0/24","10.0.1.0/24"]: may specify no more than one CIDR for each IP family',
      ],
    ],
  ])("is rejected with %s", (_, change, expected) => {
    expect(check.create(change)).toEqual([...expected]);
  });

  test("podCIDR can be set but not changed", () => {
    expect(check.update((object) => (object.spec = { podCIDRs: ["10.42.1.0/24"] }))).toEqual([
      'spec.podCIDRs: Forbidden: node updates may not change podCIDR except from "" to valid',
    ]);
    expect(check.update((object) => (object.spec.unschedulable = true))).toEqual([]);
    expect(check.updated((object) => (object.status = {})).status.capacity).toEqual({
      cpu: "2",
      memory: "8Gi",
      pods: "110",
    });
    expect(check.statusUpdated((object) => (object.spec.unschedulable = true)).spec.unschedulable).toBeUndefined();
  });
});

describe("Endpoints", () => {
  const valid = {
    metadata: meta,
    subsets: [
      {
        addresses: [{ ip: "10.42.0.5" }, { ip: "10.42.0.6" }],
        ports: [
          { port: 80, name: "a" },
          { port: 81, name: "b" },
        ],
      },
    ],
  };
  const check = new KindTester(endpoints, valid);

  test("the table row shows three addresses and a count of the rest", () => {
    expect(check.create()).toEqual([]);
    expect(check.row(check.created())["Endpoints"]).toBe("10.42.0.5:80,10.42.0.6:80,10.42.0.5:81 + 1 more...");
    expect(check.row({ metadata: {} })["Endpoints"]).toBe("<none>");
    expect(check.created().subsets[0].ports[0].protocol).toBe("TCP");
  });

  test.each<Case>([
    [
      "nobody",
      (object) => (object.subsets = [{}]),
      ["subsets[0]: Required value: must specify `addresses` or `notReadyAddresses`"],
    ],
    [
      "itself",
      (object) => (object.subsets[0].addresses = [{ ip: "127.0.0.1" }]),
      [
        'subsets[0].addresses[0].ip: Invalid value: "127.0.0.1": may not be in the loopback range (127.0.0.0/8, ::1/128)',
      ],
    ],
    [
      "no address",
      (object) => (object.subsets[0].addresses = [{ ip: "x" }]),
      ['subsets[0].addresses[0].ip: Invalid value: "x": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)'],
    ],
    [
      "ports without names",
      (object) => delete object.subsets[0].ports[1].name,
      ["subsets[0].ports[1].name: Required value"],
    ],
  ])("is rejected with %s", (_, change, expected) => {
    expect(check.create(change)).toEqual([...expected]);
  });

  test("has a deprecation warning", () => {
    expect(endpoints.warnings?.({ metadata: {} }, undefined).map(String)).toHaveLength(1);
  });
});
