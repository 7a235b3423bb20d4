/** Certificates for tests, made once per process. */
import { listen, type Listener, type ListenOptions } from "#apiserver/index.ts";
import { createCa, issueCertificate, type KeyPair } from "#lib/pki/index.ts";
import type { TestServer } from "./harness.ts";

const nowMs = Date.now();

export interface TestPki {
  readonly ca: KeyPair;
  readonly server: KeyPair;
  readonly admin: KeyPair;
  /** Has the same name, but is signed by another CA. */
  readonly rogue: KeyPair;
}

/** Listens on a free loopback port, with the server certificate from `testPki`. */
export async function listenLocally(
  { server, options }: TestServer,
  more: Partial<ListenOptions> = {},
): Promise<Listener> {
  const { ca, server: own } = await testPki();
  const tls = { key: own.key, cert: own.certificate, clientCa: ca.certificate };
  return listen(server, { hostname: "127.0.0.1", port: 0, tls, log: options.world.log, ...more });
}

let made: Promise<TestPki> | undefined;

export function testPki(): Promise<TestPki> {
  return (made ??= make());
}

export function issueTestCertificate(
  ca: KeyPair,
  commonName: string,
  organizations: readonly string[],
): Promise<KeyPair> {
  return issueCertificate(ca, { commonName, organizations, usages: ["client"], nowMs, validDays: 30 });
}

async function make(): Promise<TestPki> {
  const ca = await createCa({ commonName: "test-ca", nowMs, validDays: 30 });
  const otherCa = await createCa({ commonName: "test-ca", nowMs, validDays: 30 });
  const server = await issueCertificate(ca, {
    commonName: "kube-apiserver",
    dnsNames: ["localhost"],
    ipAddresses: ["127.0.0.1"],
    usages: ["server"],
    nowMs,
    validDays: 30,
  });
  const admin = await issueTestCertificate(ca, "kubernetes-admin", ["system:masters", "another:group"]);
  const rogue = await issueTestCertificate(otherCa, "kubernetes-admin", ["system:masters"]);
  return { ca, server, admin, rogue };
}
