/** Names what fills a node's disks. Measuring walks directories, so it happens only while a problem asks for it. */
import { keyOf, type LocalDirectory } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { type Cancel, formatBytes, raceTimeout } from "#lib/base/index.ts";
import type { KubeletDependencies } from "../base.ts";
import { localDirectories } from "../storage/local-directories.ts";
import type { MeasurePodUsage } from "./measure-pod.ts";
import { podUsageForSignal } from "./usage.ts";
import type { VolumeUsage } from "./volume-pressure.ts";

export interface DiskConsumersOptions extends Pick<KubeletDependencies, "world" | "runtime" | "host" | "directory"> {
  readonly measurePod: MeasurePodUsage;
  readonly pods: () => readonly Pod[];
  readonly listDirectories: () => Promise<readonly LocalDirectory[]>;
  readonly onChange: () => void;
}

interface Consumer {
  readonly name: string;
  readonly bytes: number;
}

const shownMax = 5;
const nameLengthMax = 110;
const pauseMs = 10;
const measureMsMax = 30_000;
/** The pause between measurements, and its least multiple of their duration. */
const rest = { msMin: 60_000, factor: 20 };

export class DiskConsumers {
  readonly #options: DiskConsumersOptions;
  #largest: readonly Consumer[] = [];
  #isDue = true;
  #isStopped = false;
  #cancelRest: Cancel | undefined;

  constructor(options: DiskConsumersOptions) {
    this.#options = options;
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelRest?.();
  }

  /** Appends the result of the last measurement to `text`, and starts the next measurement if it is due. */
  explain(text: string): string {
    if (this.#isDue) void this.#refresh();
    const parts = this.#largest.map(({ name, bytes }) => `${name.slice(0, nameLengthMax)} (${formatBytes(bytes)})`);
    return parts.length === 0 ? text : `${text}; largest: ${parts.join(", ")}`;
  }

  async measureVolumes(): Promise<readonly VolumeUsage[]> {
    const { world, listDirectories } = this.#options;
    const late: Omit<VolumeUsage, "claim"> = { bytes: 0, inodes: 0, failure: "Timeout" };
    const measure = async (each: LocalDirectory): Promise<VolumeUsage> => {
      const result = this.#usageOf(each, 1).catch(() => ({ ...late, failure: "Error" as const }));
      return { claim: each.claim ?? each.name, ...(await raceTimeout(world.clock, measureMsMax, { result, late })) };
    };
    return Promise.all((await listDirectories()).map(measure));
  }

  async #refresh(): Promise<void> {
    const { world, pods, listDirectories, onChange } = this.#options;
    const startMs = world.clock.monotonicMs();
    this.#isDue = false;
    const skip = (error: unknown) => {
      world.log.warn("failed to measure what fills the disk", { error });
      return [];
    };
    const all = [...(await this.#measureImages().catch(skip))];
    for (const each of await listDirectories().catch(skip))
      all.push(...(await this.#measureDirectory(each).catch(skip)));
    for (const pod of pods()) all.push(...(await this.#measurePod(pod).catch(skip)));
    this.#largest = all
      .filter(({ bytes }) => bytes > 0)
      .sort((a, b) => b.bytes - a.bytes)
      .slice(0, shownMax);
    if (this.#isStopped) return;
    // The node's status is rarely computed by itself, and would keep naming the old consumers.
    this.#cancelRest = world.clock.after(
      Math.max(rest.msMin, rest.factor * (world.clock.monotonicMs() - startMs)),
      () => {
        this.#isDue = true;
        onChange();
      },
    );
    onChange();
  }

  async #measureImages(): Promise<readonly Consumer[]> {
    return (await this.#options.runtime.images.list()).map(({ id, repoTags, repoDigests, sizeBytes }) => ({
      name: `image ${repoTags[0] ?? repoDigests[0] ?? id}`,
      bytes: sizeBytes,
    }));
  }

  #usageOf({ kind, name }: LocalDirectory, pause: number) {
    const { host, directory } = this.#options;
    return host.diskUsage(`${directory}/${localDirectories[kind]}/${name}`, { pauseMs: pause });
  }

  async #measureDirectory({ kind, name, claim }: LocalDirectory): Promise<readonly Consumer[]> {
    const { bytes } = await this.#usageOf({ kind, name }, pauseMs);
    return [{ name: `${kind === "localVolumes" ? "volume" : "snapshot"} ${claim ?? name}`, bytes }];
  }

  async #measurePod(pod: Pod): Promise<readonly Consumer[]> {
    const usage = await this.#options.measurePod(pod, { type: "disks", pauseMs });
    const bytes = podUsageForSignal(usage, { signal: "nodefs.available", hasDedicatedImageFs: false });
    const logBytes = usage.containers.reduce((sum, { logs }) => sum + logs.bytes, 0);
    return [
      { name: `logs of pod ${keyOf(pod)}`, bytes: logBytes },
      { name: `files of pod ${keyOf(pod)}`, bytes: bytes - logBytes },
    ];
  }
}
