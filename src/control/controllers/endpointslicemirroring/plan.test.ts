import { expect, test } from "bun:test";
import type { Endpoints } from "#api/types/core.v1.ts";
import { asCreated } from "#test/support/live-objects.ts";
import { testService } from "../shared/test-objects.ts";
import { isMirrored, planMirroredSlices } from "./plan.ts";

const endpoints: Endpoints = {
  metadata: { name: "svc", namespace: "default", uid: "uid-e", labels: { tier: "data" } },
  subsets: [
    {
      addresses: [{ ip: "192.0.2.1" }, { ip: "2001:db8::1" }],
      notReadyAddresses: [{ ip: "192.0.2.2" }],
      ports: [{ name: "db", port: 5432, protocol: "TCP" }],
    },
    { addresses: [{ ip: "192.0.2.1" }], ports: [{ name: "admin", port: 80, protocol: "TCP" }] },
  ],
};

test("mirrors one EndpointSlice per IP family and port set, and skips no-op updates", () => {
  const { create } = planMirroredSlices(endpoints, []);
  const summary = create.map(({ addressType, ports, endpoints: list }) => [
    addressType,
    ports?.[0]?.name,
    ...(list ?? []).map(({ addresses, conditions }) => `${addresses[0]} ${conditions?.ready}`),
  ]);
  expect(summary).toEqual([
    ["IPv4", "db", "192.0.2.1 true", "192.0.2.2 false"],
    ["IPv6", "db", "2001:db8::1 true"],
    ["IPv4", "admin", "192.0.2.1 true"],
  ]);
  expect(create[0]!.metadata.labels).toEqual({
    tier: "data",
    "kubernetes.io/service-name": "svc",
    "endpointslice.kubernetes.io/managed-by": "endpointslicemirroring-controller.k8s.io",
  });
  expect(planMirroredSlices(endpoints, create.map(asCreated))).toEqual({ create: [], update: [], remove: [] });
  const fewer = planMirroredSlices({ ...endpoints, subsets: endpoints.subsets!.slice(1) }, create.map(asCreated));
  expect([fewer.create.length, fewer.update.length, fewer.remove.length]).toEqual([0, 0, 2]);
});

test("pods that were selected before the Service lost its selector are not mirrored", () => {
  const labels = { "endpoints.kubernetes.io/managed-by": "endpoint-controller" };
  const subsets = [{ addresses: [{ ip: "10.42.0.5", targetRef: { kind: "Pod", name: "a" } }, { ip: "192.0.2.1" }] }];
  const addressesOf = (metadata: Endpoints["metadata"]) =>
    planMirroredSlices({ metadata, subsets }, []).create[0]!.endpoints!.flatMap(({ addresses }) => addresses);
  expect(addressesOf({ ...endpoints.metadata, labels })).toEqual(["192.0.2.1"]);
  expect(addressesOf(endpoints.metadata)).toEqual(["10.42.0.5", "192.0.2.1"]);
});

test("only Endpoints of Services without selector are mirrored", () => {
  const { selector: _, ...withoutSelector } = testService().spec;
  const service = { ...testService(), spec: withoutSelector };
  const withMetadata = (metadata: object) => ({ ...endpoints, metadata: { ...endpoints.metadata, ...metadata } });
  expect(isMirrored(endpoints, service)).toBe(true);
  expect(isMirrored(endpoints, testService())).toBe(false);
  expect(isMirrored(endpoints, undefined)).toBe(false);
  expect(isMirrored(withMetadata({ labels: { "endpointslice.kubernetes.io/skip-mirror": "true" } }), service)).toBe(
    false,
  );
  expect(isMirrored(withMetadata({ annotations: { "control-plane.alpha.kubernetes.io/leader": "" } }), service)).toBe(
    false,
  );
});
