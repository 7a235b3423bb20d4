/** The loop that measures a node every minute, and writes the measurements every ten minutes. */
import { resourceReferences } from "#api/client/index.ts";
import { keyOf } from "#api/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { RouteTraffic } from "#features/ingress/api/route-traffic.ts";
import { type Cancel, type DiskReserve, errorMessage, formatBinaryBytes, raceTimeout } from "#lib/base/index.ts";
import type { KubeletExtensionContext } from "#node/kubelet/public.ts";
import { historyOwnerOf, routeErrorsAnnotation } from "../../api/index.ts";
import {
  addMeasurements,
  downsample,
  hourMs,
  intervalStartMs,
  type Measurement,
  minuteMs,
  resolutions,
} from "../../api/measurement.ts";
import type { NamespaceUids } from "../namespaces.ts";
import { dailyGrowthBytes, forecastHours, warningDays } from "./disk-forecast.ts";
import { RouteErrorDetector, trafficPeriodMs } from "./route-errors.ts";
import type { MetricsStore } from "./store.ts";
import { UsageMeter } from "./usage-meter.ts";

export interface MetricsRecorderOptions extends Pick<
  KubeletExtensionContext,
  "world" | "client" | "nodeName" | "pods" | "sampleUsage" | "measureClaims"
> {
  readonly host: Pick<KubeletExtensionContext["host"], "fileSystem">;
  readonly store: MetricsStore;
  readonly namespaces: Pick<NamespaceUids, "ofName" | "ofPod" | "existing">;
  /** Returns the Ingress proxy's traffic since the previous call. */
  readonly takeTraffic: () => Promise<readonly RouteTraffic[]>;
  /** The directories whose disks are forecast, each with the free space at which it counts as full. */
  readonly disks: () => readonly Pick<DiskReserve, "directory" | "bytes">[];
}

const batchMs = resolutions.coarse.stepMs;
/** A slower measurement counts for a later minute. */
const storageWaitMsMax = 5_000;
const storageOverdueMs = 3 * batchMs;
const publishMsMax = 5_000;
/** A restart of the runtime fails one sample, which is no reason for an alarm. */
const failedSamplesMax = 3;

export class MetricsRecorder {
  readonly #options: MetricsRecorderOptions;
  readonly #meter: UsageMeter;
  readonly #routeErrors = new RouteErrorDetector();
  /** The current minute's measurements, by namespace UID and object. */
  readonly #current = new Map<string, Record<string, Measurement>>();
  /** The details of `DiskFillingUp`, by directory. */
  readonly #fillingDisks = new Map<string, string>();
  /** The monotonic start time of each storage measurement in progress, by its subject. */
  readonly #measuring = new Map<string, number>();
  #sampleFailures: string[] = [];
  #hasSampled = false;
  #publishedErrors: string | null | undefined;
  #cancel: Cancel | undefined;

  constructor(options: MetricsRecorderOptions) {
    this.#options = options;
    this.#meter = new UsageMeter(options.world.clock.now());
    this.#schedule(options.world.clock.now());
  }

