/**
 * A server's certificates, in `<data-dir>/pki` (mode 0700, files 0600). They are created at the first start, and
 * reissued when they near expiry or the node's names change.
 */
import { join } from "node:path";
import { type CertificateAuthority, fingerprintOf, parseCa, splitPem } from "./authority.ts";
import {
  type CertificateRequest,
  createCa,
  createKey,
  isCertificateCurrent,
  issueCertificate,
  type KeyPair,
} from "./certificate.ts";
import { describeCertificate } from "./describe.ts";
import type { PkiDirectory } from "./directory.ts";
import { type CaName, caNames, sharedPkiFiles, tokenKeyName } from "./file-names.ts";
import { type CaPemFiles, rotateCa, type RotationStep } from "./rotate-ca.ts";

export interface ClusterPki {
  /** Signs the API server and its clients. */
  readonly ca: CertificateAuthority;
  /** The API server's serving certificate. */
  readonly apiServer: KeyPair;
  /**
   * Sent along with `apiServer`, for pods that read `ca.crt` before the last rotation and never again. Empty if `ca` has
   * not been rotated.
   */
  readonly crossCertificate: string;
  /**
   * Signs both ends of API server-to-kubelet connections. No other client certificate is therefore valid on port 10250,
   * and API clients do not trust kubelet certificates.
   */
  readonly kubeletCa: CertificateAuthority;
  readonly kubeletClient: KeyPair;
  readonly kubeletServer: KeyPair;
  /**
   * Signs only the API server's client certificate for extension API servers, which trust its holder to assert any user
   * in headers.
   */
  readonly frontProxyCa: CertificateAuthority;
  readonly frontProxyClient: KeyPair;
  /** The administrator's client certificate, in the group `system:masters`. */
  readonly admin: KeyPair;
  /** Signs the etcd API's servers and clients. Its clients can read the whole store. */
  readonly etcdCa: CertificateAuthority;
  readonly etcdServer: KeyPair;
  readonly etcdClient: KeyPair;
  /** Signs the certificates for connections between Raft members. */
  readonly peerCa: CertificateAuthority;
  /** Key pair of this server's Raft member. Undefined with an external etcd. */
  readonly peer: KeyPair | undefined;
  /** Private keys for ServiceAccount tokens (ES256, PEM). The first signs, and all verify. */
  readonly tokenKeys: readonly string[];
  /** PEM key that identifies this server and decrypts new CA keys. No snapshot or backup contains it. */
  readonly nodeKey: string;
}

export interface ClusterPkiOptions {
  readonly directory: PkiDirectory;
  readonly nodeName: string;
  /** Names and addresses at which clients reach the API server. */
  readonly apiServerNames: { readonly dnsNames: readonly string[]; readonly ipAddresses: readonly string[] };
  readonly kubeletAddresses: readonly string[];
  readonly etcdAddresses: readonly string[];
  /** Undefined with an external etcd. */
  readonly peer: Omit<CertificateRequest, "nowMs" | "validDays"> | undefined;
  readonly nowMs: number;
  /** If set, missing CAs are an error, because generating new ones would cut this server off from the others. */
  readonly isInCluster?: boolean;
}

/** Common name of the client certificate that API servers present to extension API servers. */
export const frontProxyName = "front-proxy-client";

/**
 * CAs are valid from 1970 to 2070. A small machine's clock can be off by years when the cluster is created, and a CA
 * that is not valid at the real time would lock out every node. Leaf certificates do not need this, because they can
 * simply be reissued.
 */
const authorityTimes = { nowMs: 86_400_000, validDays: 36_525 };
export const crossCertificateFile = "ca-cross.crt";

const leafDays = 365;
/** Certificates are renewed this many days before they expire, at startup or while the node runs. */
export const renewBeforeDays = 60;

