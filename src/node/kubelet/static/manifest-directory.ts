/** Reads the static pod manifest directory whenever it changes. */
import { keyOf } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { type Cancel, errorMessage, repeat, type World } from "#lib/base/index.ts";
import type { KubeletEvents } from "../events.ts";
import type { KubeletHost } from "../host.ts";
import { staticPodOf } from "./manifest.ts";

export interface ManifestDirectoryOptions {
  readonly world: World;
  readonly host: KubeletHost;
  readonly events: KubeletEvents;
  readonly nodeName: string;
  readonly directory: string;
  /** Called after each read with all of the directory's pods, by `namespace/name`. */
  readonly onRead: (pods: ReadonlyMap<string, Pod>) => void;
}

/** Polling interval. The watch misses changes to symlink targets, and stops working if the directory is replaced. */
const rereadMs = 20_000;
const fileBytesMax = 3 * 2 ** 20;

export class ManifestDirectory {
  readonly #options: ManifestDirectoryOptions;
  /** The last valid pod of each file, by file name. A half-written or invalid file therefore does not stop its pod. */
  #pods = new Map<string, Pod>();
  /** The last reported problem, by file name. */
  #problems = new Map<string, string>();
  #reading: Promise<void> = Promise.resolve();
  #isQueued = false;
  #cancels: Cancel[] = [];

  constructor(options: ManifestDirectoryOptions) {
    this.#options = options;
  }

  /** Resolves after the first read. */
  async start(): Promise<void> {
    const { world, host, directory } = this.#options;
    if ((await host.list(directory)).length === 0) await host.makeDirectory(directory, 0o700);
    this.#cancels = [
      host.watch(directory, () => void this.#queue()),
      repeat(world.clock, rereadMs, () => this.#queue()),
    ];
    await this.#queue();
  }

  stop(): void {
    for (const cancel of this.#cancels) cancel();
  }

  /** Queues a read. Reads never overlap, and all changes during a read cause a single further read. */
  #queue(): Promise<void> {
    if (this.#isQueued) return this.#reading;
    this.#isQueued = true;
    const { world, directory } = this.#options;
    this.#reading = this.#reading
      .then(() => this.#read())
      .catch((error: unknown) => world.log.warn("failed to read the static pod directory", { directory, error }));
    return this.#reading;
  }

  async #read(): Promise<void> {
    this.#isQueued = false;
    const { host, directory, nodeName, onRead } = this.#options;
    const byFile = new Map<string, Pod>();
    const byKey = new Map<string, Pod>();
    const problems = new Map<string, string>();
    for (const name of (await host.list(directory)).filter(isManifestName).toSorted()) {
      let pod = this.#pods.get(name);
      try {
        const bytes = await host.readFile(`${directory}/${name}`, fileBytesMax);
        pod = bytes && staticPodOf(bytes, nodeName);
      } catch (error) {
        problems.set(name, errorMessage(error));
      }
      if (!pod) continue;
      byFile.set(name, pod);
      if (byKey.has(keyOf(pod))) problems.set(name, `an earlier file already defines the pod ${keyOf(pod)}`);
      else byKey.set(keyOf(pod), pod);
    }
    this.#pods = byFile;
    this.#report(problems);
    onRead(byKey);
  }

  #report(problems: Map<string, string>): void {
    const { world, events, directory } = this.#options;
    for (const [name, problem] of problems) {
      if (this.#problems.get(name) === problem) continue;
      world.log.warn("ignoring an invalid static pod manifest", { file: `${directory}/${name}`, problem });
      events.node("Warning", "InvalidStaticPod", `${directory}/${name}: ${problem}`);
    }
    this.#problems = problems;
  }
}

/** Skips the hidden files and backups that editors leave behind. */
const isManifestName = (name: string): boolean => /^[^.].*\.(yaml|yml|json)$/.test(name);
