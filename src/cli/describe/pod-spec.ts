/** Containers, probes and volumes, for pods and pod templates. */
import { formatQuantity, isSidecar, parseTime, tryParseQuantity } from "#api/index.ts";
import type {
  Container,
  ContainerState,
  ContainerStatus,
  EnvFromSource,
  EnvVar,
  PodSpec,
  PodTemplateSpec,
  Probe,
  Toleration,
  Volume,
} from "#api/types/core.v1.ts";
import {
  annotationLines,
  fieldsBlock,
  type DescribeLine,
  keyValueLines,
  formatTimeWithAge,
  fieldNameToTitle,
  type DescribeValue,
} from "./text.ts";

export function podTemplateLines(template: PodTemplateSpec | undefined): readonly DescribeLine[] {
  const { metadata, spec } = template ?? {};
  const annotations = annotationLines(metadata?.annotations);
  return [
    ["Labels", keyValueLines(metadata?.labels)],
    ["Annotations", annotations.length > 0 ? annotations : undefined],
    ["Service Account", spec?.serviceAccountName],
    ...(spec ? podSpecLines(spec) : []),
    ["Node-Selectors", keyValueLines(spec?.nodeSelector)],
    ["Tolerations", tolerationLines(spec?.tolerations)],
  ];
}

interface StatusesOf {
  readonly init?: readonly ContainerStatus[];
  readonly main?: readonly ContainerStatus[];
  readonly ephemeral?: readonly ContainerStatus[];
  readonly nowMs: number;
}

/** Describes containers and volumes, and with `statuses` also the state of the containers. */
export function podSpecLines(spec: PodSpec, statuses?: StatusesOf): readonly DescribeLine[] {
  const blocks = (containers: readonly Container[], own: readonly ContainerStatus[] | undefined): DescribeValue =>
    fieldsBlock(
      ...containers.map((container): DescribeLine => {
        const status = own?.find((each) => each.name === container.name);
        return [container.name, fieldsBlock(...containerLines(container, status, statuses?.nowMs))];
      }),
    );
  const { initContainers = [], containers = [], volumes = [] } = spec;
  return [
    ["Init Containers", initContainers.length > 0 ? blocks(initContainers, statuses?.init) : undefined],
    ["Containers", blocks(containers, statuses?.main)],
    ["Ephemeral Containers", spec.ephemeralContainers && blocks(spec.ephemeralContainers, statuses?.ephemeral)],
    [
      "Volumes",
      fieldsBlock(...volumes.map((volume): DescribeLine => [volume.name, fieldsBlock(...volumeLines(volume))])),
    ],
  ];
}

function containerLines(
  container: Container,
  status: ContainerStatus | undefined,
  nowMs: number | undefined,
): readonly DescribeLine[] {
  const ports = (container.ports ?? []).map(
    ({ containerPort, protocol = "TCP", name, hostPort }) =>
      `${containerPort}/${protocol}${name ? ` (${name})` : ""}${hostPort ? ` on host port ${hostPort}` : ""}`,
  );
  const some = (list: readonly string[]) => (list.length > 0 ? list : undefined);
  return [
    ["Kind", isSidecar(container) ? "sidecar (runs as long as the pod)" : undefined],
    ["Container ID", status?.containerID || undefined],
    ["Image", container.image],
    ["Image ID", status?.imageID || undefined],
    [ports.length > 1 ? "Ports" : "Port", some(ports)],
    ["Command", some(container.command ?? [])],
    ["Args", some(container.args ?? [])],
    ...(status && nowMs !== undefined ? statusLines(status, nowMs) : []),
    ["Limits", some(resourceLines(container.resources?.limits))],
    ["Requests", some(resourceLines(container.resources?.requests))],
    ["Liveness", container.livenessProbe && formatProbe(container.livenessProbe)],
    ["Readiness", container.readinessProbe && formatProbe(container.readinessProbe)],
    ["Startup", container.startupProbe && formatProbe(container.startupProbe)],
    ["Environment Variables from", some((container.envFrom ?? []).map(formatEnvFrom))],
    ["Environment", some((container.env ?? []).map(formatEnv))],
    [
      "Mounts",
      some(
        (container.volumeMounts ?? [])
          .toSorted((a, b) => (a.mountPath < b.mountPath ? -1 : 1))
          .map(
            ({ mountPath, name, readOnly, subPath }) =>
              `${mountPath} from ${name}${subPath ? ` at ${subPath}` : ""} (${readOnly ? "ro" : "rw"})`,
          ),
      ),
    ],
  ];
}

function statusLines(status: ContainerStatus, nowMs: number): readonly DescribeLine[] {
  return [
    ["State", containerStateLines(status.state ?? {}, nowMs)],
    ["Last State", hasState(status.lastState) ? containerStateLines(status.lastState ?? {}, nowMs) : undefined],
    ["Ready", status.ready ? "True" : "False"],
    ["Restart Count", String(status.restartCount ?? 0)],
  ];
}

function hasState(state: ContainerState | undefined): boolean {
  return state?.running !== undefined || state?.terminated !== undefined || state?.waiting !== undefined;
}

