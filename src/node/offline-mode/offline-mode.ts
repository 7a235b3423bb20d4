/** The agent's part of offline mode. It tracks the link to the servers and stores the caches of its subprocesses. */
import { formatTime } from "#api/index.ts";
import { type Cancel, equalJson, repeat, type World } from "#lib/base/index.ts";
import type { CacheDirectory } from "./cache-directory.ts";
import { type ServerProbe, ServerConnectivity } from "./server-connectivity.ts";
import type {
  OfflineStatus,
  OfflineModeMethods,
  OfflineCacheSection,
  ConnectivityState,
  LocalNodeView,
} from "./types.ts";

export interface OfflineModeOptions {
  readonly world: World;
  readonly directory: CacheDirectory;
  readonly pace: ConstructorParameters<typeof ServerConnectivity>[1];
  /**
   * Returns the identity that the caches belong to, or undefined if the node needs no caches. This function is polled.
   */
  readonly ownerOf: () => string | undefined;
}

/** How often the agent checks whether its cluster has gained a second server or a different ID. */
const ownerMs = 2_000;

const sinceFile = "alone-since";

export class OfflineMode {
  readonly #world: World;
  readonly #directory: CacheDirectory;
  readonly #link: ServerConnectivity;
  readonly #ownerOf: () => string | undefined;
  readonly #listeners = new Set<() => void>();
  readonly #cancel: Cancel;
  #state: ConnectivityState;
  #since: string | undefined;
  /** Resolves when the files reflect the latest state change. */
  #disk: Promise<void> = Promise.resolve();

  constructor({ world, directory, pace, ownerOf }: OfflineModeOptions) {
    this.#world = world;
    this.#directory = directory;
    this.#link = new ServerConnectivity(world.clock, pace, () => this.#update());
    this.#ownerOf = () => (this.#link.type === "refused" ? undefined : ownerOf());
    this.#state = { type: "unknown", owner: this.#ownerOf() };
    this.#cancel = repeat(world.clock, ownerMs, () => this.#update());
  }

  get state(): ConnectivityState {
    return this.#state;
  }

  get status(): OfflineStatus | undefined {
    const { type, local } = this.#state;
    return type === "offline" ? { since: this.#since!, pods: local?.pods ?? [] } : undefined;
  }

  /** See `ServerConnectivity.use`. */
  use(probe: ServerProbe): void {
    this.#link.use(probe);
  }

  subscribe(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /** Waits until the node is in offline mode and the subprocess has a cache to start from. */
  canStart(name: string): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const check = (): void => {
      if (this.#state.type !== "offline" || !this.#directory.has(fileOf(name, "snapshot"))) return;
      this.#listeners.delete(check);
      resolve();
    };
    this.subscribe(check);
    check();
    return promise;
  }

  /** Removes the cache of a subprocess that is no longer needed. */
  discard(name: string): Promise<void> {
    return this.#directory.remove(fileOf(name, "snapshot"));
  }

  /** Returns the methods for a subprocess, which can access only its own files. */
  methodsFor(subprocess: string): OfflineModeMethods {
    return {
      readCache: async (part) => {
        const { owner } = this.#state;
        return owner === undefined ? undefined : this.#directory.read({ owner, name: fileOf(subprocess, part) });
      },
      writeCache: async (part, content) => {
        const { owner } = this.#state;
        const name = fileOf(subprocess, part);
        await (owner && content ? this.#directory.write({ owner, name }, content) : this.#directory.remove(name));
      },
      checkLink: () => this.#link.check(),
      reportLocalView: (view) => {
        if (subprocess === "kubelet") this.#update(view);
      },
    };
  }

  async stop(): Promise<void> {
    this.#cancel();
    this.#link.stop();
    this.#update();
    await this.#disk;
  }

  #update(local: LocalNodeView | undefined = this.#state.local): void {
    const { clock, log } = this.#world;
    const before = this.#state;
    const owner = this.#ownerOf();
    const type = this.#link.type === "offline" && owner === undefined ? "unknown" : this.#link.type;
    const state = { type, owner, ...(type === "offline" && local && { local }) };
    if (equalJson(state, before)) return;
    this.#state = state;
    for (const listener of this.#listeners) listener();
    if (type === before.type && owner === before.owner) return;
    if (type === "offline") log.warn("entering offline mode, because no server with a quorum is reachable");
    else if (before.type === "offline") log.info("leaving offline mode, because a server is reachable again");
    this.#since = formatTime(clock.now());
    this.#disk = this.#disk
      .then(() => this.#record(state))
      .catch((error: unknown) => log.warn("failed to record the link state", { error }));
  }

  /**
   * Persists the time at which offline mode began, so that this time survives a reboot. The clock may be wrong after a
   * reboot.
   */
  async #record({ type, owner }: ConnectivityState): Promise<void> {
    if (owner === undefined) return this.#directory.destroy();
    if (type !== "offline") return this.#directory.remove(sinceFile);
    const file = { owner, name: sinceFile };
    const earlier = await this.#directory.read(file);
    if (earlier) this.#since = new TextDecoder().decode(earlier);
    else await this.#directory.write(file, new TextEncoder().encode(this.#since));
  }
}

/** The HTTP proxy is untrusted, so no string from a subprocess may become part of a path. */
const fileOf = (name: string, part: OfflineCacheSection): string => (part === "ended" ? `${name}.ended` : name);