  get problems(): readonly ComponentProblem[] {
    const failure = this.#sampleFailures[failedSamplesMax - 1];
    return [
      ...this.#options.store.problems,
      ...(failure === undefined || this.#options.store.isFailing
        ? []
        : [{ code: "MetricsNotRecorded", detail: failure } as const]),
      ...Array.from(this.#fillingDisks.values(), (detail) => ({ code: "DiskFillingUp", detail }) as const),
    ];
  }

  /** Writes what has been measured. Never rejects. */
  async stop(): Promise<void> {
    const { world, store, namespaces } = this.#options;
    this.#cancel?.();
    this.#cancel = undefined;
    this.#endMinute(intervalStartMs(world.clock.now(), minuteMs));
    await store.flush(namespaces.existing());
    store.close();
  }

  /** Ticks follow the wall clock, so that the intervals of all nodes line up. */
  #schedule(previousMs: number): void {
    const { clock, log } = this.#options.world;
    // The margin covers timers that fire slightly early.
    this.#cancel = clock.after(trafficPeriodMs - (clock.now() % trafficPeriodMs) + 50, () => {
      const nowMs = intervalStartMs(clock.now(), trafficPeriodMs);
      void this.#tick(previousMs, nowMs)
        .catch((error: unknown) => log.warn("failed to record metrics", { error }))
        .then(() => this.#cancel && this.#schedule(nowMs));
    });
  }

  async #tick(previousMs: number, nowMs: number): Promise<void> {
    const { store, namespaces, takeTraffic } = this.#options;
    const hasEnded = (stepMs: number) => intervalStartMs(previousMs, stepMs) !== intervalStartMs(nowMs, stepMs);
    const traffic = await takeTraffic();
    this.#routeErrors.observe(traffic, nowMs);
    for (const { kind, namespace, name, ...measurement } of traffic)
      this.#add(namespaces.ofName(namespace), `${kind}/${name}`, measurement);
    if (hasEnded(minuteMs)) {
      await this.#sample({ nowMs, includesStorage: hasEnded(batchMs) || !this.#hasSampled });
      if (this.#cancel === undefined) return;
      this.#endMinute(intervalStartMs(nowMs, minuteMs) - minuteMs);
      if (hasEnded(batchMs) || store.isFailing) await store.flush(namespaces.existing());
    }
    await this.#publishRouteErrors();
  }

  /** Storage is measured less often, because that can mean walking a volume's files. Never rejects. */
  async #sample({
    nowMs,
    includesStorage,
  }: {
    readonly nowMs: number;
    readonly includesStorage: boolean;
  }): Promise<void> {
    const { world, nodeName, namespaces, pods, sampleUsage } = this.#options;
    try {
      const sample = await raceTimeout(world.clock, trafficPeriodMs, { result: sampleUsage(), late: undefined });
      if (sample === undefined) throw new Error("the container runtime does not respond");
      const usage = this.#meter.measure(sample, pods());
      this.#add("", `Node/${nodeName}`, usage.node);
      for (const [pod, measurement] of usage.pods) this.#add(namespaces.ofPod(pod), historyOwnerOf(pod), measurement);
      if (includesStorage) await this.#measureStorage(nowMs);
      this.#hasSampled = true;
      for (const [subject, startMs] of this.#measuring)
        if (world.clock.monotonicMs() - startMs > storageOverdueMs) throw new Error(`${subject} do not respond`);
      this.#sampleFailures = [];
    } catch (error) {
      this.#sampleFailures = [...this.#sampleFailures, errorMessage(error)].slice(-failedSamplesMax);
    }
  }

  /** A mount that hangs is not asked again, because each call would block another thread. */
  async #measureStorage(nowMs: number): Promise<void> {
    const { world, pods } = this.#options;
    const unlessRunning = async (subject: string, measure: () => Promise<void>): Promise<void> => {
      if (this.#measuring.has(subject)) return;
      this.#measuring.set(subject, world.clock.monotonicMs());
      await measure().finally(() => this.#measuring.delete(subject));
    };
    const result = Promise.all([
      unlessRunning("the node's disks", () => this.#forecastDisks(nowMs)),
      ...pods().map((pod) => unlessRunning(`the volumes of pod ${keyOf(pod)}`, () => this.#measureVolumes(pod))),
    ]);
    await raceTimeout(world.clock, storageWaitMsMax, { result, late: undefined });
  }

  async #measureVolumes(pod: Pod): Promise<void> {
    const { namespaces, measureClaims } = this.#options;
    // Pods that share a volume must not add up.
    for (const { claim, usage } of await measureClaims(pod))
      this.#add(namespaces.ofPod(pod), `PersistentVolumeClaim/${claim}`, { storageBytes: usage.usedBytes }, downsample);
  }

  async #forecastDisks(nowMs: number): Promise<void> {
    const { host, store, disks } = this.#options;
    const untilMs = intervalStartMs(nowMs, batchMs);
    const rows = await store.query({
      sinceMs: untilMs - forecastHours * hourMs,
      untilMs,
      stepMs: batchMs,
      namespaceUid: "",
      objects: ["Disk"],
    });
    const byEndMs = new Map(rows.map(({ startMs, objects }) => [startMs + batchMs, objects]));
    const devices = new Set<string>();
    for (const { directory, bytes: reservedBytes } of disks().toSorted((a, b) => b.bytes - a.bytes)) {
      const { device, usedBytes, availableBytes } = await host.fileSystem(directory);
      if (devices.has(device)) continue;
      devices.add(device);
      const object = `Disk/${encodeURI(directory).slice(-253)}`;
      this.#add("", object, { storageBytes: usedBytes });
      const growthBytes = dailyGrowthBytes(
        Array.from({ length: forecastHours }, (_, hours) =>
          hours === 0 ? usedBytes : byEndMs.get(untilMs - hours * hourMs)?.[object]?.storageBytes,
        ),
      );
      const leftBytes = Math.max(0, availableBytes - reservedBytes);
      const daysMin = this.#fillingDisks.delete(directory) ? warningDays.end : warningDays.begin;
      if (leftBytes >= daysMin * growthBytes) continue;
      this.#fillingDisks.set(
        directory,
        `the disk of ${directory} grows by ${formatBinaryBytes(growthBytes)} a day, and has ${formatBinaryBytes(leftBytes)} of usable space left`,
      );
    }
  }

  #add(namespaceUid: string | undefined, object: string, measurement: Measurement, combine = addMeasurements): void {
    if (namespaceUid === undefined) return;
    const objects = this.#current.get(namespaceUid) ?? {};
    objects[object] = combine(objects[object], measurement);
    this.#current.set(namespaceUid, objects);
  }

  #endMinute(startMs: number): void {
    this.#options.store.add(
      Array.from(this.#current, ([namespaceUid, objects]) => ({ startMs, namespaceUid, objects })),
    );
    this.#current.clear();
  }

  /** The first call also removes the report of an earlier kubelet. A failed write is repeated on the next tick. */
  async #publishRouteErrors(): Promise<void> {
    const { failingRoutes } = this.#routeErrors;
    const report = failingRoutes.length === 0 ? null : JSON.stringify(failingRoutes);
    if (report === this.#publishedErrors) return;
    this.#publishedErrors = (await writeRouteErrors(this.#options, report)) ? report : undefined;
  }
}

/** Sets or removes the Node's annotation, and returns whether that succeeded. */
export function writeRouteErrors(
  { world, client, nodeName: name }: Pick<KubeletExtensionContext, "world" | "client" | "nodeName">,
  report: string | null,
): Promise<boolean> {
  const patch = { metadata: { annotations: { [routeErrorsAnnotation]: report } } };
  const result = client.patch(resourceReferences.nodes, { name }, patch, { type: "merge" }).then(
    () => true,
    (error: unknown) => {
      world.log.debug("failed to publish route errors", { error });
      return false;
    },
  );
  return raceTimeout(world.clock, publishMsMax, { result, late: false });
}
