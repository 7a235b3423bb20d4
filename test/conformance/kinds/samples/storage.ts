import { expect } from "bun:test";
import { csiDrivers } from "#api/kinds/storage/v1/csidriver.ts";
import { csiNodes } from "#api/kinds/storage/v1/csinode.ts";
import { csiStorageCapacities } from "#api/kinds/storage/v1/csistoragecapacity.ts";
import { storageClasses } from "#api/kinds/storage/v1/storageclass.ts";
import { volumeAttachments } from "#api/kinds/storage/v1/volumeattachment.ts";
import { volumeAttributesClasses } from "#api/kinds/storage/v1/volumeattributesclass.ts";
import type { KindSample } from "./sample.ts";

const driver = "csi.example.com";

export const storageSamples: readonly KindSample[] = [
  {
    resource: csiDrivers,
    valid: { metadata: { name: driver }, spec: { tokenRequests: [{ audience: "vault", expirationSeconds: 600 }] } },
    change: { spec: { requiresRepublish: true } },
    invalid: [
      [
        "token requests with invalid durations and the same audience",
        ({ spec }) =>
          (spec.tokenRequests = [
            { audience: "a", expirationSeconds: 599 },
            { audience: "b", expirationSeconds: 2 ** 32 + 1 },
            { audience: "b" },
          ]),
        [
          "spec.tokenRequests[0].expirationSeconds: Invalid value: 599: may not specify a duration less than 10 minutes",
          "spec.tokenRequests[1].expirationSeconds: Invalid value: 4294967297: may not specify a duration larger than 2^32 seconds",
          'spec.tokenRequests[2].audience: Duplicate value: "b"',
        ],
      ],
      [
        "unknown values",
        ({ spec }) => Object.assign(spec, { fsGroupPolicy: "Some", volumeLifecycleModes: ["Forever"] }),
        [
          'spec.fsGroupPolicy: Unsupported value: "Some": supported values: "File", "None", "ReadWriteOnceWithFSType"',
          'spec.volumeLifecycleModes: Unsupported value: "Forever": supported values: "Persistent", "Ephemeral"',
        ],
      ],
      [
        "a republish period that is too short",
        ({ spec }) => (spec.nodeAllocatableUpdatePeriodSeconds = 9),
        ["spec.nodeAllocatableUpdatePeriodSeconds: Invalid value: 9: must be greater than or equal to 10 seconds"],
      ],
    ],
    frozen: [
      [
        "a change of attachRequired",
        ({ spec }) => (spec.attachRequired = false),
        ["spec.attachedRequired: Invalid value: false: field is immutable"],
      ],
    ],
    row: {
      AttachRequired: true,
      PodInfoOnMount: false,
      StorageCapacity: false,
      TokenRequests: "vault",
      RequiresRepublish: false,
      Modes: "Persistent",
    },
  },
  {
    resource: csiNodes,
    valid: {
      metadata: { name: "sample" },
      spec: {
        drivers: [{ name: driver, nodeID: "n1", topologyKeys: ["example.com/zone"], allocatable: { count: 5 } }],
      },
    },
    change: { spec: { drivers: [] } },
    invalid: [
      [
        "a driver without a name and node ID",
        ({ spec }) => (spec.drivers = [{}]),
        ["spec.drivers[0].name: Required value", "spec.drivers[0].nodeID: Required value"],
      ],
      [
        "a repeated driver",
        ({ spec }) => spec.drivers.push({ name: driver, nodeID: "n2" }),
        [`spec.drivers[1].name: Duplicate value: "${driver}"`],
      ],
      [
        "a repeated topology key, and a negative count",
        ({ spec }) => Object.assign(spec.drivers[0], { topologyKeys: ["a", "a"], allocatable: { count: -1 } }),
        [
          "spec.drivers[0].allocatable.count: Invalid value: -1: must be greater than or equal to 0",
          'spec.drivers[0]: Duplicate value: "a"',
        ],
      ],
    ],
    frozen: [
      [
        "another node ID",
        ({ spec }) => (spec.drivers[0].nodeID = "n2"),
        [expect.stringMatching(/^CSINodeDriver: Invalid value: .*: field is immutable$/)],
      ],
    ],
    row: { Drivers: 1 },
  },
  {
    resource: csiStorageCapacities,
    valid: {
      metadata: { name: "sample" },
      storageClassName: "fast",
      nodeTopology: { matchLabels: { zone: "a" } },
      capacity: "5Gi",
    },
    change: { capacity: "4Gi" },
    invalid: [
      [
        "no storage class, and a negative capacity",
        (object) => Object.assign(object, { storageClassName: "", capacity: "-1" }),
        [
          expect.stringMatching(/^storageClassName: Invalid value: "": a lowercase RFC 1123 subdomain/),
          'capacity: Invalid value: "-1": must be greater than or equal to 0',
        ],
      ],
    ],
    frozen: [
      [
        "another class",
        (object) => (object.storageClassName = "slow"),
        ['storageClassName: Invalid value: "slow": field is immutable'],
      ],
    ],
    row: { StorageClassName: "fast", Capacity: "5Gi" },
  },
  {
    resource: storageClasses,
    valid: {
      metadata: { name: "sample", annotations: { "storageclass.kubernetes.io/is-default-class": "false" } },
      provisioner: "example.com/disk",
      parameters: { type: "ssd" },
    },
    change: { allowVolumeExpansion: true },
    invalid: [
      ["no provisioner", (object) => delete object.provisioner, ["provisioner: Required value"]],
      [
        "unknown values",
        (object) => Object.assign(object, { reclaimPolicy: "Recycle", volumeBindingMode: "Later" }),
        [
          'reclaimPolicy: Unsupported value: "Recycle": supported values: "Delete", "Retain"',
          'volumeBindingMode: Unsupported value: "Later": supported values: "Immediate", "WaitForFirstConsumer"',
        ],
      ],
      [
        "empty and repeated topologies",
        (object) =>
          (object.allowedTopologies = [
            {},
            { matchLabelExpressions: [{ key: "zone", values: ["a", "a"] }, { key: "zone" }] },
          ]),
        [
          "allowedTopologies[0].matchLabelExpressions: Required value",
          'allowedTopologies[1].matchLabelExpressions[0].values[1]: Duplicate value: "a"',
          "allowedTopologies[1].matchLabelExpressions[1].values: Required value",
          'allowedTopologies[1].matchLabelExpressions[1].key: Duplicate value: "zone"',
        ],
      ],
    ],
    frozen: [
      [
        "other settings",
        (object) => Object.assign(object, { parameters: { type: "hdd" }, provisioner: "a", reclaimPolicy: "Retain" }),
        [
          "parameters: Forbidden: updates to parameters are forbidden.",
          "provisioner: Forbidden: updates to provisioner are forbidden.",
          "reclaimPolicy: Forbidden: updates to reclaimPolicy are forbidden.",
        ],
      ],
    ],
    row: {
      Provisioner: "example.com/disk",
      ReclaimPolicy: "Delete",
      VolumeBindingMode: "Immediate",
      AllowVolumeExpansion: false,
    },
  },
  {
    resource: volumeAttachments,
    valid: {
      metadata: { name: "sample" },
      spec: { attacher: driver, nodeName: "n1", source: { persistentVolumeName: "pv-1" } },
    },
    status: { attached: true },
    invalid: [
      [
        "an empty spec",
        (object) => (object.spec = {}),
        [
          "spec.attacher: Required value",
          "spec.source: Required value: must specify exactly one of inlineVolumeSpec and persistentVolumeName",
          expect.stringMatching(/^spec.nodeName: Invalid value: "": a lowercase RFC 1123 subdomain/),
        ],
      ],
      [
        "an inline volume without CSI",
        ({ spec }) =>
          (spec.source = {
            inlineVolumeSpec: {
              capacity: { storage: "1Gi" },
              accessModes: ["ReadWriteOnce"],
              hostPath: { path: "/a" },
            },
          }),
        [
          "spec.source.inlineVolumeSpec.capacity: Forbidden: may not be specified in the context of inline volumes",
          "spec.source.inlineVolumeSpec.csi: Required value: has to be specified in the context of inline volumes",
        ],
      ],
    ],
    frozen: [
      [
        "another node",
        ({ spec }) => (spec.nodeName = "n2"),
        [expect.stringMatching(/^spec: Invalid value: .*: field is immutable$/)],
      ],
    ],
    invalidStatus: [
      [
        "a message that is too long",
        (object) => (object.status.attachError = { message: "x".repeat(1025) }),
        ["status.attachError.message: Too long: may not be more than 262144 bytes"],
      ],
    ],
    row: { Attacher: driver, PV: "pv-1", Node: "n1", Attached: false },
  },
  {
    resource: volumeAttributesClasses,
    valid: { metadata: { name: "sample" }, driverName: driver, parameters: { iops: "100" } },
    invalid: [
      [
        "an empty spec",
        (object) => {
          delete object.driverName;
          delete object.parameters;
        },
        ["driverName: Required value", "parameters: Required value: must contain at least one key/value pair"],
      ],
    ],
    frozen: [
      [
        "other settings",
        (object) => (object.parameters.iops = "200"),
        ["parameters: Forbidden: updates to parameters are forbidden."],
      ],
    ],
    row: { DriverName: driver },
  },
];
