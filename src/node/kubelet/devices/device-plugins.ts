/**
 * The device plugins of this node, and the devices that each offers as one extended resource.
 *
 * A resource that a plugin has ever offered is remembered on the disk. Otherwise a kubelet that starts again would leave its old
 * number in the Node, and would start pods that ask for it without a device.
 */
import { isExtendedResource } from "#api/index.ts";
import { type Cancel, equalJson, errorMessage, KeyedLock, sleep, type World } from "#lib/base/index.ts";
import { type MessageOf, type Method, RpcError, unary } from "#lib/grpc/index.ts";
import type { KubeletEvents } from "../events.ts";
import type { KubeletHost } from "../host.ts";
import type { PluginCall, PluginWatch } from "../plugins/plugin-call.ts";
import type { PluginRegistry } from "../plugins/plugin-registry.ts";
import {
  devicePluginVersion,
  Empty,
  getOptions,
  listAndWatch,
  type PluginDevice,
  type PluginOptions,
  RegisterRequest,
  registerPath,
} from "./device-plugin-api.ts";

export interface DevicePlugin {
  /** `endpoint` is the path of its socket. */
  readonly endpoint: string;
  readonly options: PluginOptions;
  /** The health of each is `Unknown` after the plugin has gone. */
  readonly devices: readonly PluginDevice[];
}

export interface DevicePluginsOptions {
  readonly world: World;
  readonly host: KubeletHost;
  readonly events: KubeletEvents;
  readonly call: PluginCall;
  readonly watch: PluginWatch;
  /** A few plugins register there instead of calling the kubelet. */
  readonly registry: PluginRegistry;
  /** The sockets of the plugins are in `folder`. */
  readonly folder: string;
  /** `file` has the names of the resources. */
  readonly file: string;
  /** Devices have come or gone, or their health has changed. */
  readonly onChange: () => void;
}

interface Connection extends DevicePlugin {
  devices: readonly PluginDevice[];
  readonly end: AbortController;
  hasListed?: true;
  cancelExpiry?: Cancel;
}

/** The devices of a plugin that has gone count for the capacity this long, as upstream. */
const expiryMs = 5 * 60_000;

export const isHealthy = ({ health }: PluginDevice): boolean => health === "Healthy";

export class DevicePlugins {
  readonly #options: DevicePluginsOptions;
  /** The keys are the names of all known resources. */
  readonly #plugins = new Map<string, Connection | undefined>();
  readonly #lock = new KeyedLock();
  readonly #loaded = Promise.withResolvers<void>();
  #isStopped = false;

