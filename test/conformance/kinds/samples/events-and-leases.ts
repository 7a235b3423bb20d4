import { leases } from "#api/kinds/coordination/v1/lease.ts";
import { endpointSlices } from "#api/kinds/discovery/v1/endpointslice.ts";
import { newEvents } from "#api/kinds/events/v1/event.ts";
import type { KindSample } from "./sample.ts";

export const eventSamples: readonly KindSample[] = [
  {
    resource: leases,
    valid: { metadata: { name: "sample" }, spec: { holderIdentity: "me", leaseDurationSeconds: 15 } },
    // A leader that releases its lease.
    change: { spec: { holderIdentity: "" } },
    invalid: [
      [
        "a duration of 0",
        ({ spec }) => (spec.leaseDurationSeconds = 0),
        ["spec.leaseDurationSeconds: Invalid value: 0: must be greater than 0"],
      ],
    ],
    row: { Holder: "me" },
  },
  {
    resource: endpointSlices,
    valid: {
      metadata: { name: "sample" },
      addressType: "IPv4",
      endpoints: [{ addresses: ["10.1.2.3"] }],
      ports: [{ name: "http", port: 80 }],
    },
    change: { endpoints: [{ addresses: ["10.1.2.4"] }] },
    invalid: [["no type", (slice) => delete slice.addressType, ["addressType: Required value"]]],
    row: { AddressType: "IPv4", Ports: "80", Endpoints: "10.1.2.3" },
  },
  {
    resource: newEvents,
    valid: {
      metadata: { name: "sample" },
      eventTime: "2026-11-22T09:00:00.000000Z",
      regarding: { kind: "Pod", namespace: "default", name: "web" },
      reportingController: "example.com/controller",
      reportingInstance: "one",
      action: "Start",
      reason: "Started",
      type: "Normal",
      note: "it runs",
    },
    change: { series: { count: 2, lastObservedTime: "2026-11-22T09:01:00.000000Z" } },
    invalid: [["no reason", (event) => delete event.reason, ["reason: Required value"]]],
  },
];
