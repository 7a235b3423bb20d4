/** Moves logs into the archive when the kubelet removes their containers, and searches both live and archived logs. */
import type { Informer } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import { errorMessage, FairSemaphore, formatDuration, raceTimeout, repeat, untilAborted } from "#lib/base/index.ts";
import type { ContainerRun, KubeletExtensionContext } from "#node/kubelet/public.ts";
import type { NodeLogQuery } from "../../api/index.ts";
import { NamespaceUids } from "../namespaces.ts";
import { LogArchive, type LogArchiveOptions } from "./archive.ts";
import type { RunLog } from "./chunks.ts";
import { openRunLog, type RunLogOptions } from "./run-log.ts";
import { anythingUntil, describeRun, type Gap, gapOfRun, selectsRun } from "./run.ts";
import { SearchProcesses } from "./search-process.ts";
import type { SearchRequest } from "./search.ts";

export interface LogHistoryOptions extends LogArchiveOptions, RunLogOptions {
  readonly namespaces: Informer<KubeObject>;
  /** Runs `runLogSearch`. */
  readonly searchCommand: readonly string[];
}

/** After this time, the kubelet removes the container, and archiving continues from the open files. */
const removalDelayMsMax = 20_000;
const pruneMsMax = 10 * 60_000;
const problemMs = 60 * 60_000;
const rememberedRunsMax = 256;

export class LogHistory {
  readonly #kubelet: KubeletExtensionContext;
  readonly #options: LogHistoryOptions;
  readonly #namespaces: NamespaceUids;
  readonly #archive: LogArchive;
  readonly #searches: SearchProcesses;
  readonly #writers = new FairSemaphore(4);
  readonly #background = new DisposableStack();
  /** Keyed by container ID. */
  readonly #pending = new Map<string, { readonly source: ContainerRun; readonly done: Promise<void> }>();
  /** The IDs of the containers that were archived last. The runtime may still list them. */
  #archived: readonly string[] = [];
  /** The last error of each operation, until the operation succeeds. The next attempt may be days away, so errors also expire. */
  readonly #failures = new Map<string, { readonly detail: string; readonly untilMs: number }>();

