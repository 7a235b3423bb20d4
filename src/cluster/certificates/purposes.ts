/** The certificates of servers and workers, by file name without extension. */
import { lookupTable } from "#lib/base/index.ts";
import type { CaName } from "#store/cluster/index.ts";

interface Purpose {
  readonly authority: CaName;
  readonly purpose: string;
  readonly isPublished?: boolean;
}

export const certificatePurposes = lookupTable<Purpose>({
  apiserver: { authority: "ca", purpose: "API server", isPublished: true },
  admin: { authority: "ca", purpose: "administrator, in admin.kubeconfig" },
  kubelet: { authority: "ca", purpose: "kubelet as a client of the API" },
  proxy: { authority: "ca", purpose: "Service proxy as a client of the API" },
  dns: { authority: "ca", purpose: "DNS as a client of the API" },
  "kubelet-server": { authority: "kubelet-client-ca", purpose: "kubelet" },
  "kubelet-client": { authority: "kubelet-client-ca", purpose: "API server as a client of kubelets" },
  "front-proxy-client": { authority: "front-proxy-ca", purpose: "API server as a client of extension servers" },
  "etcd-server": { authority: "etcd-ca", purpose: "etcd API", isPublished: true },
  "etcd-client": { authority: "etcd-ca", purpose: "client of the etcd API" },
  peer: { authority: "peer-ca", purpose: "connections between servers" },
});

export const certificatePurposeOf = (name: string): string => certificatePurposes[name]?.purpose ?? "";
