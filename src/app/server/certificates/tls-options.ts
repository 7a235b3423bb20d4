/** Adapts `ClusterPki` to each consumer's TLS options. The getters always return the current certificates. */
import type { FrontProxy, KubeletConnectorOptions, ServiceAccountKeys } from "#apiserver/index.ts";
import type { DynamicCertificates } from "#cluster/certificates/index.ts";
import { type ClusterPki, frontProxyName, publicKeyOf } from "#lib/pki/index.ts";
import type { NodeTls } from "../../subprocesses/protocol.ts";

export const apiServerTls = ({ apiServer, crossCertificate, ca }: ClusterPki) => ({
  key: apiServer.key,
  cert: apiServer.certificate + crossCertificate,
  clientCa: ca.trusted,
});

export const kubeletTls = ({ kubeletServer, kubeletClient, kubeletCa, ca }: ClusterPki): NodeTls => ({
  ...kubeletServer,
  client: kubeletClient,
  apiServerCa: kubeletCa.trusted,
  clientCa: ca.trusted,
});

export const kubeletClientTls = (pki: ClusterPki): KubeletConnectorOptions => ({
  get ca() {
    return pki.kubeletCa.trusted;
  },
  get cert() {
    return pki.kubeletClient.certificate;
  },
  get key() {
    return pki.kubeletClient.key;
  },
});

export const frontProxyTls = ({ pki, replaced }: DynamicCertificates): FrontProxy => ({
  name: frontProxyName,
  get clientCa() {
    return pki.ca.trusted;
  },
  get ca() {
    return pki.frontProxyCa.trusted;
  },
  get replaced() {
    return [...replaced];
  },
  get cert() {
    return pki.frontProxyClient.certificate;
  },
  get key() {
    return pki.frontProxyClient.key;
  },
});

export function serviceAccountKeys({ pki, follow }: DynamicCertificates, issuer: string): ServiceAccountKeys {
  const keysOf = ([first, ...others]: readonly string[]): ServiceAccountKeys => ({
    issuer,
    privateKeyPem: first!,
    publicKeyPem: publicKeyOf(first!),
    otherKeyPems: others.map(publicKeyOf),
  });
  const keys = keysOf(pki.tokenKeys);
  follow(["tokenKeys"], () => Object.assign(keys, keysOf(pki.tokenKeys)));
  return keys;
}