/** Returns the state of a container, with its reason and start time. */
export function containerStateLines(state: ContainerState, nowMs: number): readonly string[] {
  const { running, terminated, waiting } = state;
  if (running) return [`Running since ${formatTimeWithAge(running.startedAt, nowMs) ?? "just now"}`];
  if (terminated) {
    const { exitCode, finishedAt, message, reason, signal, startedAt } = terminated;
    const ranMs = (parseTime(finishedAt) ?? 0) - (parseTime(startedAt) ?? 0);
    return [
      "Terminated",
      `Reason: ${reason ?? "unknown"}`,
      `Exit Code: ${exitCode}${signal ? ` (signal ${signal})` : ""}`,
      `finished ${formatTimeWithAge(finishedAt, nowMs) ?? "at an unknown time"}${startedAt ? `, ran ${Math.round(ranMs / 1000)}s` : ""}`,
      ...(message ? message.trim().split("\n") : []),
    ];
  }
  if (waiting) {
    return [
      "Waiting",
      `Reason: ${waiting.reason ?? "not started yet"}`,
      ...(waiting.message ? [waiting.message.trim()] : []),
    ];
  }
  return ["Waiting: not started yet"];
}

export function resourceLines(list: Readonly<Record<string, string>> | undefined): readonly string[] {
  return Object.entries(list ?? {}).map(([name, text]) => {
    const quantity = tryParseQuantity(text);
    return `${name}: ${quantity ? formatQuantity(quantity) : text}`;
  });
}

export function formatProbe(probe: Probe): string {
  const { initialDelaySeconds = 0, timeoutSeconds = 1, periodSeconds = 10 } = probe;
  const { successThreshold = 1, failureThreshold = 3 } = probe;
  return (
    `${probeTarget(probe)} delay=${initialDelaySeconds}s timeout=${timeoutSeconds}s ` +
    `period=${periodSeconds}s #success=${successThreshold} #failure=${failureThreshold}`
  );
}

function probeTarget({ exec, grpc, httpGet, tcpSocket }: Probe): string {
  if (exec) return `exec [${(exec.command ?? []).join(" ")}]`;
  if (httpGet) {
    const { scheme = "HTTP", host = "", port, path = "/" } = httpGet;
    return `http-get ${scheme.toLowerCase()}://${host}:${port}${path}`;
  }
  if (tcpSocket) return `tcp-socket ${tcpSocket.host ?? ""}:${tcpSocket.port}`;
  if (grpc) return `grpc :${grpc.port} ${grpc.service ?? ""}`.trim();
  return "unknown";
}

function formatEnv({ name, value, valueFrom }: EnvVar): string {
  if (!valueFrom) return `${name}: ${value ?? ""}`;
  const { configMapKeyRef, fieldRef, resourceFieldRef, secretKeyRef } = valueFrom;
  const optional = (configMapKeyRef ?? secretKeyRef)?.optional ? ", if there is one" : "";
  if (configMapKeyRef) return `${name}: <key ${configMapKeyRef.key} of configmap ${configMapKeyRef.name}${optional}>`;
  if (secretKeyRef) return `${name}: <key ${secretKeyRef.key} of secret ${secretKeyRef.name}${optional}>`;
  if (fieldRef) return `${name}: <${fieldRef.fieldPath}>`;
  if (resourceFieldRef) return `${name}: <${resourceFieldRef.resource} of the container>`;
  return `${name}: <unknown source>`;
}

function formatEnvFrom({ configMapRef, prefix, secretRef }: EnvFromSource): string {
  const source = configMapRef ? `configmap ${configMapRef.name}` : `secret ${secretRef?.name ?? ""}`;
  const optional = (configMapRef ?? secretRef)?.optional ? ", if there is one" : "";
  return `${source}${prefix ? `, with the prefix ${prefix}` : ""}${optional}`;
}

function volumeLines(volume: Volume): readonly DescribeLine[] {
  const { name: _, ...sources } = volume;
  const [type = "unknown", source] = Object.entries(sources)[0] ?? [];
  const details = Object.entries((source ?? {}) as Record<string, unknown>)
    .filter(([, value]) => typeof value !== "object")
    .map(([key, value]): DescribeLine => [
      fieldNameToTitle(key).replaceAll(" ", ""),
      /mode$/i.test(key) ? octal(Number(value)) : String(value),
    ]);
  const projected = volume.projected?.sources?.map(formatProjection);
  return [
    ["Type", fieldNameToTitle(type).replaceAll(" ", "")],
    ...details,
    ...(projected ? ([["Sources", projected]] as const) : []),
  ];
}

/** Formats file modes as octal numbers: 420 becomes 0644. */
function octal(mode: number): string {
  return mode.toString(8).padStart(4, "0");
}

function formatProjection(source: object): string {
  const [kind = "", value = {}] = Object.entries(source)[0] ?? [];
  const { expirationSeconds, name } = value as { readonly name?: string; readonly expirationSeconds?: number };
  if (kind === "serviceAccountToken") return `service account token, renewed within ${expirationSeconds}s`;
  return kind === "downwardAPI" ? "downward API" : `${kind.toLowerCase()} ${name ?? ""}`.trim();
}

export function tolerationLines(tolerations: readonly Toleration[] | undefined): readonly string[] {
  return (tolerations ?? []).map(({ effect, key, operator, tolerationSeconds, value }) => {
    const what = `${key ?? ""}${value ? `=${value}` : ""}${effect ? `:${effect}` : ""}`;
    const always = operator === "Exists" && key !== undefined ? " op=Exists" : "";
    return `${what === "" ? "everything" : what}${always}${tolerationSeconds === undefined ? "" : ` for ${tolerationSeconds}s`}`;
  });
}
