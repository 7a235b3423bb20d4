/**
 * Caches this runtime's containers. The containers are listed once and then updated from the daemon's event stream,
 * because each daemon call costs milliseconds.
 */
import type { Readable } from "node:stream";
import type Docker from "dockerode";
import { type Cancel, errorMessage, type World } from "#lib/base/index.ts";
import { RuntimeError } from "../types.ts";
import { dockerLabelKeys } from "./create-options.ts";
import { statusCodeOf } from "./daemon.ts";
import { type DockerRecord, isSandbox, dockerRecordOf } from "./records.ts";

const reconnectMs = 1000;
/** A daemon restart must not cause the node's pods to be evicted. */
const quietRetriesMax = 30;
/** Events after which a container is inspected again. */
const relevantActions: ReadonlySet<string> = new Set(["create", "start", "die", "oom", "destroy", "stop", "kill"]);

export class DockerContainers {
  /** Set once the daemon has been unreachable for too long. */
  problem: string | undefined;
  readonly #world: World;
  readonly #docker: () => Promise<Docker>;
  /** Value of the label that distinguishes these containers from others on the same daemon. */
  readonly #owner: string;
  readonly #records = new Map<string, DockerRecord>();
  readonly #listeners = new Set<(sandboxId: string) => void>();
  #events: Readable | undefined;
  #cancelReconnect: Cancel = () => undefined;
  #isClosed = false;

  constructor(world: World, docker: () => Promise<Docker>, owner: string) {
    this.#world = world;
    this.#docker = docker;
    this.#owner = owner;
  }

  get(id: string): DockerRecord | undefined {
    return this.#records.get(id);
  }

  /** Throws NotFound. */
  require(id: string): DockerRecord {
    const record = this.#records.get(id);
    if (!record) throw new RuntimeError("NotFound", `container ${id} not found`);
    return record;
  }

  all(): readonly DockerRecord[] {
    return [...this.#records.values()];
  }

  ofSandbox(sandboxId: string): readonly DockerRecord[] {
    return this.all().filter((record) => record.labels[dockerLabelKeys.sandbox] === sandboxId);
  }

  /** Re-reads one container's record. Returns undefined if the container is gone. */
  async inspect(id: string): Promise<DockerRecord | undefined> {
    try {
      const record = dockerRecordOf(await (await this.#docker()).getContainer(id).inspect());
      if (record.labels[dockerLabelKeys.owner] !== this.#owner) return undefined;
      this.#records.set(record.id, record);
      return record;
    } catch (error) {
      if (statusCodeOf(error) !== 404) throw error;
      this.#records.delete(id);
      return undefined;
    }
  }

  /** Like `inspect`, but also notifies the listeners. */
  async refresh(id: string): Promise<void> {
    const record = await this.inspect(id);
    if (record) this.notify(record);
  }

  forget(id: string): void {
    const record = this.#records.get(id);
    this.#records.delete(id);
    if (record) this.notify(record);
  }

  onChange(listener: (sandboxId: string) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Subscribes to events before listing, so that no change is missed in between. */
  async follow(): Promise<void> {
    const label = [`${dockerLabelKeys.owner}=${this.#owner}`];
    const api = await this.#docker();
    const events = await api.getEvents({ filters: JSON.stringify({ type: ["container"], label }) });
    this.#read(events as unknown as Readable);
    const list = await api.listContainers({ all: true, filters: { label } });
    const present = new Set(list.map(({ Id }) => Id));
    for (const id of this.#records.keys()) if (!present.has(id)) this.#records.delete(id);
    await Promise.all(list.map(({ Id }) => this.inspect(Id)));
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelReconnect();
    this.#events?.destroy();
    this.#listeners.clear();
  }

  #read(stream: Readable): void {
    this.#events = stream;
    let rest = "";
    stream.on("data", (chunk: Buffer) => {
      const lines = (rest + chunk.toString()).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) if (line.trim()) void this.#onEvent(line);
    });
    const onEnd = () => {
      if (this.#isClosed || this.#events !== stream) return;
      this.#events = undefined;
      this.#world.log.warn("lost the Docker event stream, reconnecting");
      this.#reconnectLater();
    };
    for (const name of ["end", "close", "error"]) stream.on(name, onEnd);
  }

  #reconnectLater(retries = 0): void {
    this.#cancelReconnect = this.#world.clock.after(reconnectMs, () => void this.#reconnect(retries));
  }

  async #reconnect(retries: number): Promise<void> {
    // Containers that were removed during the outage have changed too.
    const before = this.all();
    try {
      await this.follow();
      this.#setProblem(undefined);
      for (const record of [...before, ...this.all()]) this.notify(record);
    } catch (error) {
      this.#world.log.warn("failed to reconnect to the Docker daemon", { error });
      if (retries === quietRetriesMax) this.#setProblem(`container runtime is down: ${errorMessage(error)}`);
      this.#reconnectLater(retries + 1);
    }
  }

  #setProblem(problem: string | undefined): void {
    if (problem === this.problem) return;
    this.problem = problem;
    for (const listener of [...this.#listeners]) listener("");
  }

  async #onEvent(line: string): Promise<void> {
    try {
      const { Action: action = "", Actor: actor } = JSON.parse(line) as { Action?: string; Actor?: { ID?: string } };
      if (!actor?.ID || !relevantActions.has(action)) return;
      const before = this.#records.get(actor.ID);
      const record = (await this.inspect(actor.ID)) ?? before;
      if (record) this.notify(record);
    } catch (error) {
      this.#world.log.warn("failed to handle a Docker event", { error });
    }
  }

  /** Notifies the listeners of a change in the record's sandbox. */
  notify(record: DockerRecord): void {
    const sandboxId = isSandbox(record) ? record.id : record.labels[dockerLabelKeys.sandbox];
    if (sandboxId) for (const listener of [...this.#listeners]) listener(sandboxId);
  }
}
