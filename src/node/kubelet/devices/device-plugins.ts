/**
 * Tracks this node's device plugins, each of which advertises its devices as one extended resource.
 *
 * Every resource name ever advertised is persisted. Otherwise a restarted kubelet would leave a stale count in the
 * Node, and would start pods that request the resource without giving them a device.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/cm/devicemanager
 */
import { isExtendedResource } from "#api/index.ts";
import { type Cancel, equalJson, errorMessage, KeyedLock, sleep, type World } from "#lib/base/index.ts";
import { type MessageOf, type GrpcMethod, RpcError, unaryMethod } from "#lib/grpc/index.ts";
import type { KubeletEvents } from "../events.ts";
import type { KubeletHost } from "../host.ts";
import type { PluginCall, PluginWatch } from "../plugins/plugin-call.ts";
import type { PluginRegistry } from "../plugins/plugin-registry.ts";
import {
  devicePluginVersion,
  Empty,
  getDevicePluginOptions,
  listAndWatch,
  type PluginDevice,
  type PluginOptions,
  RegisterRequest,
  registerPath,
} from "./device-plugin-api.ts";

export interface DevicePlugin {
  /** Path of the plugin's socket. */
  readonly endpoint: string;
  readonly options: PluginOptions;
  /** The devices' health is `Unknown` after the plugin has disconnected. */
  readonly devices: readonly PluginDevice[];
}

export interface DevicePluginsOptions {
  readonly world: World;
  readonly host: KubeletHost;
  readonly events: KubeletEvents;
  readonly call: PluginCall;
  readonly watch: PluginWatch;
  /** Some plugins register through the plugin registry instead of calling the kubelet. */
  readonly registry: PluginRegistry;
  /** Directory of the plugin sockets. */
  readonly directory: string;
  /** File that persists the resource names. */
  readonly file: string;
  /** Called when devices are added or removed, or their health changes. */
  readonly onChange: () => void;
}

interface Connection extends DevicePlugin {
  devices: readonly PluginDevice[];
  readonly end: AbortController;
  hasListed?: true;
  cancelExpiry?: Cancel;
}

/** How long the devices of a disconnected plugin still count toward capacity, as upstream. */
const expiryMs = 5 * 60_000;

export const isHealthy = ({ health }: PluginDevice): boolean => health === "Healthy";

export class DevicePlugins {
  readonly #options: DevicePluginsOptions;
  /** Has a key for every known resource, even without a plugin. */
  readonly #plugins = new Map<string, Connection | undefined>();
  readonly #lock = new KeyedLock();
  readonly #loaded = Promise.withResolvers<void>();
  #isStopped = false;

  /** The gRPC methods that the kubelet serves on `kubelet.sock`. */
  readonly methods: ReadonlyMap<string, GrpcMethod> = new Map([
    [registerPath, unaryMethod(RegisterRequest, Empty, (request) => this.#register(request))],
  ]);

  constructor(options: DevicePluginsOptions) {
    this.#options = options;
    options.registry.handle({
      type: "DevicePlugin",
      accept: ({ name, endpoint, supportedVersions }) => this.#connect(name, endpoint, supportedVersions),
      // Removal is already detected when the plugin's stream ends.
      onRemoved: () => undefined,
    });
  }

  async load(): Promise<void> {
    const { host, file } = this.#options;
    const names = new TextDecoder().decode(await host.readFile(file)).split("\n");
    for (const name of names.filter(isExtendedResource)) this.#plugins.set(name, undefined);
    this.#loaded.resolve();
  }

  /** Returns whether a device plugin provides this resource, even if it is currently disconnected. */
  isKnown(resource: string): boolean {
    return this.#plugins.has(resource);
  }

  /**
   * Returns undefined if the plugin has not registered since the kubelet started, or has been disconnected for minutes.
   */
  get(resource: string): DevicePlugin | undefined {
    return this.#plugins.get(resource);
  }

  /** Returns whether the plugin is running and has listed its devices. */
  isConnected(resource: string): boolean {
    const plugin = this.#plugins.get(resource);
    return plugin?.hasListed === true && plugin.cancelExpiry === undefined;
  }

  /** Devices by resource name, for all known resources. */
  get devices(): ReadonlyMap<string, readonly PluginDevice[]> {
    return new Map(Array.from(this.#plugins, ([name, plugin]) => [name, plugin?.devices ?? []]));
  }

  /** Returns the counts for the Node status. Only healthy devices are allocatable. */
  resources(): Record<"capacity" | "allocatable", Record<string, string>> {
    const count = (isCounted: (device: PluginDevice) => boolean) =>
      Object.fromEntries(Array.from(this.devices, ([name, all]) => [name, String(all.filter(isCounted).length)]));
    return { capacity: count(() => true), allocatable: count(isHealthy) };
  }

  stop(): void {
    this.#isStopped = true;
    for (const plugin of this.#plugins.values()) disconnect(plugin);
  }

  /**
   * Returns without waiting for the connection, because some plugins only serve their socket after this call has
   * returned.
   */
  #register({ version, endpoint, resourceName }: MessageOf<typeof RegisterRequest>): object {
    const refusal = refusalOf(resourceName, [version]);
    if (refusal !== undefined) throw new RpcError("InvalidArgument", refusal);
    this.#connect(resourceName, `${this.#options.directory}/${endpoint}`, [version]).catch((error: unknown) => {
      const message = `the device plugin of ${resourceName} registered but does not answer: ${errorMessage(error)}`;
      if (!this.#isStopped) this.#options.events.node("Warning", "DevicePluginFailed", message);
    });
    return {};
  }

  /** A new plugin replaces the previous plugin for its resource. */
  async #connect(resource: string, endpoint: string, versions: readonly string[]): Promise<void> {
    const refusal = refusalOf(resource, versions);
    if (refusal !== undefined) throw new Error(refusal);
    await this.#loaded.promise;
    await this.#lock.run(resource, async () => {
      const options = await this.#askOptions(endpoint);
      if (!this.#plugins.has(resource)) await this.#remember(resource);
      if (this.#isStopped) return;
      const former = this.#plugins.get(resource);
      const formerEndpoint = this.isConnected(resource) ? former?.endpoint : undefined;
      disconnect(former);
      const plugin = { endpoint, options, devices: former?.devices ?? [], end: new AbortController() };
      this.#plugins.set(resource, plugin);
      void this.#follow(resource, plugin).then(() => this.#fallBack(resource, plugin, formerEndpoint));
    });
  }

  /** Returns to a plugin that has outlived its replacement, as in a canceled rollout. It will not register again. */
  async #fallBack(resource: string, ended: Connection, endpoint: string | undefined): Promise<void> {
    const { world, call } = this.#options;
    const { signal } = ended.end;
    if (endpoint === undefined || endpoint === ended.endpoint || signal.aborted) return;
    try {
      // Probe once first, because the retries in `#connect` would delay a restarted plugin.
      await call(endpoint, getDevicePluginOptions, {});
      if (!signal.aborted) await this.#connect(resource, endpoint, [devicePluginVersion]);
    } catch (error) {
      world.log.debug("the previous device plugin is gone too", { resource, error });
    }
  }

  async #askOptions(endpoint: string): Promise<PluginOptions> {
    const { world, call } = this.#options;
    for (let tries = 1; ; tries++) {
      try {
        return await call(endpoint, getDevicePluginOptions, {});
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
      () => "it closed its ListAndWatch stream",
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
