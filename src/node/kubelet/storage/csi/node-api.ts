/**
 * The Node service of the Container Storage Interface, version 1 (csi.proto). Protobuf encodes maps as lists of
 * entries.
 */
import {
  bool,
  type MessageInit,
  int,
  list,
  message,
  type MessageOf,
  type MessageType,
  nested,
  string,
  strings,
} from "#lib/grpc/index.ts";
import type { PluginMethod } from "../../plugins/plugin-call.ts";

const Empty = message({});
const Entry = message({ key: string(1), value: string(2) });
const map = (number: number) => list(number, () => Entry);

export const toCsiMapEntries = (
  record: Readonly<Record<string, string>> | undefined,
): readonly MessageOf<typeof Entry>[] => Object.entries(record ?? {}).map(([key, value]) => ({ key, value }));

export const accessModes = {
  singleNodeWriter: 1,
  multiNodeReaderOnly: 3,
  multiNodeMultiWriter: 5,
  singleNodeSingleWriter: 6,
  singleNodeMultiWriter: 7,
} as const;

export const nodeCapabilities = { stage: 1, stats: 2, expand: 3, singleNodeMultiWriter: 5, mountGroup: 6 } as const;

export const usageUnits = { bytes: 1, inodes: 2 } as const;

const MountVolume = message({ fsType: string(1), mountFlags: strings(2), volumeMountGroup: string(3) });
const AccessMode = message({ mode: int(1) });
const VolumeCapability = message({
  block: nested(1, () => Empty),
  mount: nested(2, () => MountVolume),
  accessMode: nested(3, () => AccessMode),
});
export type VolumeCapability = MessageInit<MessageOf<typeof VolumeCapability>>;
const capability = (number: number) => nested(number, () => VolumeCapability);

/** Same as upstream. Formatting or checking a large disk is slow. */
const volumeTimeoutMs = 120_000;
const infoTimeoutMs = 30_000;

const method = <Request, Response>(
  name: string,
  request: MessageType<Request>,
  response: MessageType<Response>,
  timeoutMs = volumeTimeoutMs,
): PluginMethod<Request, Response> => ({ path: `/csi.v1.Node/${name}`, request, response, timeoutMs });

const Topology = message({ segments: map(1) });
const NodeInfo = message({ nodeId: string(1), maxVolumesPerNode: int(2), topology: nested(3, () => Topology) });
export type NodeInfo = MessageOf<typeof NodeInfo>;
const Rpc = message({ type: int(1) });
const Capability = message({ rpc: nested(1, () => Rpc) });
const Usage = message({ available: int(1), total: int(2), used: int(3), unit: int(4) });
const CapacityRange = message({ requiredBytes: int(1) });

export const nodeService = {
  getInfo: method("NodeGetInfo", Empty, NodeInfo, infoTimeoutMs),
  getCapabilities: method(
    "NodeGetCapabilities",
    Empty,
    message({ capabilities: list(1, () => Capability) }),
    infoTimeoutMs,
  ),
  stage: method(
    "NodeStageVolume",
    message({
      volumeId: string(1),
      publishContext: map(2),
      stagingPath: string(3),
      capability: capability(4),
      secrets: map(5),
      volumeContext: map(6),
    }),
    Empty,
  ),
  unstage: method("NodeUnstageVolume", message({ volumeId: string(1), stagingPath: string(2) }), Empty),
  publish: method(
    "NodePublishVolume",
    message({
      volumeId: string(1),
      publishContext: map(2),
      stagingPath: string(3),
      targetPath: string(4),
      capability: capability(5),
      readOnly: bool(6),
      secrets: map(7),
      volumeContext: map(8),
    }),
    Empty,
  ),
  unpublish: method("NodeUnpublishVolume", message({ volumeId: string(1), targetPath: string(2) }), Empty),
  getVolumeStats: method(
    "NodeGetVolumeStats",
    message({ volumeId: string(1), volumePath: string(2), stagingPath: string(3) }),
    message({ usage: list(1, () => Usage) }),
  ),
  expand: method(
    "NodeExpandVolume",
    message({
      volumeId: string(1),
      volumePath: string(2),
      capacityRange: nested(3, () => CapacityRange),
      stagingPath: string(4),
      capability: capability(5),
      secrets: map(6),
    }),
    message({ capacityBytes: int(1) }),
  ),
} as const;
