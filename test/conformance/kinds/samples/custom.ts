/** A sample of a custom resource. */
import type { Draft } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { crdResourcesOf } from "#api/crd/index.ts";
import { storageVersionMigrations } from "#api/kinds/storagemigration/v1/storageversionmigration.ts";
import type { KindSample } from "./sample.ts";

const condition = { lastTransitionTime: "2026-11-22T10:00:00Z", message: "", reason: "Test", status: "True" };

/** The definition after its names were accepted. */
const definition: Draft<CustomResourceDefinition> = {
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: "crontabs.stable.example.com" },
  spec: {
    group: "stable.example.com",
    scope: "Namespaced",
    names: { plural: "crontabs", singular: "crontab", kind: "CronTab", listKind: "CronTabList", shortNames: ["ct"] },
    versions: [
      {
        name: "v1",
        served: true,
        storage: true,
        subresources: { status: {} },
        additionalPrinterColumns: [
          { name: "Spec", type: "string", jsonPath: ".spec.cronSpec" },
          { name: "Replicas", type: "integer", jsonPath: ".spec.replicas", priority: 1 },
        ],
        selectableFields: [{ jsonPath: ".spec.cronSpec" }],
        schema: {
          openAPIV3Schema: {
            type: "object",
            required: ["spec"],
            properties: {
              spec: {
                type: "object",
                required: ["cronSpec"],
                properties: {
                  cronSpec: { type: "string", pattern: String.raw`^(\S+ ){4}\S+$` },
                  replicas: { type: "integer", minimum: 0, default: 1 },
                },
                "x-kubernetes-validations": [
                  { rule: "self.replicas < 5 || self.cronSpec != '* * * * *'", message: "too much" },
                ],
              },
              status: { type: "object", properties: { replicas: { type: "integer" } } },
            },
          },
        },
      },
    ],
  },
  status: {
    acceptedNames: {
      plural: "crontabs",
      singular: "crontab",
      kind: "CronTab",
      listKind: "CronTabList",
      shortNames: ["ct"],
    },
    conditions: [
      { ...condition, type: "NamesAccepted" },
      { ...condition, type: "Established" },
    ],
    storedVersions: ["v1"],
  },
};

const [resource] = crdResourcesOf(definition);

export const customSamples: readonly KindSample[] = [
  {
    resource: storageVersionMigrations,
    valid: { metadata: { name: "sample" }, spec: { resource: { group: "example.com", resource: "things" } } },
    status: {
      conditions: [
        { type: "Running", status: "True", reason: "Test", message: "", lastTransitionTime: "2026-01-01T00:00:00Z" },
      ],
    },
    invalid: [
      [
        "no resource",
        ({ spec }) => delete spec.resource.resource,
        ["spec.resource.resource: Required value: resource is required to be set"],
      ],
    ],
    row: { Resource: "things.example.com", Status: "Unknown" },
  },
  {
    resource: resource!,
    definition,
    valid: { metadata: { name: "backup" }, spec: { cronSpec: "0 3 * * *" } },
    change: { spec: { replicas: 2 } },
    status: { replicas: 1 },
    row: { Spec: "0 3 * * *", Replicas: 1 },
    invalid: [
      [
        "a value that does not match the pattern",
        ({ spec }) => {
          spec.cronSpec = "daily";
        },
        [String.raw`spec.cronSpec: Invalid value: "daily": spec.cronSpec in body should match '^(\S+ ){4}\S+$'`],
      ],
      [
        "a value that violates a rule",
        (object) => {
          object.spec = { cronSpec: "* * * * *", replicas: 5 };
        },
        ["spec: Invalid value: too much"],
      ],
    ],
    invalidStatus: [
      [
        "another type",
        (object) => {
          object.status = { replicas: "1" };
        },
        [
          'status.replicas: Invalid value: "string": replicas in body must be of type integer: "string"',
          '<nil>: Invalid value: "null": some validation rules were not checked because the object was invalid; correct the existing errors to complete validation',
        ],
      ],
    ],
  },
];
