/** Builds the Kubernetes objects that run an application, for `agent deploy` and the dashboard. */
import { mapValues } from "#lib/base/index.ts";
import { fnv1a32 } from "../meta/hash.ts";
import type { KubeObject, Manifest } from "../meta/object.ts";
import type { Deployment } from "../types/apps.v1.ts";
import type { Container, PersistentVolumeClaim, Secret, Service } from "../types/core.v1.ts";
import type { Ingress } from "../types/networking.v1.ts";
import { withResilientReplicas } from "./replicas.ts";
import { encodeSecretText } from "./secret-text.ts";
import { imageIdsAnnotation } from "./releases.ts";

export interface Application {
  readonly name: string;
  readonly image: string;
  /** Overrides the image's CMD. */
  readonly args: readonly string[];
  /** Absent if the application does not listen on a port. */
  readonly port: number | undefined;
  /** If empty, the port is reachable only from pods. */
  readonly hosts: readonly string[];
  readonly env: ReadonlyMap<string, string>;
  readonly volumes: readonly { readonly path: string; readonly size: string; readonly storageClass?: string }[];
  /** If absent, the replica count is left unchanged. A new Deployment starts with one. */
  readonly replicas: number | undefined;
  readonly memory: string | undefined;
}

/** `agent deploy` changes only objects with this label. */
export const managedByDeployLabel = { label: "app.kubernetes.io/managed-by", value: "agent-deploy" } as const;

interface ManifestOptions {
  readonly imageIds?: string | undefined;
  /** Makes the Secret with the variables immutable, and names it after its data. */
  readonly hashOf?: (data: object) => string;
}

/** Returns the objects in apply order. */
export function applicationManifestsOf(
  application: Application,
  { imageIds, hashOf }: ManifestOptions = {},
): readonly KubeObject[] {
  const { port, hosts, volumes, args } = application;
  const hidden = args.flatMap((word, index) =>
    hasLiteralPassword(word, index, args) ? [[hiddenArgumentNameOf(index, args), word] as const] : [],
  );
  const env = new Map([...application.env, ...hidden]);
  const secret = env.size > 0 ? secretOf({ ...application, env }, hashOf) : undefined;
  return [
    ...volumes.map((volume) => claimOf(application, volume)),
    ...(secret ? [secret] : []),
    deploymentOf(application, imageIds, secret?.metadata.name),
    ...(port === undefined ? [] : [serviceOf(application, port)]),
    ...(port === undefined || hosts.length === 0 ? [] : [ingressOf(application, port)]),
  ];
}

const metadataOf = (app: string, name = app) => ({
  name,
  labels: { app, [managedByDeployLabel.label]: managedByDeployLabel.value },
});

/**
 * Derives the name from the path alone, so adding other volumes does not orphan the data. The hash distinguishes `/a/b`
 * from `/a-b`.
 */
function volumeName(path: string): string {
  const words = path.toLowerCase().match(/[a-z0-9]+/g) ?? [];
  return [...words.slice(-2).map((word) => word.slice(0, 20)), fnv1a32(path).toString(36)].join("-");
}

function claimOf(
  { name }: Application,
  { path, size, storageClass }: Application["volumes"][number],
): Manifest<PersistentVolumeClaim> {
  return {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: metadataOf(name, `${name}-${volumeName(path)}`),
    spec: {
      accessModes: ["ReadWriteOnce"],
      resources: { requests: { storage: size } },
      ...(storageClass && { storageClassName: storageClass }),
    },
  };
}

/** A variable's name may not be a valid key, as in `ConnectionStrings:Default`. */
const secretKeyOf = (name: string): string =>
  /^[\w-][\w.-]*$/.test(name) ? name : `KUBUN_VALUE_${fnv1a32(name).toString(36).toUpperCase()}`;

/** Variables are often passwords, and viewers can read a Deployment. */
function secretOf({ name, env }: Application, hashOf: ManifestOptions["hashOf"]): Manifest<Secret> {
  const stringData = Object.fromEntries(Array.from(env, ([key, value]) => [secretKeyOf(key), value]));
  const type = { apiVersion: "v1", kind: "Secret" } as const;
  if (hashOf === undefined) return { ...type, metadata: metadataOf(name, `${name}-env`), stringData };
  const data = mapValues(stringData, encodeSecretText);
  return { ...type, metadata: metadataOf(name, `${name}-env-${hashOf(data)}`), immutable: true, data };
}