  /** The kubelet serves these at `kubelet.sock` in the folder. */
  readonly methods: ReadonlyMap<string, Method> = new Map([
    [registerPath, unary(RegisterRequest, Empty, (request) => this.#register(request))],
  ]);

  constructor(options: DevicePluginsOptions) {
    this.#options = options;
    options.registry.handle({
      type: "DevicePlugin",
      accept: ({ name, endpoint, supportedVersions }) => this.#connect(name, endpoint, supportedVersions),
      // The end of its stream says so, too.
      onRemoved: () => undefined,
    });
  }

  async load(): Promise<void> {
    const { host, file } = this.#options;
    const names = new TextDecoder().decode(await host.readFile(file)).split("\n");
    for (const name of names.filter(isExtendedResource)) this.#plugins.set(name, undefined);
    this.#loaded.resolve();
  }

  /** Says whether pods get this resource from a device plugin, also if that is away. */
  isKnown(resource: string): boolean {
    return this.#plugins.has(resource);
  }

  /** Returns undefined for a plugin that has not registered since the start of the kubelet, or has been away for minutes. */
  get(resource: string): DevicePlugin | undefined {
    return this.#plugins.get(resource);
  }

  /** Says whether the plugin runs, and has listed its devices. */
  isConnected(resource: string): boolean {
    const plugin = this.#plugins.get(resource);
    return plugin?.hasListed === true && plugin.cancelExpiry === undefined;
  }

  /** The keys are the names of all known resources. */
  get devices(): ReadonlyMap<string, readonly PluginDevice[]> {
    return new Map(Array.from(this.#plugins, ([name, plugin]) => [name, plugin?.devices ?? []]));
  }

  /** Returns the numbers for the status of the Node. Only healthy devices are allocatable. */
  resources(): Record<"capacity" | "allocatable", Record<string, string>> {
    const count = (isCounted: (device: PluginDevice) => boolean) =>
      Object.fromEntries(Array.from(this.devices, ([name, all]) => [name, String(all.filter(isCounted).length)]));
    return { capacity: count(() => true), allocatable: count(isHealthy) };
  }

  stop(): void {
    this.#isStopped = true;
    for (const plugin of this.#plugins.values()) disconnect(plugin);
  }

  /** Some plugins serve their socket only after this call has returned, so the answer does not wait for the connection. */
  #register({ version, endpoint, resourceName }: MessageOf<typeof RegisterRequest>): object {
    const refusal = refusalOf(resourceName, [version]);
    if (refusal !== undefined) throw new RpcError("InvalidArgument", refusal);
    this.#connect(resourceName, `${this.#options.folder}/${endpoint}`, [version]).catch((error: unknown) => {
      const message = `the device plugin of ${resourceName} has registered, and does not answer: ${errorMessage(error)}`;
      if (!this.#isStopped) this.#options.events.node("Warning", "DevicePluginFailed", message);
    });
    return {};
  }

  /** A new plugin replaces the former one of its resource. */
  async #connect(resource: string, endpoint: string, versions: readonly string[]): Promise<void> {
    const refusal = refusalOf(resource, versions);
    if (refusal !== undefined) throw new Error(refusal);
    await this.#loaded.promise;
    await this.#lock.run(resource, async () => {
      const options = await this.#askOptions(endpoint);
      if (!this.#plugins.has(resource)) await this.#remember(resource);
      if (this.#isStopped) return;
      const former = this.#plugins.get(resource);
      disconnect(former);
      const plugin = { endpoint, options, devices: former?.devices ?? [], end: new AbortController() };
      this.#plugins.set(resource, plugin);
      void this.#follow(resource, plugin);
    });
  }

  async #askOptions(endpoint: string): Promise<PluginOptions> {
    const { world, call } = this.#options;
    for (let tries = 1; ; tries++) {
      try {
        return await call(endpoint, getOptions, {});
      } catch (error) {
        if (tries === 10 || error instanceof RpcError || this.#isStopped) throw error;
        await sleep(world.clock, 1000);
      }
    }
  }

  #remember(resource: string): Promise<void> {
    const { host, file } = this.#options;
    return this.#lock.run(file, async () => {
      await host.writeFile(file, [...this.#plugins.keys(), resource].join("\n"), 0o600);
      this.#plugins.set(resource, undefined);
    });
  }

  async #follow(resource: string, plugin: Connection): Promise<void> {
    const { world, events, watch, onChange } = this.#options;
    const { signal } = plugin.end;
    const onMessage = ({ devices }: { readonly devices: readonly PluginDevice[] }) => {
      const wereHealthy = new Set(plugin.devices.filter(isHealthy).map(({ id }) => id));
      const failed = devices.filter((each) => !isHealthy(each) && wereHealthy.has(each.id)).map(({ id }) => id);
      if (failed.length > 0)
        events.node(
          "Warning",
          "DeviceUnhealthy",
          `${resource} has unhealthy devices: ${failed.slice(0, 10).join(", ")}`,
        );
      const distinct = [...new Map(devices.map((each) => [each.id, each])).values()];
      // Some plugins repeat their list every few seconds.
      if (plugin.hasListed && equalJson(distinct, plugin.devices)) return;
      plugin.hasListed = true;
      plugin.devices = distinct;
      onChange();
    };
    const why = await watch({ path: plugin.endpoint, onMessage, signal }, listAndWatch, {}).then(
      () => "it has ended its list",
      errorMessage,
    );
    if (signal.aborted) return;
    events.node(
      "Warning",
      "DevicePluginGone",
      `the device plugin of ${resource} is gone, so no new pod gets its devices: ${why}`,
    );
    plugin.devices = plugin.devices.map((each) => ({ ...each, health: "Unknown" }));
    onChange();
    plugin.cancelExpiry = world.clock.after(expiryMs, () => {
      this.#plugins.set(resource, undefined);
      onChange();
    });
  }
}

function disconnect(plugin: Connection | undefined): void {
  plugin?.end.abort();
  plugin?.cancelExpiry?.();
}

function refusalOf(resource: string, versions: readonly string[]): string | undefined {
  if (!versions.includes(devicePluginVersion))
    return `the kubelet supports only the version ${devicePluginVersion}, not ${versions.join(", ")}`;
  return isExtendedResource(resource) ? undefined : `the ResourceName "${resource}" is invalid`;
}
