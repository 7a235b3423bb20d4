import { persistentVolumeClaims } from "#api/kinds/core/v1/persistentvolumeclaim.ts";
import { persistentVolumes } from "#api/kinds/core/v1/persistentvolume.ts";
import type { KindSample } from "./sample.ts";

const modes = '"ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod"';

const claim = {
  metadata: { name: "sample" },
  spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } }, storageClassName: "fast" },
};

export const volumeSamples: readonly KindSample[] = [
  {
    resource: persistentVolumeClaims,
    valid: claim,
    change: { spec: { volumeName: "pv-1" } },
    status: { phase: "Bound", accessModes: ["ReadWriteOnce"], capacity: { storage: "1Gi" } },
    invalid: [
      [
        "an empty spec",
        (object) => (object.spec = {}),
        [
          "spec.accessModes: Required value: at least 1 access mode is required",
          "spec.resources[storage]: Required value",
        ],
      ],
      [
        "ReadWriteOncePod together with another access mode",
        ({ spec }) => (spec.accessModes = ["ReadWriteOncePod", "ReadWriteOnce", "Sometimes"]),
        [
          `spec.accessModes: Unsupported value: "Sometimes": supported values: ${modes}`,
          "spec.accessModes: Forbidden: may not use ReadWriteOncePod with other access modes",
        ],
      ],
      [
        "no storage request",
        ({ spec }) => (spec.resources.requests.storage = "0"),
        ['spec.resources[storage]: Invalid value: "0": must be greater than zero'],
      ],
      [
        "an unknown volume mode",
        ({ spec }) => (spec.volumeMode = "Tape"),
        ['spec.volumeMode: Unsupported value: "Tape": supported values: "Block", "Filesystem"'],
      ],
      [
        "an invalid data source",
        ({ spec }) => (spec.dataSourceRef = { kind: "Pod" }),
        [
          "spec.dataSource.name: Required value",
          `spec.dataSource: Invalid value: "Pod": must be 'PersistentVolumeClaim' when referencing the default apiGroup`,
          "spec.dataSourceRef.name: Required value",
          `spec.dataSourceRef: Invalid value: "Pod": must be 'PersistentVolumeClaim' when referencing the default apiGroup`,
        ],
      ],
      [
        "two sources",
        ({ spec }) => {
          spec.dataSource = { kind: "PersistentVolumeClaim", name: "a" };
          spec.dataSourceRef = { kind: "PersistentVolumeClaim", name: "b" };
        },
        ['spec: Invalid value: "spec.dataSource": must match dataSourceRef'],
      ],
    ],
    frozen: [
      [
        "another class",
        ({ spec }) => (spec.storageClassName = "slow"),
        [
          'spec: Forbidden: spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims\nspec.storageClassName: "fast" → "slow"',
        ],
      ],
      [
        "a smaller request of an unbound claim",
        ({ spec }) => (spec.resources.requests.storage = "1Mi"),
        [
          'spec: Forbidden: spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims\nspec.resources.requests.storage: "1Gi" → "1Mi"',
        ],
      ],
      [
        "a block device",
        ({ spec }) => (spec.volumeMode = "Block"),
        [
          'spec: Forbidden: spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims\nspec.volumeMode: "Filesystem" → "Block"',
          'volumeMode: Invalid value: "Block": field is immutable',
        ],
      ],
    ],
    invalidStatus: [
      [
        "a negative capacity",
        (object) => (object.status.capacity = { storage: "-1" }),
        ['status.capacity[storage]: Invalid value: "-1": must be greater than or equal to 0'],
      ],
    ],
    row: {
      Status: "Pending",
      Volume: "",
      Capacity: "",
      "Access Modes": "",
      StorageClass: "fast",
      VolumeAttributesClass: "<unset>",
      VolumeMode: "Filesystem",
    },
  },
  {
    resource: persistentVolumes,
    valid: {
      metadata: { name: "sample" },
      spec: {
        capacity: { storage: "5Gi" },
        accessModes: ["ReadWriteOnce", "ReadOnlyMany"],
        hostPath: { path: "/data" },
        storageClassName: "fast",
        claimRef: { namespace: "default", name: "data" },
      },
    },
    change: { spec: { persistentVolumeReclaimPolicy: "Delete" } },
    status: { phase: "Released", message: "left behind" },
    invalid: [
      [
        "an empty spec",
        (object) => (object.spec = {}),
        [
          "spec.accessModes: Required value",
          "spec.capacity: Required value",
          'spec.capacity: Unsupported value: {}: supported values: "storage"',
          "spec: Required value: must specify a volume type",
        ],
      ],
      [
        "two sources",
        ({ spec }) => (spec.nfs = { server: "a", path: "/b" }),
        ["spec.nfs: Forbidden: may not specify more than 1 volume type"],
      ],
      [
        "a local volume without node affinity",
        ({ spec }) => {
          delete spec.hostPath;
          spec.local = { path: "/a/../b" };
        },
        [
          "spec.local.path: Invalid value: \"/a/../b\": must not contain '..'",
          "spec.nodeAffinity: Required value: Local volume requires node affinity",
        ],
      ],
      [
        "an empty CSI source",
        ({ spec }) => {
          delete spec.hostPath;
          spec.csi = { nodePublishSecretRef: {} };
        },
        [
          "spec.csi.driver: Required value",
          "spec.csi.volumeHandle: Required value",
          "spec.csi.nodePublishSecretRef.name: Required value",
          "spec.csi.nodePublishSecretRef.namespace: Required value",
        ],
      ],
      [
        "the path / with the policy Recycle",
        ({ spec }) => {
          spec.hostPath.path = "/";
          spec.persistentVolumeReclaimPolicy = "Recycle";
        },
        ["spec.persistentVolumeReclaimPolicy: Forbidden: may not be 'recycle' for a hostPath mount of '/'"],
      ],
      [
        "an unknown policy",
        ({ spec }) => (spec.persistentVolumeReclaimPolicy = "Burn"),
        [
          'spec.persistentVolumeReclaimPolicy: Unsupported value: "Burn": supported values: "Delete", "Recycle", "Retain"',
        ],
      ],
      [
        "an attributes class without a CSI driver",
        ({ spec }) => (spec.volumeAttributesClassName = "gold"),
        ["spec.csi: Required value: has to be specified when using volumeAttributesClassName"],
      ],
      [
        "an empty node affinity",
        ({ spec }) => (spec.nodeAffinity = {}),
        ["spec.nodeAffinity.required: Required value: must specify required node constraints"],
      ],
    ],
    frozen: [
      [
        "another source",
        ({ spec }) => (spec.hostPath.path = "/other"),
        [
          'spec.persistentvolumesource: Forbidden: spec.persistentvolumesource is immutable after creation\nspec.hostPath.path: "/data" → "/other"',
        ],
      ],
      [
        "a block device",
        ({ spec }) => (spec.volumeMode = "Block"),
        ['volumeMode: Invalid value: "Block": field is immutable'],
      ],
    ],
    row: {
      Capacity: "5Gi",
      "Access Modes": "RWO,ROX",
      "Reclaim Policy": "Retain",
      Status: "Pending",
      Claim: "default/data",
      StorageClass: "fast",
      VolumeAttributesClass: "<unset>",
      Reason: "",
      VolumeMode: "Filesystem",
    },
  },
];
