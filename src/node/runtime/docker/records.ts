/** Converts Docker's container inspection into the runtime interface's statuses. */
import type { ContainerInspectInfo } from "dockerode";
import type { ContainerStatus, SandboxStatus } from "../types.ts";
import { dockerLabelKeys } from "./create-options.ts";

/** The inspection fields that the runtime uses. */
export interface DockerRecord {
  readonly id: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly createdAtMs: number;
  readonly status: string;
  readonly pid: number;
  readonly startedAtMs: number;
  readonly finishedAtMs: number;
  readonly exitCode: number;
  readonly oomKilled: boolean;
  readonly error: string;
  readonly imageId: string;
  readonly tty: boolean;
}

export function dockerRecordOf(info: ContainerInspectInfo): DockerRecord {
  const { State: state } = info;
  return {
    id: info.Id,
    labels: info.Config.Labels ?? {},
    createdAtMs: timeOf(info.Created),
    status: state.Status,
    pid: state.Pid,
    startedAtMs: timeOf(state.StartedAt),
    finishedAtMs: timeOf(state.FinishedAt),
    exitCode: state.ExitCode,
    oomKilled: state.OOMKilled,
    error: state.Error,
    imageId: info.Image,
    tty: info.Config.Tty,
  };
}

/** Docker's zero time is the year 1. */
const timeOf = (text: string | undefined): number => Math.max(0, Date.parse(text ?? "") || 0);

export const isSandbox = (record: DockerRecord): boolean => record.labels[dockerLabelKeys.type] === "sandbox";
export const isRunning = ({ status }: DockerRecord): boolean => status === "running" || status === "paused";

const parsed = (text: string | undefined): Readonly<Record<string, string>> => JSON.parse(text ?? "{}");

export function sandboxStatusOf(record: DockerRecord, ips: readonly string[]): SandboxStatus {
  return {
    id: record.id,
    podNamespace: record.labels[dockerLabelKeys.podNamespace] ?? "",
    podName: record.labels[dockerLabelKeys.podName] ?? "",
    podUid: record.labels[dockerLabelKeys.podUid] ?? "",
    attempt: Number(record.labels[dockerLabelKeys.attempt] ?? 0),
    state: isRunning(record) ? "ready" : "notReady",
    createdAtMs: record.createdAtMs,
    ips,
    labels: parsed(record.labels[dockerLabelKeys.labels]),
    annotations: parsed(record.labels[dockerLabelKeys.annotations]),
  };
}

export function containerStatusOf(record: DockerRecord): ContainerStatus {
  const state = stateOf(record);
  const exited = state === "exited";
  const neverRan = exited && record.startedAtMs === 0;
  return {
    id: record.id,
    sandboxId: record.labels[dockerLabelKeys.sandbox] ?? "",
    name: record.labels[dockerLabelKeys.name] ?? "",
    attempt: Number(record.labels[dockerLabelKeys.attempt] ?? 0),
    state,
    createdAtMs: record.createdAtMs,
    startedAtMs: neverRan ? record.createdAtMs : record.startedAtMs,
    finishedAtMs: exited ? record.finishedAtMs || record.createdAtMs : 0,
    exitCode: exited ? (neverRan ? 128 : record.exitCode) : 0,
    // Docker reports 128 + signal as the exit code and nothing else.
    signal: 0,
    reason: exited ? reasonOf(record, neverRan) : "",
    message: exited ? record.error : "",
    image: record.labels[dockerLabelKeys.image] ?? "",
    imageId: record.imageId,
    labels: parsed(record.labels[dockerLabelKeys.labels]),
    annotations: parsed(record.labels[dockerLabelKeys.annotations]),
  };
}

/** A container whose start failed stays `created`, with an error. */
function stateOf(record: DockerRecord): ContainerStatus["state"] {
  if (isRunning(record)) return "running";
  if (record.status === "created") return record.error ? "exited" : "created";
  return record.status === "exited" || record.status === "dead" ? "exited" : "unknown";
}

function reasonOf(record: DockerRecord, neverRan: boolean): string {
  if (neverRan) return "StartError";
  if (record.oomKilled) return "OOMKilled";
  return record.exitCode === 0 ? "Completed" : "Error";
}
