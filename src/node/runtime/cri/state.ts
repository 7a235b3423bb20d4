/**
 * A cache of the runtime's sandboxes and containers. The cache is refreshed as a whole, one refresh at a time, so an
 * old response never replaces a newer response. Runtime events only trigger a refresh.
 */
import { type Cancel, sleep, type World } from "#lib/base/index.ts";
import { RuntimeError } from "../types.ts";
import { containerStates, cri, toMapEntries, type PodSandbox, sandboxStates } from "./api.ts";
import {
  type ContainerRecord,
  containerRecordOf,
  criMetadataKeys,
  type SandboxRecord,
  sandboxRecordOf,
} from "./records.ts";
import { type CriConnection, hasGrpcCode, ignoreNotFound } from "./connection.ts";

export interface CriStateOptions {
  readonly world: World;
  readonly connection: CriConnection;
  readonly owner: string;
  /** Polling interval for runtimes without events (containerd 1.6). Defaults to 1 s, as in upstream's kubelet. */
  readonly listPeriodMs?: number | undefined;
  /** Called before a sandbox is listed as ready. If this callback rejects, the sandbox is listed as not ready. */
  readonly onReady: (sandbox: SandboxRecord) => Promise<void>;
  readonly onGone: (sandboxId: string) => Promise<void>;
}

/** With events, polling is only a safety net. */
const periodWithEventsMs = 5_000;
/**
 * How long the runtime may be unresponsive before a problem is reported. A runtime restart does not affect containers,
 * so a restart must not cause the node's pods to be evicted.
 */
const silenceMsMax = 30_000;
const listTimeoutMs = 20_000;
/**
 * containerd learns of an exit and of its cause from two separate events, and may report `Error` before `OOMKilled`.
 */
const lateReason = { waitMs: 1_000, periodMs: 50 };

export class CriState {
  sandboxes: ReadonlyMap<string, SandboxRecord> = new Map();
  containers: ReadonlyMap<string, ContainerRecord> = new Map();
  /** Set once the runtime has been unresponsive for too long. */
  problem: string | undefined;
  readonly #options: CriStateOptions;
  readonly #listeners = new Set<(sandboxId: string) => void>();
  readonly #stopped = new Set<string>();
  #running: Promise<void> = Promise.resolve();
  #waiting: Promise<void> | undefined;
  #events: "none" | "followed" | "unsupported" = "none";
  #answeredMs = 0;
  #cancelTimer: Cancel | undefined;
  #isClosed = false;

  constructor(options: CriStateOptions) {
    this.#options = options;
  }

  async start(): Promise<void> {
    await this.refresh();
    await this.#poll();
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelTimer?.();
    this.#listeners.clear();
  }

