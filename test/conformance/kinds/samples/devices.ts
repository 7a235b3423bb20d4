import { expect } from "bun:test";
import { deviceClasses } from "#api/kinds/resource/v1/deviceclass.ts";
import { deviceTaintRules } from "#api/kinds/resource/v1/devicetaintrule.ts";
import { resourceClaims } from "#api/kinds/resource/v1/resourceclaim.ts";
import { resourceClaimTemplates } from "#api/kinds/resource/v1/resourceclaimtemplate.ts";
import { resourceSlices } from "#api/kinds/resource/v1/resourceslice.ts";
import type { KindSample } from "./sample.ts";

const selectors = [{ cel: { expression: 'device.driver == "gpu.example.com"' } }];
const claimSpec = {
  devices: {
    requests: [
      { name: "gpu", exactly: { deviceClassName: "gpu", selectors } },
      {
        name: "nic",
        firstAvailable: [
          { name: "fast", deviceClassName: "nic-100g" },
          { name: "any", deviceClassName: "nic" },
        ],
      },
    ],
    constraints: [{ requests: ["gpu", "nic/fast"], matchAttribute: "example.com/numa" }],
    config: [{ requests: ["gpu"], opaque: { driver: "gpu.example.com", parameters: { mode: "shared" } } }],
  },
};
const allocation = {
  devices: { results: [{ request: "gpu", driver: "gpu.example.com", pool: "node-1", device: "gpu-0" }] },
};

