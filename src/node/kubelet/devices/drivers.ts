/**
 * Tracks this node's DRA drivers. If a driver stays unregistered, its ResourceSlices are deleted, so that no pods are
 * scheduled here that cannot start.
 */
import { type Client, isOffline, resourceReferences } from "#api/client/index.ts";
import type { Cancel, World } from "#lib/base/index.ts";
import { missingPluginGraceMs, type PluginRegistry, type Plugins } from "../plugins/plugin-registry.ts";
import type { PluginInfo } from "../plugins/registration-api.ts";
import { type DriverMethods, driverVersions } from "./driver-api.ts";

export interface DraDriver {
  readonly name: string;
  /** Path of the driver's socket. */
  readonly endpoint: string;
  readonly methods: DriverMethods;
}

export interface DraDriversOptions {
  readonly world: World;
  readonly client: Client;
  readonly nodeName: string;
  readonly plugins: PluginRegistry;
}

export class DraDrivers {
  readonly #options: DraDriversOptions;
  readonly #registered: Plugins<DraDriver>;
  readonly #timers = new Set<Cancel>();
  #isStopped = false;

  constructor(options: DraDriversOptions) {
    this.#options = options;
    this.#registered = options.plugins.handle({
      type: "DRAPlugin",
      accept: async (plugin) => driverOf(plugin),
      onRemoved: (name) => this.#deleteSlicesLater(name),
    });
  }

  find(name: string): Promise<DraDriver | undefined> {
    return this.#registered.find(name);
  }

  start(): void {
    // Drivers may have been removed while the kubelet was down.
    this.#deleteSlicesLater();
  }

  stop(): void {
    this.#isStopped = true;
    for (const cancel of this.#timers) cancel();
  }

  #deleteSlicesLater(driver?: string): void {
    const { world, client } = this.#options;
    if (this.#isStopped) return;
    const cancel = world.clock.after(missingPluginGraceMs, () => {
      this.#timers.delete(cancel);
      this.#deleteSlices(driver).catch((error: unknown) => {
        world.log[isOffline(client) ? "debug" : "warn"]("failed to delete ResourceSlices, will retry", { error });
        this.#deleteSlicesLater(driver);
      });
    });
    this.#timers.add(cancel);
  }

  /** Deletes the ResourceSlices of unregistered drivers, or only those of `driver` if it is given. */
  async #deleteSlices(driver?: string): Promise<void> {
    const { world, client, nodeName } = this.#options;
    const fieldSelector = `spec.nodeName=${nodeName}`;
    const { items } = await client.list(resourceReferences.resourceSlices, { fieldSelector });
    for (const { metadata, spec } of items) {
      if (driver !== undefined && spec.driver !== driver) continue;
      if ((await this.find(spec.driver)) || this.#isStopped) continue;
      world.log.info("deleting the ResourceSlice of an unregistered driver", {
        driver: spec.driver,
        slice: metadata.name,
      });
      const preconditions = { uid: metadata.uid };
      await client.delete(resourceReferences.resourceSlices, { name: metadata.name }, { preconditions });
    }
  }
}

function driverOf({ name, endpoint, supportedVersions }: PluginInfo): DraDriver {
  const [, methods] = [...driverVersions].find(([version]) => supportedVersions.includes(version)) ?? [];
  if (methods) return { name, endpoint, methods };
  const ours = [...driverVersions.keys()].join(", ");
  throw new Error(`none of the versions ${supportedVersions.join(", ")} is supported; supported versions: ${ours}`);
}
