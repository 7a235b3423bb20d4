/** Builds a node's certificate report for the cluster. */
import { join } from "node:path";
import {
  describeCertificates,
  describeCertificate,
  fingerprintOf,
  type PkiDirectory,
  splitPem,
} from "#lib/pki/index.ts";
import type { CaName, KnownCa, NodeCertificate, NodeCertificates } from "#store/cluster/index.ts";
import { certificatePurposes } from "./purposes.ts";

const caFiles: readonly CaName[] = ["ca", "kubelet-client-ca", "front-proxy-ca", "etcd-ca", "peer-ca"];

/** Reads the `pki` directory of a server or worker. */
export function inspectNodeCertificates(directory: PkiDirectory, node: string): NodeCertificates {
  const of = <T>(name: string, describe: () => T): T => {
    try {
      return describe();
    } catch (error) {
      throw new Error(`${join(directory.path, name)}.crt is damaged`, { cause: error });
    }
  };
  const read = (file: string): string => (directory.has(file) ? directory.read(file) : "");
  const certificates = Object.entries(certificatePurposes).flatMap(([name, { authority, isPublished = false }]) => {
    const certificate = read(`${name}.crt`);
    if (certificate === "") return [];
    const { fingerprint: _, ...input } = of(name, () => describeCertificate(certificate, read(`${authority}.crt`)));
    return [{ name, authority, isPublished, ...input } satisfies NodeCertificate];
  });
  const authorities = caFiles.flatMap((name) => {
    const signing = splitPem(read(`${name}.key`))[0];
    const ownIssuer = certificates.find(({ authority, isPublished }) => authority === name && !isPublished)?.issuer;
    return of(name, () => describeCertificates(read(`${name}.crt`))).map(
      ({ fingerprint, notAfterMs, publicKeyFingerprint }): KnownCa => ({
        name,
        fingerprint,
        notAfterMs,
        // A worker has no CA keys. It assumes that the CA which issued its own certificates is the CA that currently
        // signs.
        signing: signing ? publicKeyFingerprint === fingerprintOf(signing) : fingerprint === ownIssuer,
      }),
    );
  });
  const tokenKeys = splitPem(read("service-account.key")).map((key, index): KnownCa => ({
    name: "service-account",
    fingerprint: fingerprintOf(key),
    notAfterMs: 0,
    signing: index === 0,
  }));
  return { node, authorities: [...authorities, ...tokenKeys], certificates };
}