function deploymentOf(
  application: Application,
  imageIds: string | undefined,
  secretName: string | undefined,
): Manifest<Deployment> {
  const { name, port, replicas } = application;
  const volumes = application.volumes
    .map(({ path }) => volumeName(path))
    .map((volume) => ({ name: volume, persistentVolumeClaim: { claimName: `${name}-${volume}` } }));
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: metadataOf(name),
    spec: {
      ...(replicas === undefined ? {} : { replicas }),
      selector: { matchLabels: { app: name } },
      // Two versions must not write to the same volume. Without volumes, old pods keep serving until the new ones are
      // ready.
      strategy:
        volumes.length > 0
          ? { type: "Recreate" }
          : { type: "RollingUpdate", rollingUpdate: { maxUnavailable: 0, maxSurge: "25%" } },
      // Without a probe, a process that exits immediately would count as ready.
      ...(port === undefined ? { minReadySeconds: 3 } : {}),
      template: withResilientReplicas(
        {
          metadata: { labels: { app: name }, ...(imageIds && { annotations: { [imageIdsAnnotation]: imageIds } }) },
          spec: {
            // A Service `redis` would set REDIS_PORT=tcp://…, which many images read as their own setting.
            enableServiceLinks: false,
            // Same as `docker stop`. Many programs ignore SIGTERM when they run as PID 1.
            terminationGracePeriodSeconds: 10,
            containers: [containerOf(application, secretName)],
            ...(volumes.length > 0 ? { volumes } : {}),
          },
        },
        { app: name },
      ),
    },
  };
}

/** Escapes `$(NAME)` and `$$`, which the kubelet would expand. Docker passes both through unchanged. */
export const escapeEnvReferences = (text: string): string => text.replace(/\$(?=[$(])/g, "$$$$");

const passwordPattern = /(^|\s)--(?!no-)[\w.-]*(pass|password|secret|token)[= ]["']?\w|:\/\/[^\s/:]*:[^\s/$]+@/i;

/** Recognizes the word of a command that has the password of `--password VALUE` or `scheme://user:password@`. */
export function hasLiteralPassword(word: string, index: number, words: readonly string[]): boolean {
  const previous = words[index - 1] ?? "";
  return passwordPattern.test(passwordPattern.test(previous) ? word : `${previous} ${word}`);
}

export const hiddenArgumentPrefix = "KUBUN_VALUE_ARGUMENT_";

/** A rollback with the current variables matches them by name, so a command of another length gets other names. */
const hiddenArgumentNameOf = (index: number, args: readonly string[]): string =>
  `${hiddenArgumentPrefix}${index + 1}_OF_${args.length}`;

function containerOf(
  { name, image, args, port, env, volumes, memory }: Application,
  secretName: string | undefined,
): Container {
  const hideOrEscape = (word: string, index: number): string =>
    hasLiteralPassword(word, index, args) ? `$(${hiddenArgumentNameOf(index, args)})` : escapeEnvReferences(word);
  const aliases = [...env.keys()].filter((key) => secretKeyOf(key) !== key).sort();
  const volumeMounts = volumes.map(({ path }) => ({ name: volumeName(path), mountPath: path }));
  return {
    name,
    image,
    ...(args.length > 0 ? { args: args.map(hideOrEscape) } : {}),
    ...(secretName && { envFrom: [{ secretRef: { name: secretName } }] }),
    ...(aliases.length > 0 && { env: aliases.map((key) => ({ name: key, value: `$(${secretKeyOf(key)})` })) }),
    ...(volumes.length > 0 ? { volumeMounts } : {}),
    ...(memory === undefined ? {} : { resources: { limits: { memory } } }),
    ...(port !== undefined && {
      ports: [{ containerPort: port }],
      readinessProbe: { tcpSocket: { port }, periodSeconds: 2 },
      // Gives the proxies time to stop sending requests before the container receives SIGTERM.
      lifecycle: { preStop: { sleep: { seconds: 1 } } },
    }),
  };
}

function serviceOf({ name }: Application, port: number): Manifest<Service> {
  const spec = { selector: { app: name }, ports: [{ port }] };
  return { apiVersion: "v1", kind: "Service", metadata: metadataOf(name), spec };
}

function ingressOf({ name, hosts }: Application, number: number): Manifest<Ingress> {
  const http = () => ({ paths: [{ path: "/", pathType: "Prefix", backend: { service: { name, port: { number } } } }] });
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "Ingress",
    metadata: metadataOf(name),
    spec: { rules: hosts.map((host) => ({ host, http: http() })) },
  };
}
