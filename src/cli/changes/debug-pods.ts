/** The containers and pods of `agent debug`, with the profiles of KEP-1441. */
import type { Draft } from "#api/index.ts";
import type { Container, Pod, SecurityContext } from "#api/types/core.v1.ts";
import { cloneJson } from "#lib/base/index.ts";
import { parseKeyValueFlag } from "../arguments/lists.ts";
import { UsageError } from "../errors.ts";

interface Profile {
  readonly securityContext?: SecurityContext;
  /** What a node debugging pod shares with its host. */
  readonly host?: "namespaces" | "namespaces and files";
}

const profiles = {
  general: { securityContext: { capabilities: { add: ["SYS_PTRACE"] } }, host: "namespaces and files" },
  baseline: {},
  restricted: {
    securityContext: {
      runAsNonRoot: true,
      allowPrivilegeEscalation: false,
      capabilities: { drop: ["ALL"] },
      seccompProfile: { type: "RuntimeDefault" },
    },
  },
  netadmin: { securityContext: { capabilities: { add: ["NET_ADMIN", "NET_RAW"] } }, host: "namespaces" },
  sysadmin: { securityContext: { privileged: true }, host: "namespaces and files" },
} satisfies Record<string, Profile>;

export interface DebugFlags {
  readonly image?: string;
  readonly imagePullPolicy?: Container["imagePullPolicy"];
  readonly env: readonly string[];
  readonly stdin?: boolean;
  readonly tty?: boolean;
  readonly profile?: keyof typeof profiles;
  readonly argumentsOnly?: boolean;
  readonly setImage: readonly string[];
  readonly sameNode?: boolean;
  readonly shareProcesses?: boolean;
}

const profileOf = ({ profile = "general" }: DebugFlags): Profile => profiles[profile];

/** Sets only the fields given by flags, so that the result can also be merged into a container of a pod copy. */
export function debugContainer(name: string, words: readonly string[], flags: DebugFlags): Container {
  const { image, imagePullPolicy, stdin = false, tty = false } = flags;
  const { securityContext } = profileOf(flags);
  const env = flags.env.map((text) => parseKeyValueFlag("--env", text)).map(([key, value]) => ({ name: key, value }));
  return {
    name,
    stdin,
    tty,
    ...(image && { image }),
    ...(imagePullPolicy && { imagePullPolicy }),
    ...(words.length > 0 && (flags.argumentsOnly ? { args: [...words] } : { command: [...words], args: [] })),
    ...(env.length > 0 && { env }),
    ...(securityContext && { securityContext }),
  };
}

export function nodeDebugPod(
  nodeName: string,
  metadata: Draft<Pod>["metadata"],
  container: Container,
  flags: DebugFlags,
): Draft<Pod> {
  const { host } = profileOf(flags);
  const hasFiles = host === "namespaces and files";
  return {
    metadata,
    spec: {
      nodeName,
      restartPolicy: "Never",
      tolerations: [{ operator: "Exists" }],
      containers: [{ ...container, ...(hasFiles && { volumeMounts: [{ name: "host-root", mountPath: "/host" }] }) }],
      ...(host && { hostNetwork: true, hostPID: true, hostIPC: true }),
      ...(hasFiles && { volumes: [{ name: "host-root", hostPath: { path: "/" } }] }),
    },
  };
}

/**
 * `container` is added, or merged into the container with the same name. The copy then has no labels, so Services send
 * it no traffic, and no probes, so it survives being paused by a debugger. As in kubectl, a copy without `container`
 * differs only in its images.
 */
export function debugCopyOfPod(
  pod: Pod,
  name: string,
  container: Container | undefined,
  flags: DebugFlags,
): Draft<Pod> {
  const { ephemeralContainers: _, nodeName, containers: originals = [], ...spec } = cloneJson(pod.spec);
  const images = new Map(flags.setImage.map((text) => parseKeyValueFlag("--set-image", text)));
  const unknown = [...images.keys()].find((key) => key !== "*" && !originals.some((each) => each.name === key));
  if (unknown !== undefined) throw new UsageError(`--set-image: pod ${pod.metadata.name} has no container ${unknown}`);
  const containers = originals.map((original): Container => {
    const { livenessProbe: _live, readinessProbe: _ready, startupProbe: _started, ...each } = original;
    const image = images.get(each.name) ?? images.get("*") ?? each.image;
    if (container === undefined) return { ...original, image };
    if (each.name !== container.name) return { ...each, image };
    const securityContext = { ...each.securityContext, ...container.securityContext };
    return { ...each, image, ...container, securityContext };
  });
  if (container && !originals.some((each) => each.name === container.name)) containers.push(container);
  const { namespace, labels, annotations } = pod.metadata;
  return {
    metadata: { name, namespace, ...(!container && { labels, annotations }) },
    spec: {
      ...spec,
      containers,
      shareProcessNamespace: flags.shareProcesses ?? spec.shareProcessNamespace ?? (container && !spec.hostPID),
      ...(flags.sameNode && { nodeName }),
    },
  };
}