  onChange(listener: (sandboxId: string) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  sandbox(id: string): SandboxRecord {
    return this.sandboxes.get(id) ?? notFound("sandbox", id);
  }

  container(id: string): ContainerRecord {
    return this.containers.get(id) ?? notFound("container", id);
  }

  /** Marks the container as being stopped, so that a SIGKILL exit is reported without waiting for a reason. */
  expectExit(id: string): void {
    this.#stopped.add(id);
  }

  /** Resolves once the cache reflects everything that happened before the call. Concurrent calls share one listing. */
  refresh(): Promise<void> {
    const begin = () => {
      this.#waiting = undefined;
      return this.#isClosed ? undefined : this.#list();
    };
    return (this.#waiting ??= this.#running = this.#running.then(begin, begin));
  }

  #planNext(): void {
    if (this.#isClosed) return;
    const { world, listPeriodMs = 1_000 } = this.#options;
    this.#cancelTimer?.();
    const delayMs = this.#events === "followed" ? periodWithEventsMs : listPeriodMs;
    this.#cancelTimer = world.clock.after(delayMs, () => void this.#poll());
  }

  async #poll(): Promise<void> {
    const { world } = this.#options;
    if (this.#events === "none") void this.#followEvents();
    try {
      await this.refresh();
    } catch (error) {
      const isLong = world.clock.monotonicMs() - this.#answeredMs > silenceMsMax;
      if (isLong && !this.#isClosed) this.#setProblem(`container runtime is down: ${(error as Error).message}`);
    }
    this.#planNext();
  }

  async #followEvents(): Promise<void> {
    const { connection } = this.#options;
    this.#events = "followed";
    const error = await connection
      .follow(cri.events, () => void this.refresh().catch(() => undefined))
      .catch((reason: unknown) => reason);
    this.#events = hasGrpcCode(error, "Unimplemented") ? "unsupported" : "none";
    this.#planNext();
  }

  async #list(): Promise<void> {
    const { connection, owner, world, onGone } = this.#options;
    const filter = { labelSelector: toMapEntries({ [criMetadataKeys.owner]: owner }) };
    // List containers first, so that each container's sandbox is in the second list.
    const listed = await connection.call(cri.listContainers, { filter }, { timeoutMs: listTimeoutMs });
    const { items } = await connection.call(cri.listSandboxes, { filter }, { timeoutMs: listTimeoutMs });
    const [sandboxes, containers] = await Promise.all([
      Promise.all(items.map((each) => this.#sandboxOf(each))).then(byId),
      Promise.all(listed.containers.map((each) => this.#containerOf(each))).then(byId),
    ]);
    const changed = new Set([
      ...differences(this.sandboxes, sandboxes).map(({ status }) => status.id),
      ...differences(this.containers, containers).map(({ status }) => status.sandboxId),
    ]);
    for (const id of this.sandboxes.keys()) if (!sandboxes.has(id)) await onGone(id);
    this.sandboxes = sandboxes;
    this.containers = containers;
    for (const id of this.#stopped) if (containers.get(id)?.status.state !== "running") this.#stopped.delete(id);
    this.#answeredMs = world.clock.monotonicMs();
    this.#setProblem(undefined);
    for (const id of changed) this.#notify(id);
  }

  async #sandboxOf(listed: PodSandbox): Promise<SandboxRecord | undefined> {
    const { connection, world, onReady } = this.#options;
    const known = this.sandboxes.get(listed.id);
    const state = sandboxStates[listed.state];
    if (known?.status.state === state) return known;
    const notReady = () => (known?.status.state === "notReady" ? known : sandboxRecordOf({ ...listed, state: 1 }, []));
    if (state !== "ready") return notReady();
    const answer = await connection.call(cri.sandboxStatus, { id: listed.id, verbose: true }).catch(ignoreNotFound);
    if (answer === undefined) return undefined;
    const { network } = answer.status ?? {};
    const ips = network?.ip ? [network, ...network.additionalIps].map(({ ip }) => ip) : [];
    const record = sandboxRecordOf(listed, answer.info, ips);
    try {
      await onReady(record);
      return record;
    } catch (error) {
      if (known === undefined)
        world.log.warn("failed to attach a sandbox to the pod network", { sandboxId: listed.id, error });
      return notReady();
    }
  }

  async #containerOf(listed: { id: string; sandboxId: string; state: number }): Promise<ContainerRecord | undefined> {
    const { id, sandboxId } = listed;
    const known = this.containers.get(id);
    const state = containerStates[listed.state];
    if (known?.status.state === state) return known;
    const request = { id, verbose: state !== "exited" };
    const { connection, world } = this.#options;
    for (let waitedMs = 0; ; waitedMs += lateReason.periodMs) {
      const answer = await connection.call(cri.containerStatus, request).catch(ignoreNotFound);
      const record = answer?.status && containerRecordOf(sandboxId, answer.status, answer.info);
      if (known === undefined || waitedMs >= lateReason.waitMs || !this.#isUnexplained(record)) return record;
      await sleep(world.clock, lateReason.periodMs);
    }
  }

  #isUnexplained(record: ContainerRecord | undefined): boolean {
    return record?.status.exitCode === 137 && record.status.reason === "Error" && !this.#stopped.has(record.status.id);
  }

  #setProblem(problem: string | undefined): void {
    if ((problem === undefined) === (this.problem === undefined)) return;
    this.problem = problem;
    if (problem !== undefined) this.#options.world.log.warn(problem);
    this.#notify("");
  }

  #notify(sandboxId: string): void {
    for (const listener of this.#listeners) listener(sandboxId);
  }
}

function byId<T extends { readonly status: { readonly id: string } }>(records: readonly (T | undefined)[]) {
  return new Map(records.flatMap((record) => (record ? [[record.status.id, record] as const] : [])));
}

/** Compares by identity, because records are replaced when they change. */
function differences<T>(before: ReadonlyMap<string, T>, after: ReadonlyMap<string, T>): readonly T[] {
  const missingIn = (from: ReadonlyMap<string, T>, other: ReadonlyMap<string, T>) =>
    [...from].flatMap(([id, record]) => (other.get(id) === record ? [] : [record]));
  return [...missingIn(before, after), ...missingIn(after, before)];
}

function notFound(what: string, id: string): never {
  throw new RuntimeError("NotFound", `${what} ${id} is not known`);
}
