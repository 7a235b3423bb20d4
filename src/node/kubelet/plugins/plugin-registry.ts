/**
 * Plugin registration. A plugin creates a socket in the registry directory. The kubelet queries that socket for the
 * plugin's type and versions, passes them to the handler for that type, and tells the plugin whether the registration
 * was accepted.
 */
import { backoffMs, type Cancel, errorMessage, type World } from "#lib/base/index.ts";
import type { KubeletHost } from "../host.ts";
import type { PluginCall } from "./plugin-call.ts";
import { getInfo, notifyRegistrationStatus, type PluginInfo } from "./registration-api.ts";

/** `T` is what the kubelet needs to use a plugin of this type. */
export interface PluginHandler<T> {
  /** The plugin type, such as `CSIPlugin`. */
  readonly type: string;
  /** Rejects if the plugin is unacceptable. The error is passed to the plugin, and the registry retries later. */
  accept(plugin: PluginInfo): Promise<T>;
  /** Called when the plugin's last socket is gone. */
  onRemoved(name: string): void;
}

export interface PluginRegistryOptions {
  readonly world: World;
  readonly host: KubeletHost;
  readonly directory: string;
  readonly call: PluginCall;
  /** Called after each registration, because pods may be waiting for the plugin. */
  readonly onRegistered: () => void;
}

/** The registered plugins of one type. During an update a plugin can have two sockets, and the newer one wins. */
export interface Plugins<T> {
  get(name: string): T | undefined;
  /** Scans for new sockets if the plugin is not registered yet. */
  find(name: string): Promise<T | undefined>;
}

interface Registration {
  /** Changes when the socket is recreated. */
  readonly id: string;
  readonly type: string;
  readonly name: string;
  /** Undefined for a type without a handler. */
  readonly plugin: unknown;
}

/** Grace period for a plugin to re-register after the plugin or the kubelet was updated. */
export const missingPluginGraceMs = 30_000;
/** A socket may exist before its plugin listens, and long after the plugin is gone. */
const backoff = { initialMs: 1_000, maxMs: 60_000 };

export class PluginRegistry {
  readonly #options: PluginRegistryOptions;
  readonly #handlers = new Map<string, PluginHandler<unknown>>();
  /** Keyed by socket file name. */
  readonly #registered = new Map<string, Registration>();
  /** Sockets whose registration failed, with the number of attempts. */
  readonly #failed = new Map<string, { readonly id: string; readonly tries: number }>();
  #scanning: Promise<void> | undefined;
  #cancelNextScan: Cancel = () => undefined;
  #stopWatching: () => void = () => undefined;
  #isStopped = false;

  constructor(options: PluginRegistryOptions) {
    this.#options = options;
  }

  /** Call `handle` before `start`. */
  handle<T>(handler: PluginHandler<T>): Plugins<T> {
    this.#handlers.set(handler.type, handler);
    const get = (name: string) => this.#get(handler.type, name) as T | undefined;
    const find = async (name: string) => {
      if (get(name) === undefined) await this.#scan();
      return get(name);
    };
    return { get, find };
  }

  async start(): Promise<void> {
    const { world, host, directory } = this.#options;
    try {
      await host.makeDirectory(directory, 0o750);
      this.#stopWatching = host.watch(directory, () => void this.#scan());
    } catch (error) {
      // `find` still scans whenever a pod needs a plugin.
      world.log.warn("failed to watch the plugin directory", { directory, error });
    }
    void this.#scan();
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopWatching();
    this.#cancelNextScan();
  }

  #get(type: string, name: string): unknown {
    return [...this.#registered.values()].findLast((each) => each.type === type && each.name === name)?.plugin;
  }

  /** Scans never overlap. A call during a scan waits for the next scan, so that it sees all changes. Never rejects. */
  async #scan(): Promise<void> {
    await this.#scanning;
    this.#scanning ??= this.#scanOnce()
      .catch((error: unknown) => this.#options.world.log.warn("failed to scan for plugins", { error }))
      .finally(() => (this.#scanning = undefined));
    return this.#scanning;
  }

  async #scanOnce(): Promise<void> {
    const { world, host, directory } = this.#options;
    if (this.#isStopped) return;
    const sockets = await host.sockets(directory);
    for (const [socket, { id, type, name }] of this.#registered) {
      if (sockets.get(socket) === id) continue;
      this.#registered.delete(socket);
      if (this.#get(type, name) === undefined) this.#handlers.get(type)?.onRemoved(name);
    }
    for (const [socket, { id }] of this.#failed) if (sockets.get(socket) !== id) this.#failed.delete(socket);
    await Promise.all([...sockets].map(([socket, id]) => this.#registered.has(socket) || this.#register(socket, id)));
    this.#cancelNextScan();
    if (this.#failed.size === 0 || this.#isStopped) return;
    const tries = Math.min(...[...this.#failed.values()].map((each) => each.tries));
    this.#cancelNextScan = world.clock.after(backoffMs(backoff, tries, world.random), () => void this.#scan());
  }

  async #register(socket: string, id: string): Promise<void> {
    const { world, directory, onRegistered } = this.#options;
    try {
      await this.#introduce(`${directory}/${socket}`, (registration) => {
        this.#registered.set(socket, { id, ...registration });
        this.#failed.delete(socket);
        onRegistered();
      });
    } catch (error) {
      if (this.#registered.has(socket))
        return world.log.info("failed to notify a plugin of its registration", { socket, error });
      const { tries } = this.#failed.get(socket) ?? { tries: 0 };
      this.#failed.set(socket, { id, tries: tries + 1 });
      if (tries === 0) world.log.info("failed to register a plugin", { socket, error });
    }
  }

  async #introduce(path: string, record: (registration: Omit<Registration, "id">) => void): Promise<void> {
    const { world, call } = this.#options;
    const info = await call(path, getInfo, {});
    const { type, name } = info;
    const handler = this.#handlers.get(type);
    const plugin = await handler?.accept({ ...info, endpoint: info.endpoint || path }).catch(async (error: unknown) => {
      await call(path, notifyRegistrationStatus, { isRegistered: false, error: errorMessage(error) });
      throw error;
    });
    const error = handler ? "" : `no handler registered for plugin type: ${type} at socket ${path}`;
    record({ type, name, plugin });
    world.log.info("registered a plugin", { type, name, ...(error ? { error } : {}) });
    await call(path, notifyRegistrationStatus, { isRegistered: handler !== undefined, error });
  }
}
