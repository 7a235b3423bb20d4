/**
 * Docker container settings that have no pod field. They are stored as JSON in the annotation
 * `container.kubun.dev/<container name>` (docs/reference/pods.md, docs/internals/applications.md#docker-options).
 */
import { shutdownReason } from "#api/kubun/node-shutdown.ts";
import type { Draft } from "#api/meta/object.ts";
import type { ObjectMeta } from "#api/types/meta.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";

export const containerOptionsPrefix = "container.kubun.dev/";

export interface ContainerOptions {
  /** Overrides the image's `USER`, as in `postgres` or `1000:audio`. `runAsUser` takes precedence. */
  readonly user?: string;
  /** Supplementary groups, looked up in the image's /etc/group. */
  readonly groups?: readonly string[];
  /** Ignores the image's `ENTRYPOINT` or `CMD`. */
  readonly without?: readonly ("entrypoint" | "cmd")[];
  /** Keyed by the names in `ulimitNames`. -1 means unlimited. */
  readonly ulimits?: Readonly<Record<string, { readonly soft: number; readonly hard: number }>>;
  readonly pidsLimit?: number;
  /** Namespaced sysctls. They need not be on the safe list. */
  readonly sysctls?: Readonly<Record<string, string>>;
  /** Mount paths of `hostPath` volumes that are devices, which the container may open. */
  readonly devices?: readonly string[];
  /** Mount paths whose volumes, if empty, are populated with the image's files at that path. */
  readonly fillFromImage?: readonly string[];
  /** Overrides the pod's restart policy `Always`: never restart the container, or restart it only after a failure. */
  readonly restart?: "no" | "on-failure";
  /** Maximum number of restarts with `on-failure`. */
  readonly maxRestarts?: number;
  readonly healthcheck?: HealthcheckOptions;
  /**
   * Pulls the image, but never creates the container. It waits with the reason `imageInspectedReason` instead, and its message
   * is JSON: `{"volumes": ["/data"], "hasHealthcheck": false}`.
   */
  readonly inspectImage?: boolean;
  /**
   * Sets up the pod's volumes for `volumeCommand`, but neither pulls the image nor creates the container. It waits with
   * the reason `volumesMountedReason` instead.
   */
  readonly mountOnly?: boolean;
}

export const volumesMountedReason = "VolumesMounted";

export const imageInspectedReason = "ImageInspected";

/**
 * Docker-style health check: the readiness probe runs frequently until it first succeeds, and failures count only after
 * the start period and all retries.
 */
export interface HealthcheckOptions {
  /** Use the image's `HEALTHCHECK`, if any, instead of the readiness probe. */
  readonly fromImage?: boolean;
  readonly startPeriodSeconds?: number;
  /** This field and the next two override the image's values. */
  readonly intervalSeconds?: number;
  readonly timeoutSeconds?: number;
  readonly retries?: number;
}

/** Indexed by resource number, as in getrlimit(2). */
export const ulimitNames: readonly string[] =
  "cpu fsize data stack core rss nproc nofile memlock as locks sigpending msgqueue nice rtprio rttime".split(" ");

const namespacedSysctl = /^(net\.[\w.-]+|kernel\.(shm|msg)\w+|kernel\.sem|fs\.mqueue\.\w+)$/;

/** Reports whether a sysctl is scoped to the pod's network or IPC namespace rather than the whole host. */
export const isNamespacedSysctl = (name: string): boolean => namespacedSysctl.test(name) && !name.includes("..");

type Test = (value: unknown) => boolean;

/** A local copy, because the problem rules import this file and their browser bundle must not include lib/base. */
const isJsonObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null && !Array.isArray(value);
const isText: Test = (value) => typeof value === "string";
const isCount: Test = (value) => Number.isSafeInteger(value) && (value as number) >= 0;
const isLimit: Test = (value) => value === -1 || isCount(value);
const oneOf =
  (...words: readonly unknown[]): Test =>
  (value) =>
    words.includes(value);
const listOf =
  (test: Test): Test =>
  (value) =>
    Array.isArray(value) && value.every(test);
const mapOf =
  (isKey: (key: string) => boolean, test: Test): Test =>
  (value) =>
    isJsonObject(value) && Object.entries(value).every(([key, each]) => isKey(key) && test(each));
const fieldsOf =
  (tests: Readonly<Record<string, Test>>): Test =>
  (value) =>
    isJsonObject(value) && Object.entries(value).every(([key, each]) => Object.hasOwn(tests, key) && tests[key]!(each));

const tests: Readonly<Record<keyof ContainerOptions, Test>> = {
  user: isText,
  groups: listOf(isText),
  without: listOf(oneOf("entrypoint", "cmd")),
  ulimits: mapOf(
    (name) => ulimitNames.includes(name),
    (value) => isJsonObject(value) && isLimit(value["soft"]) && isLimit(value["hard"]),
  ),
  pidsLimit: isCount,
  sysctls: mapOf(isNamespacedSysctl, isText),
  devices: listOf(isText),
  fillFromImage: listOf(isText),
  restart: oneOf("no", "on-failure"),
  maxRestarts: isCount,
  inspectImage: oneOf(true, false),
  mountOnly: oneOf(true, false),
  healthcheck: fieldsOf({
    fromImage: oneOf(true, false),
    startPeriodSeconds: isCount,
    intervalSeconds: isCount,
    timeoutSeconds: isCount,
    retries: isCount,
  }),
};

/** Returns the options, or an error message. */
export function parseContainerOptions(text: string): ContainerOptions | string {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return "must be JSON";
  }
  if (!isJsonObject(value)) return "must be a JSON object";
  const wrong = Object.entries(value).find(([key, each]) => !fieldsOf(tests)({ [key]: each }))?.[0];
  if (wrong === undefined) return value as ContainerOptions;
  return Object.hasOwn(tests, wrong) ? `has a wrong value for ${wrong}` : `has the unknown key ${wrong}`;
}

/** Returns undefined for a container without options. Validation has already rejected invalid options. */
export function containerOptionsOf(
  { metadata }: { readonly metadata: Pick<ObjectMeta, "annotations"> },
  containerName: string | undefined,
): ContainerOptions | undefined {
  const text = metadata.annotations?.[containerOptionsPrefix + containerName];
  const options = text === undefined ? undefined : parseContainerOptions(text);
  return typeof options === "object" ? options : undefined;
}

/** Reports whether the options prevent restarting a container that exited on its own. */
export function preventsRestart(
  options: ContainerOptions | undefined,
  ended: { readonly exitCode: number; readonly reason: string | undefined; readonly restarts: number },
): boolean {
  // Runtimes report "Unknown" for a container that was lost with its host.
  if (options?.restart === undefined || ["Unknown", "Fenced", shutdownReason].includes(ended.reason ?? ""))
    return false;
  return options.restart === "no" || ended.exitCode === 0 || ended.restarts >= (options.maxRestarts ?? Infinity);
}

/** Callers ask once for each of a pod's volumes, and a tenant chooses the size of the annotation. */
const mountOnlyOptions = new WeakMap<Draft<Pod>, boolean>();

/** Reports whether the pod only holds its volumes, and has never had a container that could write to them. */
export function isMountOnlyPod(pod: Draft<Pod>): boolean {
  const { containers = [], initContainers = [], ephemeralContainers = [] } = pod.spec ?? {};
  return (
    containers.length + initContainers.length + ephemeralContainers.length === 1 &&
    mountOnlyOptions.getOrInsertComputed(pod, () => containerOptionsOf(pod, containers[0]!.name)?.mountOnly === true) &&
    !pod.status?.containerStatuses?.[0]?.containerID
  );
}