export async function loadOrCreateClusterPki(options: ClusterPkiOptions): Promise<ClusterPki> {
  const files = new PkiFiles(options.directory, options.nowMs);
  if (options.isInCluster) files.expectAuthorities();
  const [ca, kubeletCa, frontProxyCa, etcdCa, peerCa] = await Promise.all([
    files.authority("ca"),
    files.authority("kubelet-client-ca"),
    files.authority("front-proxy-ca"),
    files.authority("etcd-ca"),
    files.authority("peer-ca"),
  ]);
  const [apiServer, kubeletServer, kubeletClient, frontProxyClient, admin, etcdServer, etcdClient, peer] =
    await Promise.all([
      files.leaf("apiserver", ca.published, {
        commonName: "kube-apiserver",
        ...options.apiServerNames,
        usages: ["server"],
      }),
      files.leaf("kubelet-server", kubeletCa, {
        commonName: `system:node:${options.nodeName}`,
        organizations: ["system:nodes"],
        dnsNames: [options.nodeName],
        ipAddresses: options.kubeletAddresses,
        usages: ["server"],
      }),
      files.leaf("kubelet-client", kubeletCa, { commonName: "kube-apiserver", usages: ["client"] }),
      files.leaf("front-proxy-client", frontProxyCa, { commonName: frontProxyName, usages: ["client"] }),
      files.leaf("admin", ca, {
        commonName: "kubernetes-admin",
        organizations: ["system:masters"],
        usages: ["client"],
      }),
      files.leaf("etcd-server", etcdCa.published, {
        commonName: options.nodeName,
        dnsNames: [options.nodeName, "localhost"],
        ipAddresses: options.etcdAddresses,
        usages: ["server"],
      }),
      files.leaf("etcd-client", etcdCa, { commonName: "etcdctl", usages: ["client"] }),
      options.peer && files.leaf("peer", peerCa, options.peer),
    ]);
  return {
    ca,
    kubeletCa,
    apiServer,
    crossCertificate: options.directory.has(crossCertificateFile) ? options.directory.read(crossCertificateFile) : "",
    kubeletServer,
    kubeletClient,
    frontProxyCa,
    frontProxyClient,
    admin,
    etcdCa,
    etcdServer,
    etcdClient,
    peerCa,
    peer,
    tokenKeys: splitPem(files.key(tokenKeyName)),
    nodeKey: files.key("node"),
  };
}

/** Returns the files that a joining server needs to issue its own certificates, by name in its `pki` directory. */
export function caFiles(pki: ClusterPki): Readonly<Record<string, string>> {
  const files: Record<string, string> = { [`${tokenKeyName}.key`]: pki.tokenKeys.join("") };
  for (const [name, { trusted, keys }] of Object.entries(casByName(pki))) {
    files[`${name}.crt`] = trusted;
    files[`${name}.key`] = keys;
  }
  return files;
}

export const casByName = (pki: ClusterPki): Readonly<Record<CaName, CertificateAuthority>> => ({
  ca: pki.ca,
  "kubelet-client-ca": pki.kubeletCa,
  "front-proxy-ca": pki.frontProxyCa,
  "etcd-ca": pki.etcdCa,
  "peer-ca": pki.peerCa,
});

/** Creates a replacement for the named CA, or a new ServiceAccount token key, which has no certificate. */
export async function createNextKeyPair(name: CaName | typeof tokenKeyName, nowMs: number): Promise<KeyPair> {
  if (name === tokenKeyName) return { certificate: "", key: createKey().key };
  // Use a unique name, because some software finds a certificate's issuer by name alone.
  const commonName = `${caNames[name]}@${Math.floor(nowMs / 1000)}`;
  return createCa({ commonName, ...authorityTimes });
}

/**
 * Applies one step of a CA rotation. If `next` has no key, the key must already be in the files; returns false if it is
 * not.
 */
export function rotateCaFiles(
  directory: PkiDirectory,
  name: CaName | typeof tokenKeyName,
  { next, step }: { readonly next: Partial<KeyPair> & { readonly certificate: string }; readonly step: RotationStep },
): boolean {
  const files = new PkiFiles(directory, 0);
  const present = files.authorityTexts(name);
  const key = next.key ?? splitPem(present.keys).find((each) => fingerprintOf(each) === ownerOf(next.certificate));
  if (key === undefined) return false;
  const certificate = name === tokenKeyName ? "" : next.certificate;
  files.writeAuthority(name, present, rotateCa(present, { certificate, key }, step));
  return true;
}

