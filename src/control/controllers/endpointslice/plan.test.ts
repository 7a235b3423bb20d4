import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import type { Pod, Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { testPod, testService, type TestPodOptions } from "../shared/test-objects.ts";
import { planSlices } from "./plan.ts";
import { endpointsPerSliceMax } from "./slices.ts";

const nodeLabels = (name: string) => ({ "topology.kubernetes.io/zone": `zone-of-${name}` });

/** Simulates the API server: carries out a plan, and gives names to new slices. */
class Slices {
  items: EndpointSlice[] = [];
  writes = 0;
  #names = 0;

  apply(service: Service, pods: readonly Pod[]): void {
    const plan = planSlices({ service, pods, slices: this.items, nodeLabels });
    this.writes = plan.create.length + plan.update.length + plan.remove.length;
    const removed = new Set(plan.remove.map((each) => each.metadata.name));
    const updated = new Map(plan.update.map((each) => [each.metadata.name, each]));
    this.items = this.items
      .filter((each) => !removed.has(each.metadata.name))
      .map((each) => updated.get(each.metadata.name) ?? each)
      .concat(
        plan.create.map((each) => ({
          ...each,
          metadata: namespacedMeta({ ...each.metadata, name: `s${this.#names++}` }),
        })),
      );
  }

  get endpoints() {
    return this.items.flatMap((slice) => (slice.endpoints ?? []).map((each) => ({ ...each, ports: slice.ports })));
  }
}

const pods = (count: number, input: TestPodOptions = {}): Pod[] =>
  Array.from({ length: count }, (_, index) =>
    testPod(`p${String(index).padStart(4, "0")}`, { ready: true, ip: `10.0.${index >> 8}.${index & 255}`, ...input }),
  );

describe("planSlices", () => {
  test("each IP family has its own slices, which are deleted when the family is removed", () => {
    const slices = new Slices();
    const withFamilies = (...clusterIPs: string[]) => testService({ clusterIP: clusterIPs[0]!, clusterIPs });
    const contents = () =>
      slices.items.map(({ addressType, endpoints = [] }) => [
        addressType,
        ...endpoints.flatMap(({ addresses }) => addresses),
      ]);
    const [pod] = pods(1);
    const dual = { ...pod!, status: { ...pod!.status, podIPs: [{ ip: "10.0.0.1" }, { ip: "fd00::1" }] } };
    slices.apply(withFamilies("10.43.0.5", "fd00:43::5"), []);
    expect(contents()).toEqual([["IPv4"], ["IPv6"]]);
    slices.apply(withFamilies("10.43.0.5", "fd00:43::5"), [dual]);
    expect(contents()).toEqual([
      ["IPv4", "10.0.0.1"],
      ["IPv6", "fd00::1"],
    ]);
    slices.apply(withFamilies("10.43.0.5"), [dual]);
    expect(contents()).toEqual([["IPv4", "10.0.0.1"]]);
  });

  test("a pod becomes an endpoint with nodeName, zone and targetRef", () => {
    const slices = new Slices();
    slices.apply(testService(), [testPod("p", { ready: true, ip: "10.0.0.1" })]);
    const [slice] = slices.items;
    expect(slice).toMatchObject({
      addressType: "IPv4",
      metadata: {
        generateName: "svc-",
        namespace: "default",
        labels: {
          tier: "front",
          "kubernetes.io/service-name": "svc",
          "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io",
        },
        ownerReferences: [{ kind: "Service", name: "svc", uid: "uid-svc", controller: true, blockOwnerDeletion: true }],
      },
      ports: [{ name: "http", port: 8080, protocol: "TCP" }],
      endpoints: [
        {
          addresses: ["10.0.0.1"],
          conditions: { ready: true, serving: true, terminating: false },
          targetRef: { kind: "Pod", namespace: "default", name: "p", uid: "uid-p" },
          nodeName: "n1",
          zone: "zone-of-n1",
        },
      ],
    });
    expect("service.kubernetes.io/headless" in slice!.metadata.labels!).toBe(false);
  });

  const conditions: readonly (readonly [
    TestPodOptions,
    boolean,
    readonly [ready: boolean, serving: boolean, terminating: boolean],
  ])[] = [
    [{ ready: true }, false, [true, true, false]],
    [{ ready: false }, false, [false, false, false]],
    [{ ready: true, deleting: true }, false, [false, true, true]],
    [{ ready: false }, true, [true, false, false]],
    [{ ready: true, deleting: true }, true, [true, true, true]],
  ];
  for (const [input, publishNotReadyAddresses, [ready, serving, terminating]] of conditions) {
    test(`computes the endpoint conditions for ${JSON.stringify(input)} ${publishNotReadyAddresses ? "published unready" : ""}`, () => {
      const slices = new Slices();
      slices.apply(testService({ publishNotReadyAddresses }), [testPod("p", { ip: "10.0.0.1", ...input })]);
      expect(slices.endpoints[0]!.conditions).toEqual({ ready, serving, terminating });
    });
  }

  test("with trafficDistribution, ready endpoints have zone or node hints", () => {
    const hintsWith = (trafficDistribution: string | undefined) => {
      const slices = new Slices();
      const spec = trafficDistribution === undefined ? {} : { trafficDistribution };
      slices.apply(testService(spec), [
        testPod("a", { ready: true, ip: "10.0.0.1" }),
        testPod("b", { ready: false, ip: "10.0.0.2" }),
      ]);
      return slices.endpoints.map(({ hints }) => hints);
    };
    const forZones = [{ name: "zone-of-n1" }];
    expect(hintsWith(undefined)).toEqual([undefined, undefined]);
    expect(hintsWith("PreferClose")).toEqual([{ forZones }, undefined]);
    expect(hintsWith("PreferSameZone")).toEqual([{ forZones }, undefined]);
    expect(hintsWith("PreferSameNode")).toEqual([{ forZones, forNodes: [{ name: "n1" }] }, undefined]);
  });

  test("terminated pods and pods without an IP are excluded, leaving a placeholder slice", () => {
    const slices = new Slices();
    slices.apply(testService(), [testPod("done", { phase: "Succeeded", ip: "10.0.0.1" }), testPod("new")]);
    expect(slices.items.map((each) => [each.endpoints, each.ports])).toEqual([[[], []]]);
    slices.apply(testService(), []);
    expect(slices.writes).toBe(0);
  });

  test("the placeholder slice is reused for the first endpoint, so a reader never sees two slices", () => {
    const slices = new Slices();
    slices.apply(testService(), []);
    slices.apply(testService(), pods(1));
    expect([slices.writes, slices.items.map(({ metadata }) => metadata.name)]).toEqual([1, ["s0"]]);
    expect(slices.endpoints).toMatchObject([{ ports: [{ port: 8080 }] }]);
  });

  test("a named port is resolved per pod, and different port numbers use separate slices", () => {
    const service = testService({ ports: [{ name: "web", port: 80, targetPort: "http", protocol: "TCP" }] });
    const withPort = (name: string, port: number) =>
      testPod(name, {
        ready: true,
        ip: `10.0.0.${port & 255}`,
        spec: { containers: [{ name: "c", ports: [{ name: "http", containerPort: port }] }] },
      });
    const slices = new Slices();
    slices.apply(service, [
      withPort("a", 8080),
      withPort("b", 9090),
      withPort("c", 8080),
      testPod("none", { ip: "10.0.0.9" }),
    ]);
    expect(slices.items.map((each) => [each.ports?.[0]?.port, each.endpoints?.length]).sort()).toEqual([
      [undefined, 1],
      [8080, 2],
      [9090, 1],
    ]);
  });

  test("headless services are labelled, and may have no ports", () => {
    const slices = new Slices();
    slices.apply(testService({ clusterIP: "None", ports: [] }), pods(1));
    expect(slices.items[0]!.metadata.labels!["service.kubernetes.io/headless"]).toBe("");
    expect(slices.items[0]!.ports).toEqual([]);
    expect(slices.endpoints.length).toBe(1);
  });

  test("one pod change causes one write, and slices are filled before new ones are created", () => {
    const slices = new Slices();
    slices.apply(testService(), pods(250));
    expect(slices.items.map((each) => each.endpoints!.length)).toEqual([100, 100, 50]);
    slices.apply(testService(), [...pods(249), testPod("p0249", { ready: false, ip: "10.0.0.249" })]);
    expect(slices.writes).toBe(1);
    slices.apply(testService(), pods(260));
    expect(slices.writes).toBe(1);
    expect(slices.items.length).toBe(3);
    slices.apply(testService(), pods(260));
    expect(slices.writes).toBe(0);
  });

  test("replacing a pod within a full slice writes only that slice", () => {
    const slices = new Slices();
    slices.apply(testService(), pods(150));
    const replaced = [...pods(150).slice(1), testPod("z", { ready: true, ip: "10.9.9.9" })];
    slices.apply(testService(), replaced);
    expect(slices.writes).toBe(1);
  });

  test("after any sequence of changes, the slices hold exactly the model's endpoints, each once, and no slice is too large", async () => {
    const state = fc.array(
      fc.record({ id: fc.nat(300), ready: fc.boolean(), deleting: fc.boolean(), port: fc.constantFrom(8080, 9090) }),
      { maxLength: 320 },
    );
    const service = testService({ ports: [{ name: "web", port: 80, targetPort: "http", protocol: "TCP" }] });
    await fc.assert(
      fc.property(fc.array(state, { minLength: 1, maxLength: 5 }), (history) => {
        const slices = new Slices();
        for (const members of history) {
          const byId = new Map(members.map((each) => [each.id, each]));
          const present = [...byId.values()].map(({ id, ready, deleting, port }) =>
            testPod(`p${id}`, {
              ready,
              deleting,
              ip: `10.0.${id >> 8}.${id & 255}`,
              spec: { containers: [{ name: "c", ports: [{ name: "http", containerPort: port }] }] },
            }),
          );
          slices.apply(service, present);
          const model = [...byId.values()]
            .map(({ id, ready, deleting, port }) => `${id} ${ready && !deleting} ${port}`)
            .sort();
          const actual = slices.endpoints
            .map((each) => `${each.targetRef!.name!.slice(1)} ${each.conditions!.ready} ${each.ports![0]!.port}`)
            .sort();
          expect(actual).toEqual(model);
          expect(slices.items.length).toBeGreaterThan(0);
          expect(slices.items.every((each) => (each.endpoints?.length ?? 0) <= endpointsPerSliceMax)).toBe(true);
          slices.apply(service, present);
          expect(slices.writes).toBe(0);
        }
      }),
      { numRuns: 60 },
    );
  });
});
