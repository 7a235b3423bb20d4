/** Issues certificates for Ingress hosts, from the cluster's ingress CA or from an ACME server. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { untrustedAcmeMessage } from "../../api/untrusted-acme.ts";
import type { Clock, World } from "#lib/base/index.ts";
import { fetchOutside } from "#lib/base/io.ts";
import { constrainCa, createCa, createSigningRequest, issueCertificate } from "#lib/pki/index.ts";
import { type AccountKey, AcmeClient, createAccountKey, thumbprintOf } from "../../acme/index.ts";
import {
  orderedHostsOf,
  type AcmeSettings,
  type CertificatePair,
  type HostCertificateIssuer,
  type IssuedCertificate,
} from "../../controllers/ingress/host-certificates.ts";
import type { DnsZone } from "./acme-dns-file.ts";
import { type IngressPorts, isChallengeServed } from "./challenge-check.ts";
import { publishTxtRecords, findDnsZone } from "./dns-records.ts";

const caValidDays = 3_650;
/** Browsers reject certificates that are valid for more than 398 days. */
const certificateDays = 365;
const requestMsMax = 30_000;

export interface LocalIngressNode extends IngressPorts {
  readonly name: string;
  /**
   * Address for clients on this machine. If `--bind` is a loopback address, the ports are not open on the InternalIP.
   */
  readonly address: string;
}

export function hostCertificateIssuer(
  world: World,
  own: LocalIngressNode,
  zones: readonly DnsZone[],
): HostCertificateIssuer {
  const { clock } = world;
  return {
    createCa: (domains) => createIngressCa(clock, domains),
    constrainCa: ({ cert: certificate, key }, domains) => constrainCa({ certificate, key }, domains),
    async sign(ca, hosts) {
      const request = { commonName: hosts[0]!.slice(0, 64), dnsNames: hosts, usages: ["server"] as const };
      const authority = ca
        ? { certificate: ca.cert, key: ca.key }
        : await createCa({
            commonName: "kubun: domain not in kubun.dev/ca-domains",
            nowMs: clock.now(),
            validDays: caValidDays,
          });
      const made = await issueCertificate(authority, { ...request, nowMs: clock.now(), validDays: certificateDays });
      return issued(made.certificate + authority.certificate, made.key);
    },
    problemOf({ cert, key }, hosts) {
      try {
        const certificate = new X509Certificate(cert);
        if (!certificate.checkPrivateKey(createPrivateKey(key))) return "the key does not match the certificate";
        if (Date.parse(certificate.validTo) < clock.now()) return `the certificate expired at ${certificate.validTo}`;
        const other = hosts.find((host) => certificate.checkHost(host.replace("*", "any")) === undefined);
        return other && `the certificate is not for ${other}`;
      } catch {
        return "tls.crt and tls.key are not a PEM certificate and key";
      }
    },
    problemOfCa({ ca, crl }) {
      try {
        void new X509Certificate(ca);
        createSecureContext({ ca, crl });
        return undefined;
      } catch {
        return "ca.crt or ca.crl is not valid PEM";
      }
    },
    dnsBlockerOf(host, namespace) {
      const zone = findDnsZone(zones, host);
      if (zone === undefined)
        return `it needs DNS-01, and no zone in --acme-dns-config on the server ${own.name} covers ${host}`;
      if (!host.startsWith("*") || zone.wildcardsFor.includes(namespace)) return undefined;
      return `wildcardsFor of the zone ${zone.name} in --acme-dns-config does not include the namespace ${namespace}`;
    },
    publish: (records) => publishTxtRecords(world, zones, records),
    createAccount: async () => JSON.stringify(await createAccountKey()),
    thumbprint: (account) => thumbprintOf(accountOf(account)),
    isAnswered: ({ name, address }, probe) => isChallengeServed(own, name === own.name ? own.address : address, probe),
    async order(acme, account, all, challenge) {
      const hosts = orderedHostsOf(all);
      const client = createAcmeClient(clock, acme, account);
      const { key, request } = await createSigningRequest(hosts);
      return issued(await client.order(hosts, request, challenge), key);
    },
  };
}

/** A replacement has the ID of its rotation in its name, because some clients find an issuer by name alone. */
export async function createIngressCa(
  clock: Clock,
  domains: readonly string[],
  rotationId = "",
): Promise<CertificatePair> {
  const commonName = `kubun Ingresses ${rotationId}`.trim();
  const authority = await createCa({ commonName, nowMs: clock.now(), validDays: caValidDays });
  return { cert: await constrainCa(authority, domains), key: authority.key };
}

export function createAcmeClient(
  clock: Clock,
  { email, server, externalAccount }: AcmeSettings,
  account: string,
): AcmeClient {
  const send = (request: Request) =>
    fetchOutside(request, { signal: AbortSignal.timeout(requestMsMax) }).catch((error: NodeJS.ErrnoException) => {
      if (!/SELF_SIGNED|UNABLE_TO_(VERIFY|GET_ISSUER)/.test(error.code ?? "")) throw error;
      throw new Error(untrustedAcmeMessage, { cause: error });
    });
  return new AcmeClient({ directory: server, email, accountKey: accountOf(account), externalAccount, send, clock });
}

const accountOf = (text: string): AccountKey => JSON.parse(text) as AccountKey;

const issued = (cert: string, key: string): IssuedCertificate => ({
  cert,
  key,
  notAfterMs: Date.parse(new X509Certificate(cert).validTo),
});
