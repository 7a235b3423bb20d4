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
import { readEarlierRuns } from "./earlier-runs.ts";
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
  return isOneOff(pod) ? pod.metadata.name! : `${service}-${servicePodsOf(snapshot, service).indexOf(pod) + 1}`;
}

export class ProjectLogs {
  readonly #io: Io;
  readonly #handle: ProjectHandle;
  readonly #settings: LogSettings;
  /** Keyed by the container IDs that are still in a pod's status. */
  #streams = new Map<string, Promise<void>>();
  #isFirst = true;

  constructor(io: Io, handle: ProjectHandle, settings: LogSettings) {
    this.#io = io;
    this.#handle = handle;
    this.#settings = settings;
  }

  /** Prints the runs before the snapshot's containers. A deleted pod has no number, and is shown as the first. */
  async printEarlierRuns(snapshot: ProjectSnapshot): Promise<void> {
    const { services, query } = this.#settings;
    const labels = new Map<string, { name: string; prefix: string }>();
    for await (const record of readEarlierRuns(this.#handle, snapshot, services, query)) {
      if (!labels.has(record.pod)) {
        const pod = snapshot.pods.find(({ metadata }) => metadata.name === record.pod);
        const name = pod ? containerNameOf(snapshot, pod) : `${record.service}-1`;
        labels.set(record.pod, { name, prefix: this.#prefixOf(snapshot, name) });
      }
      const { name, prefix } = labels.get(record.pod)!;
      const time = query.has("timestamps") ? `${record.time} ` : "";
      if (record.type === "line") await this.#io.write(Buffer.from(`${prefix}${time}${record.text}\n`));
      else if (record.exitCode !== 0) this.#io.error(`${name} ${describeExit(record)}\n`);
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
      const prefix = this.#prefixOf(snapshot, containerNameOf(snapshot, pod));
      return [[id, this.#streams.get(id) ?? this.#print(pod, own, prefix)]];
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

  async #print(pod: Pod, query: URLSearchParams, prefix: string): Promise<void> {
    const { client, signal, warn } = this.#handle;
    const lines = new LinePrefixer(prefix);
    try {
      for await (const chunk of readLog(client, pod, query, signal)) await this.#io.write(lines.push(chunk));
    } catch (error) {
      if (!signal.aborted && !isReason(error, "NotFound"))
        warn(`cannot read the log of ${pod.metadata.name}: ${errorMessage(error)}`);
    }
    await this.#io.write(lines.end());
  }
}
