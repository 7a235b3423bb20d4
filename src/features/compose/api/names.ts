/** The names and labels that identify a project's objects. */
import { fnv1a32, type KubeObject } from "#api/index.ts";
import {
  anonymousVolumeAnnotation,
  composeProjectLabel,
  composeReplicasAnnotation,
  composeVariablesLabel,
  restartedAtAnnotation,
  skippedJobAnnotation,
  stoppedNodeLabel,
} from "#api/application/index.ts";

export const composeLabels = {
  project: composeProjectLabel,
  /** The label holds the result of `toDnsLabel`. The annotation with the same key holds the name from the file. */
  service: "compose.kubun.dev/service",
  /** Pods from `agent compose run` have this label instead of `service`, so that they receive no traffic. */
  oneOff: "compose.kubun.dev/one-off",
  /** The Jobs of a scheduled service have this label instead of `project` and `service`. */
  scheduledRun: "compose.kubun.dev/scheduled-run",
  /** The Secret of `agent compose env` has this label instead of `project`, so `down` and releases leave it alone. */
  variablesOf: composeVariablesLabel,
  stopped: stoppedNodeLabel,
} as const;

export const composeAnnotations = {
  /** A pod is up to date if its hash and restart time match its workload's template. */
  templateHash: "compose.kubun.dev/template-hash",
  restartedAt: restartedAtAnnotation,
  /** Comma-separated services that must be stopped after this workload. */
  dependsOn: "compose.kubun.dev/depends-on",
  /** Comma-separated `SERVICE=CONDITION` pairs that `start` waits for. */
  awaits: "compose.kubun.dev/wait-for",
  replicas: composeReplicasAnnotation,
  /** On a workload, its `ImageInfo` as JSON. */
  image: "compose.kubun.dev/image",
  anonymousVolumeOf: anonymousVolumeAnnotation,
  /** On the project's settings: the `HostCheckout` that its relative paths lead to, as JSON. */
  hostCheckout: "compose.kubun.dev/host-checkout",
  skipped: skippedJobAnnotation,
  /** Comma-separated services whose replacement also restarts this workload. */
  restartsWith: "compose.kubun.dev/restarts-with",
} as const;

/** Leaves space for suffixes such as `-ports`, and for ReplicaSet hashes. */
const lengthMax = 45;

/** Returns a DNS label, such as `my-db` for `my_db`. */
export function toDnsLabel(name: string): string {
  const words = name
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, "-")
    .replace(/^-|-$/g, "");
  const label = /^[a-z]/.test(words) ? words : `x${words}`;
  return label.length <= lengthMax ? label : `${label.slice(0, lengthMax - 8)}-${shortHash(name)}`;
}

/** Not for anything secret, because it is easy to reverse. */
export const shortHash = (value: unknown): string => fnv1a32(JSON.stringify(value)).toString(36);

/** Returns the Compose service name that a pod or another object belongs to. */
export const composeServiceOf = ({ metadata }: KubeObject): string | undefined =>
  metadata.annotations?.[composeLabels.service];

export const projectSelector = (project: string): string => `${composeLabels.project}=${projectLabel(project)}`;

/** A project name may end with `_` or be long, but a label value may not. */
export const projectLabel = (project: string): string =>
  project.length <= 63 && /[a-z0-9]$/.test(project) ? project : `${toDnsLabel(project)}-${shortHash(project)}`;

/** Maps a Windows path such as `C:\Users\me` to `/c/Users/me`, as Docker does. Other paths are unchanged. */
export function pathOnNode(path: string): string {
  const [, drive, rest = ""] = /^([A-Za-z]):([\\/].*)$/s.exec(path) ?? [];
  return drive === undefined ? path : `/${drive.toLowerCase()}${rest.replaceAll("\\", "/")}`;
}
