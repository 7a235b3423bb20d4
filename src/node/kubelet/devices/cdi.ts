/**
 * Container Device Interface (CDI). Drivers write spec files that describe what a container needs to use a device:
 * device nodes, mounts and environment variables. Devices are named `vendor.com/class=name`.
 */
import { parseYamlDocuments } from "#api/index.ts";
import type { ContainerHook, DeviceMapping, Mount } from "#node/runtime/index.ts";
import type { KubeletHost } from "../host.ts";

/** A spec in a later directory overrides one for the same device in an earlier directory. */
const directories = ["/etc/cdi", "/var/run/cdi"] as const;

export interface CdiSpec {
  readonly kind?: string;
  readonly devices?: readonly { readonly name?: string; readonly containerEdits?: ContainerEdits }[];
  /** These edits apply to each container that gets any of the devices. */
  readonly containerEdits?: ContainerEdits;
}

interface ContainerEdits {
  readonly env?: readonly string[];
  readonly deviceNodes?: readonly {
    readonly path: string;
    readonly hostPath?: string;
    readonly fileMode?: number;
    readonly uid?: number;
    readonly gid?: number;
  }[];
  readonly mounts?: readonly {
    readonly hostPath: string;
    readonly containerPath: string;
    readonly options?: readonly string[];
  }[];
  readonly additionalGids?: readonly number[];
  readonly hooks?: readonly {
    readonly hookName: string;
    readonly path: string;
    readonly args?: readonly string[];
    readonly env?: readonly string[];
    /** In seconds. */
    readonly timeout?: number;
  }[];
}

export async function readCdiSpecs(host: KubeletHost): Promise<readonly CdiSpec[]> {
  const specs: CdiSpec[] = [];
  for (const directory of directories) {
    for (const file of [...(await host.list(directory))].sort()) {
      if (!/\.(json|yaml)$/.test(file)) continue;
      const content = await host.readFile(`${directory}/${file}`);
      if (content) specs.push(...(parseYamlDocuments(new TextDecoder().decode(content)) as readonly CdiSpec[]));
    }
  }
  return specs;
}

/** Everything that is added to a container for its devices. */
export interface DeviceInjection {
  readonly env: readonly { readonly name: string; readonly value: string }[];
  readonly mounts: readonly Mount[];
  readonly devices: readonly DeviceMapping[];
  readonly groups: readonly number[];
  readonly hooks: readonly ContainerHook[];
}

export const emptyDeviceInjection: DeviceInjection = { env: [], mounts: [], devices: [], groups: [], hooks: [] };

/** Supported edits. A device that needs others, such as network devices, cannot be used. */
const understood: ReadonlySet<string> = new Set(["env", "deviceNodes", "mounts", "additionalGids", "hooks"]);
/** Supported hooks. They run on the host before the container's process starts. */
const hookNames: ReadonlySet<string> = new Set(["prestart", "createRuntime", "createContainer"]);

/** Throws if a device has no CDI spec, or has a spec that this node does not support. */
export function injectDevices(specs: readonly CdiSpec[], names: readonly string[]): DeviceInjection {
  const edits = new Set<ContainerEdits>();
  const unknown: string[] = [];
  for (const name of new Set(names)) {
    const separator = name.indexOf("=");
    const kind = name.slice(0, separator);
    const own = name.slice(separator + 1);
    const spec = specs.findLast((each) => each.kind === kind && each.devices?.some((device) => device.name === own));
    if (!spec) {
      unknown.push(name);
      continue;
    }
    const device = spec.devices!.find((each) => each.name === own)!;
    for (const each of [spec.containerEdits, device.containerEdits]) if (each) edits.add(each);
  }
  if (unknown.length > 0)
    throw new Error(`failed to inject CDI devices: unresolvable CDI devices ${unknown.join(", ")}`);
  const later = [...edits].flatMap(({ hooks = [] }) => hooks).find(({ hookName }) => !hookNames.has(hookName));
  const foreign =
    [...edits].flatMap((each) => Object.keys(each)).find((key) => !understood.has(key)) ?? later?.hookName;
  if (foreign) throw new Error(`failed to inject CDI devices: this node does not support ${foreign}`);
  return combine([...edits]);
}

function combine(edits: readonly ContainerEdits[]): DeviceInjection {
  return {
    env: edits.flatMap(({ env = [] }) => env.map(variable)),
    mounts: edits.flatMap(({ mounts = [] }) =>
      mounts.map(({ hostPath, containerPath, options = [] }) => {
        return { hostPath, containerPath, readOnly: options.includes("ro"), propagation: "private" as const };
      }),
    ),
    devices: edits.flatMap(({ deviceNodes = [] }) =>
      deviceNodes.map(({ path, hostPath = path, fileMode, uid, gid }) => ({
        hostPath,
        containerPath: path,
        ...(fileMode === undefined ? {} : { mode: fileMode }),
        ...(uid === undefined ? {} : { uid }),
        ...(gid === undefined ? {} : { gid }),
      })),
    ),
    groups: edits.flatMap(({ additionalGids = [] }) => additionalGids),
    hooks: edits.flatMap(({ hooks = [] }) =>
      hooks.map(({ path, args = [path], env = [], timeout }) => {
        return { path, args, env, ...(timeout ? { timeoutMs: timeout * 1000 } : {}) };
      }),
    ),
  };
}

function variable(text: string) {
  const separator = text.indexOf("=");
  return { name: text.slice(0, separator), value: text.slice(separator + 1) };
}