/** Returns the public key fingerprint of a certificate or a bare key. */
const ownerOf = (pem: string): string =>
  pem.includes("BEGIN CERTIFICATE") ? describeCertificate(pem, "").publicKeyFingerprint : fingerprintOf(pem);

class PkiFiles {
  readonly #directory: PkiDirectory;
  readonly #nowMs: number;

  constructor(directory: PkiDirectory, nowMs: number) {
    this.#directory = directory;
    this.#nowMs = nowMs;
  }

  expectAuthorities(): void {
    const missing = sharedPkiFiles.filter((file) => !this.#read(file));
    if (missing.length === 0) return;
    throw new Error(
      `${this.#directory.path} lacks ${missing.join(", ")}; copy them from another server or a backup, ` +
        'or run "agent member remove NODE" on another server, then "agent join SERVER --token-file FILE" here',
    );
  }

  async authority(name: CaName): Promise<CertificateAuthority> {
    const { certificates, keys } = this.authorityTexts(name);
    const existing = parseCa(certificates, keys);
    if (existing) return existing;
    if (certificates !== "" && keys !== "") {
      throw new Error(
        `${join(this.#directory.path, name)}.key does not belong to ${name}.crt; restore both from a backup`,
      );
    }
    const made = await createCa({ commonName: caNames[name], ...authorityTimes });
    this.#writePair(name, made);
    return parseCa(made.certificate, made.key)!;
  }

  authorityTexts(name: string): CaPemFiles {
    return { certificates: this.#read(`${name}.crt`) ?? "", keys: this.#read(`${name}.key`) ?? "" };
  }

  /** Orders the writes so that, after a crash at any point, some key still matches a certificate. */
  writeAuthority(name: string, present: CaPemFiles, wanted: CaPemFiles): void {
    if (wanted.certificates === present.certificates && wanted.keys === present.keys) return;
    const dropped = splitPem(present.keys).filter((key) => !wanted.keys.includes(key));
    this.#directory.write(`${name}.key`, wanted.keys + dropped.join(""));
    if (wanted.certificates !== present.certificates) this.#directory.write(`${name}.crt`, wanted.certificates);
    if (dropped.length > 0) this.#directory.write(`${name}.key`, wanted.keys);
  }

  async leaf(
    name: string,
    authority: KeyPair,
    request: Omit<CertificateRequest, "nowMs" | "validDays">,
  ): Promise<KeyPair> {
    const existing = this.#readPair(name);
    const subjectNames = [...(request.dnsNames ?? []), ...(request.ipAddresses ?? [])];
    const { commonName } = request;
    const want = {
      authority: authority.certificate,
      commonName,
      subjectNames,
      nowMs: this.#nowMs,
      marginDays: renewBeforeDays,
    };
    if (existing && isCertificateCurrent(existing, want)) return existing;
    const made = await issueCertificate(authority, { ...request, nowMs: this.#nowMs, validDays: leafDays });
    this.#writePair(name, made);
    return made;
  }

  /** Returns the contents of a key file. Creates the file with one new key if it is missing. */
  key(name: string): string {
    const existing = this.#read(`${name}.key`);
    if (existing) return existing;
    const { key } = createKey();
    this.#directory.write(`${name}.key`, key);
    return key;
  }

  #readPair(name: string): KeyPair | undefined {
    const key = this.#read(`${name}.key`);
    const certificate = this.#read(`${name}.crt`);
    return key && certificate ? { key, certificate } : undefined;
  }

  /** Writes the key first. After a crash between the two writes, the missing certificate is reissued. */
  #writePair(name: string, pair: KeyPair): void {
    this.#directory.write(`${name}.key`, pair.key);
    this.#directory.write(`${name}.crt`, pair.certificate);
  }

  #read(file: string): string | undefined {
    return this.#directory.has(file) ? this.#directory.read(file) : undefined;
  }
}