export const deviceSamples: readonly KindSample[] = [
  {
    resource: deviceTaintRules,
    valid: {
      metadata: { name: "sample" },
      spec: { deviceSelector: { pool: "a" }, taint: { key: "broken", effect: "None" } },
    },
    change: { spec: { taint: { value: "fan" } } },
    status: {
      conditions: [
        { type: "Running", status: "True", reason: "Test", message: "", lastTransitionTime: "2026-01-01T00:00:00Z" },
      ],
    },
    invalid: [["no effect", ({ spec }) => delete spec.taint.effect, ["spec.taint.effect: Required value"]]],
  },
  {
    resource: deviceClasses,
    valid: { metadata: { name: "gpu" }, spec: { selectors, extendedResourceName: "example.com/gpu" } },
    change: { spec: { extendedResourceName: "example.com/gpus" } },
    invalid: [
      ["an empty selector", ({ spec }) => (spec.selectors = [{}]), ["spec.selectors[0].cel: Required value"]],
      [
        "a reserved extended resource name",
        ({ spec }) => (spec.extendedResourceName = "cpu"),
        ['spec.extendedResourceName: Invalid value: "cpu": must be a valid extended resource name'],
      ],
      [
        "invalid configuration without a driver",
        ({ spec }) => (spec.config = [{ opaque: { parameters: [1] } }]),
        [
          "spec.config[0].opaque.driver: Required value",
          'spec.config[0].opaque.parameters: Invalid value: "<value omitted>": must be a valid JSON object',
        ],
      ],
    ],
    row: {},
  },
  {
    resource: resourceClaims,
    valid: { metadata: { name: "claim" }, spec: claimSpec },
    invalid: [
      [
        "a request that is exact and has alternatives",
        ({ spec }) => (spec.devices.requests[0].firstAvailable = [{ name: "a", deviceClassName: "b" }]),
        [
          "spec.devices.requests[0]: Invalid value: null: exactly one of `exactly` or `firstAvailable` is required, but multiple fields are set",
        ],
      ],
      [
        "a constraint for an unknown request",
        ({ spec }) => (spec.devices.constraints[0].requests = ["nic/slow"]),
        [
          "spec.devices.constraints[0].requests[0]: Invalid value: \"nic/slow\": must be the name of a request in the claim or the name of a request and a subrequest separated by '/'",
        ],
      ],
      [
        "two requests with the same name",
        ({ spec }) => (spec.devices.requests[1].name = "gpu"),
        ['spec.devices.requests[1]: Duplicate value: "gpu"', expect.stringContaining("must be the name of a request")],
      ],
      [
        "a count with the allocation mode All",
        ({ spec }) => Object.assign(spec.devices.requests[0].exactly, { allocationMode: "All", count: 2 }),
        [
          "spec.devices.requests[0].exactly.count: Invalid value: 2: must not be specified when allocationMode is 'All'",
        ],
      ],
    ],
    frozen: [
      [
        "another request",
        ({ spec }) => (spec.devices.requests[0].name = "x"),
        [expect.stringContaining("spec: Invalid value")],
      ],
    ],
    status: { allocation, reservedFor: [{ resource: "pods", name: "web", uid: "1" }] },
    invalidStatus: [
      [
        "consumers without an allocation",
        (claim) => (claim.status = { reservedFor: [{ resource: "pods", name: "web", uid: "1" }] }),
        ["status.reservedFor: Forbidden: may not be specified when `allocated` is not set"],
      ],
      [
        "the status of a device that is not allocated",
        (claim) =>
          (claim.status = { allocation, devices: [{ driver: "gpu.example.com", pool: "node-1", device: "gpu-1" }] }),
        ['status.devices[0]: Invalid value: "gpu.example.com/node-1/gpu-1": must be an allocated device in the claim'],
      ],
    ],
    row: { State: "pending" },
  },
  {
    resource: resourceClaimTemplates,
    valid: { metadata: { name: "template" }, spec: { metadata: { labels: { a: "b" } }, spec: claimSpec } },
    invalid: [
      [
        "a request without a class",
        ({ spec }) => delete spec.spec.devices.requests[0].exactly.deviceClassName,
        ["spec.spec.devices.requests[0].exactly.deviceClassName: Required value"],
      ],
    ],
    frozen: [
      ["other labels", ({ spec }) => (spec.metadata.labels.a = "c"), [expect.stringContaining("spec: Invalid value")]],
    ],
    row: {},
  },
  {
    resource: resourceSlices,
    valid: {
      metadata: { name: "node-1-gpus" },
      spec: {
        driver: "gpu.example.com",
        nodeName: "node-1",
        pool: { name: "node-1", generation: 1, resourceSliceCount: 1 },
        devices: [
          {
            name: "gpu-0",
            attributes: { model: { string: "a100" }, "example.com/driver": { version: "1.2.3" } },
            capacity: { memory: { value: "40Gi" } },
          },
        ],
      },
    },
    change: { spec: { pool: { generation: 2 } } },
    invalid: [
      [
        "no node",
        ({ spec }) => delete spec.nodeName,
        [
          "spec: Required value: exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required",
        ],
      ],
      [
        "an attribute with two values",
        ({ spec }) => (spec.devices[0].attributes.model.int = 1),
        [expect.stringContaining("spec.devices[0].attributes[model]: Invalid value")],
      ],
      [
        "an invalid version, and an empty name",
        ({ spec }) => (spec.devices[0].attributes = { "example.com/": { version: "1" } }),
        [
          'spec.devices[0].attributes: Invalid value: "": the name must not be empty',
          'spec.devices[0].attributes[example.com/].version: Invalid value: "1": must be a string compatible with semver.org spec 2.0.0',
        ],
      ],
      [
        "a request policy for a device that is not shared",
        ({ spec }) => (spec.devices[0].capacity.memory.requestPolicy = { default: "1Gi" }),
        ["spec.devices[0].capacity[memory].requestPolicy: Forbidden: allowMultipleAllocations must be true"],
      ],
      [
        "a step that does not fit the range",
        ({ spec }) =>
          Object.assign(spec.devices[0], {
            allowMultipleAllocations: true,
            capacity: { memory: { value: "10", requestPolicy: { default: "5", validRange: { min: "2", step: "2" } } } },
          }),
        [
          'spec.devices[0].capacity[memory].requestPolicy.validRange.step: Invalid value: "5": value is not a multiple of a given step (2) from (2)',
        ],
      ],
    ],
    frozen: [
      [
        "another node",
        ({ spec }) => (spec.nodeName = "node-2"),
        [expect.stringContaining("spec.nodeName: Invalid value")],
      ],
    ],
    row: { Node: "node-1", Driver: "gpu.example.com", Pool: "node-1" },
  },
];
