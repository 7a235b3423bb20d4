/** The pod fields that policies depend on. */
import { type Labels, keyOf } from "#api/index.ts";
import type { Container, Pod } from "#api/types/core.v1.ts";
import { canonicalIpsOf, type IpFamily } from "#lib/base/index.ts";
import type { Protocol } from "./protocol.ts";

export interface PodInfo {
  /** `namespace/name`. */
  readonly key: string;
  readonly namespace: string;
  readonly labels: Labels;
  /** Empty for pods that have no address yet, terminal pods, and hostNetwork pods. */
  readonly addresses: readonly string[];
  readonly ports: readonly { readonly name: string; readonly protocol: Protocol; readonly port: number }[];
  readonly isLocal: boolean;
}

/** Returns a pod's facts, with the addresses of one IP family. */
export function podInfoOf(pod: Pod, { nodeName, family }: { nodeName: string; family: IpFamily }): PodInfo {
  const { metadata, spec, status } = pod;
  const isOver = status?.phase === "Succeeded" || status?.phase === "Failed";
  const hasAddress = !isOver && spec?.hostNetwork !== true;
  // Sidecar ports count, but the ports of other init containers do not.
  const sidecars = (spec?.initContainers ?? []).filter(({ restartPolicy }) => restartPolicy === "Always");
  return {
    key: keyOf(pod),
    namespace: metadata.namespace ?? "",
    labels: metadata.labels,
    addresses: hasAddress
      ? canonicalIpsOf(
          (status?.podIPs ?? []).map(({ ip }) => ip),
          family,
        )
      : [],
    ports: [...(spec?.containers ?? []), ...sidecars].flatMap(namedPortsOf),
    isLocal: spec?.nodeName === nodeName,
  };
}

const namedPortsOf = ({ ports = [] }: Container): PodInfo["ports"] =>
  ports.flatMap(({ name, protocol, containerPort }) =>
    name ? [{ name, protocol: (protocol ?? "TCP") as Protocol, port: containerPort }] : [],
  );

/** Strips the fields that `podInfoOf` ignores, to save memory in large clusters. */
export function trimPodForPolicy({ metadata, spec, status }: Pod): Pod {
  const { namespace, name, uid, resourceVersion, labels } = metadata;
  const slim = ({ name: container, ports, restartPolicy }: Container): Container => ({
    name: container,
    ...(ports?.some((port) => port.name) ? { ports } : {}),
    ...(restartPolicy === undefined ? {} : { restartPolicy }),
  });
  return {
    metadata: { namespace, name, uid, resourceVersion, labels },
    spec: {
      nodeName: spec?.nodeName,
      hostNetwork: spec?.hostNetwork,
      containers: (spec?.containers ?? []).map(slim),
      initContainers: (spec?.initContainers ?? []).map(slim),
    },
    status: { phase: status?.phase, podIPs: status?.podIPs },
  } as Pod;
}