  constructor(kubelet: KubeletExtensionContext, options: LogHistoryOptions) {
    const { world } = kubelet;
    const { namespaces, retentionMs } = options;
    this.#kubelet = kubelet;
    this.#options = options;
    this.#namespaces = new NamespaceUids(namespaces);
    this.#archive = new LogArchive(world, options);
    this.#searches = this.#background.use(new SearchProcesses(world, options.searchCommand));
    const prune = () => void this.#prune();
    const pruneMs = retentionMs === 0 ? pruneMsMax : Math.min(pruneMsMax, 1000 + retentionMs / 10);
    this.#background.defer(repeat(world.clock, pruneMs, prune));
    this.#background.defer(
      namespaces.subscribe((change) => {
        const isReplaced = change.type === "updated" && change.old.metadata.uid !== change.object.metadata.uid;
        if (change.type === "deleted" || isReplaced) prune();
      }),
    );
    void Promise.all([namespaces.synced, kubelet.started]).then(prune);
  }

  stop(): void {
    this.#background.dispose();
  }

  problems(): readonly ComponentProblem[] {
    const nowMs = this.#kubelet.world.clock.now();
    return [...this.#failures.values()]
      .filter(({ untilMs }) => nowMs < untilMs)
      .map(({ detail }) => ({ code: "ComponentUnhealthy", detail }));
  }

  async retain(source: ContainerRun): Promise<void> {
    const { id, state } = source.container;
    if (state === "created" || this.#archived.includes(id)) return;
    const done =
      this.#pending.get(id)?.done ??
      this.#attempt("archive container logs", this.#add(source)).then(() => void this.#pending.delete(id));
    this.#pending.set(id, { source, done });
    await raceTimeout(this.#kubelet.world.clock, removalDelayMsMax, { result: done, late: undefined });
  }

  reclaimDisk(isRelieved: () => Promise<boolean>): Promise<void> {
    return this.#attempt("delete archived logs", this.#archive.reclaim(isRelieved));
  }

  search(query: NodeLogQuery, signal: AbortSignal): ReadableStream<Uint8Array> {
    return this.#searches.run(query.namespaceUid, signal, (stack, aborted) =>
      this.#prepareSearch(query, stack, aborted),
    );
  }

  async #add(source: ContainerRun): Promise<void> {
    const { runtime, world } = this.#kubelet;
    try {
      await using log = await openRunLog(runtime, this.#options, source);
      await this.#options.namespaces.synced;
      const uid = this.#namespaceUidOf(source);
      if (uid === undefined) return;
      await this.#writers.run(uid, () => this.#archive.add(uid, log));
      this.#archived = [...this.#archived.slice(-rememberedRunsMax), log.run.id];
      // The namespace may have been deleted meanwhile.
      if (this.#namespaceUidOf(source) !== uid) await this.#prune();
    } catch (error) {
      const uid = this.#namespaceUidOf(source);
      if (uid)
        await this.#archive.addGap(
          uid,
          gapOfRun(describeRun(source), "the node failed to archive them", world.clock.now()),
        );
      throw error;
    }
  }

  /** Opens the live logs before it lists the archive, so that a run that moves meanwhile is found in one of them. */
  async #prepareSearch(query: NodeLogQuery, stack: AsyncDisposableStack, signal: AbortSignal): Promise<SearchRequest> {
    const { runtime, world, containerRuns } = this.#kubelet;
    await untilAborted(Promise.all([this.#options.namespaces.synced, this.#kubelet.started]), signal);
    const isSelected = (source: ContainerRun) =>
      this.#namespaceUidOf(source) === query.namespaceUid && selectsRun(query, describeRun(source));
    const tailLines = query.grep || query.untilMs !== undefined ? undefined : query.tailLines;
    const opened: RunLog[] = [];
    const missing = new Map<ContainerRun, string>();
    for (const source of (await containerRuns()).filter(isSelected)) {
      signal.throwIfAborted();
      try {
        opened.push(stack.use(await openRunLog(runtime, this.#options, source, { signal, tailLines })));
      } catch (error) {
        world.log.warn("failed to open a container's log", { pod: source.sandbox.podName, error });
        missing.set(source, "the node failed to read them");
      }
    }
    for (const [id, { source }] of this.#pending) {
      if (isSelected(source) && !opened.some(({ run }) => run.id === id))
        missing.set(source, "they are being archived; try again");
    }
    const live = opened.filter(({ run }) => !this.#archived.includes(run.id));
    const nowMs = world.clock.now();
    const unread = [...missing]
      .filter(([{ container }]) => !this.#archived.includes(container.id))
      .map(([source, reason]) => gapOfRun(describeRun(source), reason, nowMs));
    const { segments, gaps } = await this.#archive.contentsOf(query.namespaceUid).catch(() => ({
      segments: [],
      gaps: [{ ...anythingUntil(nowMs), reason: "the node failed to read its archive" }],
    }));
    return { query, nowMs, live, segments, gaps: [...this.#expiredRange(query, nowMs), ...gaps, ...unread] };
  }

  /** A query without a range asks only for what is retained. */
  #expiredRange({ sinceMs, untilMs }: NodeLogQuery, nowMs: number): readonly Gap[] {
    const { retentionMs } = this.#options;
    const oldestMs = nowMs - retentionMs;
    const range = anythingUntil(oldestMs);
    if (retentionMs === 0) return [{ ...range, reason: "log retention is off (--log-retention 0)" }];
    const reason = `the logs of removed containers expire after ${formatDuration(retentionMs)} (--log-retention)`;
    // A query for exactly the retention period arrives a little later than it was made.
    return (sinceMs ?? untilMs ?? nowMs) < oldestMs - retentionMs / 1000 ? [{ ...range, reason }] : [];
  }

  #namespaceUidOf(source: ContainerRun): string | undefined {
    const { creationTimestamp, namespaceUid } = describeRun(source);
    if (namespaceUid === this.#namespaces.ofName(source.sandbox.podNamespace)) return namespaceUid;
    return this.#namespaces.ofPod({ metadata: { namespace: source.sandbox.podNamespace, creationTimestamp } });
  }

  #prune(): Promise<void> {
    return this.#attempt(
      "delete archived logs",
      this.#archive.prune(() => this.#namespaces.existing()),
    );
  }

  async #attempt(operation: string, result: Promise<void>): Promise<void> {
    try {
      await result;
      this.#failures.delete(operation);
    } catch (error) {
      const { clock, log } = this.#kubelet.world;
      log.warn(`failed to ${operation}`, { error });
      this.#failures.set(operation, {
        detail: `failed to ${operation}: ${errorMessage(error)}`,
        untilMs: clock.now() + problemMs,
      });
    }
  }
}
