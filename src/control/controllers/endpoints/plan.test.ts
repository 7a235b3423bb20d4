import { describe, expect, test } from "bun:test";
import type { Draft } from "#api/index.ts";
import type { Endpoints } from "#api/types/core.v1.ts";
import { testPod, testService } from "../shared/test-objects.ts";
import { endpointAddressesMax, planEndpoints } from "./plan.ts";

function endpointsOf(
  ...[service, pods, present]: [
    Parameters<typeof planEndpoints>[0]["service"],
    Parameters<typeof planEndpoints>[0]["pods"],
    Draft<Endpoints>?,
  ]
) {
  const plan = planEndpoints({ service, pods, present });
  if (plan.type === "none") throw new Error("nothing planned");
  return plan.endpoints;
}

describe("planEndpoints", () => {
  test("ready and not-ready addresses are separated and sorted, excluding terminating pods", () => {
    const pods = [
      testPod("c", { ready: true, ip: "10.0.0.3" }),
      testPod("a", { ready: true, ip: "10.0.0.1" }),
      testPod("b", { ready: false, ip: "10.0.0.2" }),
      testPod("d", { ready: true, ip: "10.0.0.4", deleting: true }),
    ];
    const { subsets, metadata } = endpointsOf(testService(), pods);
    expect(
      subsets?.map((each) => [
        each.addresses?.map((one) => one.ip),
        each.notReadyAddresses?.map((one) => one.ip),
        each.ports,
      ]),
    ).toEqual([[["10.0.0.1", "10.0.0.3"], ["10.0.0.2"], [{ name: "http", port: 8080, protocol: "TCP" }]]]);
    expect(metadata).toMatchObject({
      name: "svc",
      labels: { tier: "front", "endpoints.kubernetes.io/managed-by": "endpoint-controller" },
    });
  });

  test("the order of the pods does not matter, and an up-to-date object is not written", () => {
    const pods = [testPod("a", { ready: true, ip: "10.0.0.1" }), testPod("b", { ready: true, ip: "10.0.0.2" })];
    const present = endpointsOf(testService(), pods);
    expect(planEndpoints({ service: testService(), pods: [...pods].reverse(), present }).type).toBe("none");
    expect(planEndpoints({ service: testService(), pods: pods.slice(1), present }).type).toBe("update");
  });

  test("with publishNotReadyAddresses all addresses are ready, also of terminating pods", () => {
    const pods = [testPod("a", { ip: "10.0.0.1" }), testPod("b", { ip: "10.0.0.2", deleting: true })];
    const { subsets } = endpointsOf(testService({ publishNotReadyAddresses: true }), pods);
    expect(subsets?.[0]?.addresses?.length).toBe(2);
  });

  test("addresses beyond the limit are dropped, unready ones first, and an annotation reports it", () => {
    const pods = Array.from({ length: endpointAddressesMax + 1 }, (_, index) =>
      testPod(`p${index}`, { ready: index !== 0, ip: `10.0.${index >> 8}.${index & 255}` }),
    );
    const truncated = endpointsOf(testService(), pods);
    expect(truncated.metadata.annotations).toEqual({ "endpoints.kubernetes.io/over-capacity": "truncated" });
    expect(truncated.subsets?.[0]?.addresses?.length).toBe(endpointAddressesMax);
    expect(truncated.subsets?.[0]?.notReadyAddresses).toBeUndefined();
    expect(endpointsOf(testService(), pods.slice(1, 5), truncated).metadata.annotations).toEqual({});
  });

  test("a Service without pods has no subsets", () => {
    expect(endpointsOf(testService(), []).subsets).toEqual([]);
  });
});
