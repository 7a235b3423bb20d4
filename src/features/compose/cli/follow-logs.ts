/** Streams a project's container logs to one terminal, prefixing each line with its container name. */
import { isReason } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { readLog } from "#cli/connection/index.ts";
import type { Io } from "#cli/index.ts";
import { LinePrefixer } from "#cli/output/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { describeExit } from "#features/monitoring/cli/public.ts";
import {
  isOneOff,
  ProjectObserver,
  servicePodsOf,
  composeServiceOf,
  type ProjectHandle,
  type ProjectSnapshot,
} from "../api/index.ts";
import { readProjectLogHistory } from "./log-history.ts";
import { colored } from "./project.ts";

export interface LogSettings {
  /** An empty list means all services. */
  readonly services: readonly string[];
  /** `pods/log` parameters for the containers that exist at the start. Later containers are shown in full. */
  readonly query: URLSearchParams;
  readonly hasPrefix: boolean;
  readonly hasColor: boolean;
}

const colors = [36, 33, 32, 35, 34];

/** Returns a name such as `web-2`. A service's oldest pod is number 1. */
export function containerNameOf(snapshot: Pick<ProjectSnapshot, "pods">, pod: Pod): string {
  const service = composeServiceOf(pod) ?? "";
  return isOneOff(pod) ? pod.metadata.name : `${service}-${servicePodsOf(snapshot, service).indexOf(pod) + 1}`;
}

export class ProjectLogs {
  readonly #io: Io;
  readonly #handle: ProjectHandle;
  readonly #settings: LogSettings;
  /** Keyed by the container IDs that are still in a pod's status. */
  #streams = new Map<string, Promise<void>>();
  /** For each pod, the restart count of the first run that is not fully printed, and the time of its history's last line. */
  readonly #positions = new Map<string, { readonly nextRun: number; readonly time?: string | undefined }>();
  #isFirst = true;

  constructor(io: Io, handle: ProjectHandle, settings: LogSettings) {
    this.#io = io;
    this.#handle = handle;
    this.#settings = settings;
  }

  /** Prints all runs up to now, where `update` continues. A deleted pod has no number, and is shown as the first. */
  async printHistory(snapshot: ProjectSnapshot): Promise<void> {
    const { services, query } = this.#settings;
    const labels = new Map<string, { name: string; prefix: string }>();
    const statuses = new Map(
      snapshot.pods.map(({ metadata, status }) => [metadata.name, status?.containerStatuses?.[0]]),
    );
    for (const [pod, status] of statuses) this.#positions.set(pod, { nextRun: status?.restartCount ?? 0 });
    for await (const record of readProjectLogHistory(this.#handle, snapshot, services, query)) {
      if (!labels.has(record.pod)) {
        const pod = snapshot.pods.find(({ metadata }) => metadata.name === record.pod);
        const name = pod ? containerNameOf(snapshot, pod) : `${record.service}-1`;
        labels.set(record.pod, { name, prefix: this.#prefixOf(snapshot, name) });
      }
      const { name, prefix } = labels.get(record.pod)!;
      const status = statuses.get(record.pod);
      const isCurrent = status?.name === record.container && record.restartCount >= (status.restartCount ?? 0);
      const time = query.has("timestamps") ? `${record.time} ` : "";
      if (record.type === "line") await this.#io.write(Buffer.from(`${prefix}${time}${record.text}\n`));
      else if (record.exitCode !== 0 && !isCurrent) this.#io.error(`${name} ${describeExit(record)}\n`);
      if (status && status.name !== record.container) continue;
      this.#positions.set(
        record.pod,
        record.type === "line"
          ? { nextRun: record.restartCount, time: record.time }
          : { ...this.#positions.get(record.pod), nextRun: record.restartCount + 1 },
      );
    }
  }

  /** Starts streaming the containers that are new in this snapshot. */
  update(snapshot: ProjectSnapshot): void {
    const { query } = this.#settings;
    const own = new URLSearchParams(
      [...query].filter(([key]) => this.#isFirst || key === "follow" || key === "timestamps"),
    );
    const streams = this.#podsOf(snapshot).flatMap((pod): [string, Promise<void>][] => {
      const id = pod.status?.containerStatuses?.[0]?.containerID;
      if (id === undefined) return [];
      return [[id, this.#streams.get(id) ?? this.#print(snapshot, pod, own)]];
    });
    this.#streams = new Map(streams);
    this.#isFirst = false;
  }

  /** Resolves when all started streams have ended. */
  async drained(): Promise<void> {
    await Promise.all(this.#streams.values());
  }

  /** Streams logs until `check` returns a value other than undefined. */
  follow<T>(check: (snapshot: ProjectSnapshot) => T | undefined): Promise<T> {
    return new ProjectObserver(this.#handle).until((snapshot) => {
      this.update(snapshot);
      return check(snapshot);
    });
  }

  #podsOf({ pods }: ProjectSnapshot): readonly Pod[] {
    const { services } = this.#settings;
    return pods.filter((pod) => !isOneOff(pod) && (services.length === 0 || services.includes(composeServiceOf(pod)!)));
  }

  #prefixOf(snapshot: ProjectSnapshot, name: string): string {
    const { hasPrefix, hasColor } = this.#settings;
    const names = this.#podsOf(snapshot).map((pod) => containerNameOf(snapshot, pod));
    const width = Math.max(0, ...names.map(({ length }) => length));
    return hasPrefix
      ? colored(hasColor, colors.at(names.indexOf(name) % colors.length)!, `${name.padEnd(width)}  | `)
      : "";
  }

  async #print(snapshot: ProjectSnapshot, pod: Pod, query: URLSearchParams): Promise<void> {
    const { client, signal, warn } = this.#handle;
    const name = containerNameOf(snapshot, pod);
    const run = pod.status?.containerStatuses?.[0]?.restartCount ?? 0;
    const { nextRun = run, time } = this.#positions.get(pod.metadata.name) ?? {};
    if (run > nextRun)
      warn(`${name} restarted before all of its log was read; run "agent compose logs" to see the rest`);
    this.#positions.set(pod.metadata.name, { nextRun: run + 1 });
    const lines = new LinePrefixer(this.#prefixOf(snapshot, name));
    try {
      for await (const chunk of readLog(client, pod, query, signal, time)) await this.#io.write(lines.push(chunk));
    } catch (error) {
      if (!signal.aborted && !isReason(error, "NotFound"))
        warn(`cannot read the log of ${pod.metadata.name}: ${errorMessage(error)}`);
    }
    await this.#io.write(lines.end());
  }
}
