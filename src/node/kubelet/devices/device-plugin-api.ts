/** The gRPC interface of device plugins (KEP-3573; k8s.io/kubelet: deviceplugin/v1beta1). */
import {
  bool,
  int,
  list,
  message,
  type MessageOf,
  type MessageType,
  nested,
  string,
  strings,
} from "#lib/grpc/index.ts";
import type { PluginMethod } from "../plugins/plugin-call.ts";

export const devicePluginVersion = "v1beta1";

export const Empty = message({});

/**
 * The kubelet method that plugins call to register. `endpoint` is the name of the plugin's socket, in the kubelet
 * socket's directory.
 */
export const registerPath = "/v1beta1.Registration/Register";
export const RegisterRequest = message({ version: string(1), endpoint: string(2), resourceName: string(3) });

const Options = message({ needsPreStart: bool(1), hasPreferences: bool(2) });
export type PluginOptions = MessageOf<typeof Options>;

/** A device's NUMA nodes. The pod resources API uses the same message. */
export const Topology = message({ nodes: list(1, () => message({ id: int(1) })) });

/** `health` is `Healthy` or `Unhealthy`. */
const Device = message({ id: string(1), health: string(2), topology: nested(3, () => Topology) });
export type PluginDevice = MessageOf<typeof Device>;

/** Protobuf encodes maps as lists of entries. */
const Entry = message({ name: string(1), value: string(2) });
const ContainerEdits = message({
  env: list(1, () => Entry),
  mounts: list(2, () => message({ containerPath: string(1), hostPath: string(2), readOnly: bool(3) })),
  devices: list(3, () => message({ containerPath: string(1), hostPath: string(2), permissions: string(3) })),
  annotations: list(4, () => Entry),
  cdiDevices: list(5, () => message({ name: string(1) })),
});
/** What a container needs in order to use its devices, as returned by the plugin. */
export type ContainerEdits = MessageOf<typeof ContainerEdits>;

const Ids = message({ ids: strings(1) });
const Choice = message({ available: strings(1), required: strings(2), count: int(3) });
const forContainers = <T>(type: MessageType<T>) => message({ containers: list(1, () => type) });

/** Generous, because a plugin may have to reset a device first. */
const timeoutMs = 30_000;

function method<Request, Response>(
  name: string,
  request: MessageType<Request>,
  response: MessageType<Response>,
): PluginMethod<Request, Response> {
  return { path: `/v1beta1.DevicePlugin/${name}`, request, response, timeoutMs };
}

export const getDevicePluginOptions = method("GetDevicePluginOptions", Empty, Options);
export const listAndWatch = method("ListAndWatch", Empty, message({ devices: list(1, () => Device) }));
export const getPreferredAllocation = method("GetPreferredAllocation", forContainers(Choice), forContainers(Ids));
export const allocate = method("Allocate", forContainers(Ids), forContainers(ContainerEdits));
export const preStartContainer = method("PreStartContainer", Ids, Empty);
