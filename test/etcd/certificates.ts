/** A test CA with server and client certificates, as PEM and as files. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import type { KeyPair } from "#lib/pki/index.ts";

export interface TestCertificates extends AsyncDisposable {
  readonly ca: KeyPair;
  readonly server: KeyPair;
  readonly client: KeyPair;
  /** Signed by another CA. */
  readonly outsider: KeyPair;
  /** Valid, but for another server name. */
  readonly misnamed: KeyPair;
  /** Returns the path of one of these files, such as `ca.pem`, `server.pem` or `server.key`. */
  file(name: string): string;
}

export async function createTestCertificates(): Promise<TestCertificates> {
  const times = { nowMs: Date.now(), validDays: 2 };
  const [ca, otherCa] = await Promise.all([
    createCa({ commonName: "etcd-test-ca", ...times }),
    createCa({ commonName: "other-ca", ...times }),
  ]);
  const names = { dnsNames: ["localhost"], ipAddresses: ["127.0.0.1"] };
  const [server, client, outsider, misnamed] = await Promise.all([
    issueCertificate(ca, { commonName: "server", ...names, usages: ["server", "client"], ...times }),
    issueCertificate(ca, { commonName: "client", usages: ["client"], ...times }),
    issueCertificate(otherCa, { commonName: "client", usages: ["client"], ...times }),
    issueCertificate(ca, { commonName: "server", dnsNames: ["elsewhere"], usages: ["server"], ...times }),
  ]);
  const directory = await mkdtemp(join(tmpdir(), "kubun-etcd-pki-"));
  for (const [name, pair] of Object.entries({ ca, server, client, outsider, misnamed })) {
    await writeFile(join(directory, `${name}.pem`), pair.certificate);
    await writeFile(join(directory, `${name}.key`), pair.key, { mode: 0o600 });
  }
  return {
    ca,
    server,
    client,
    outsider,
    misnamed,
    file: (name) => join(directory, name),
    [Symbol.asyncDispose]: () => rm(directory, { recursive: true }),
  };
}
