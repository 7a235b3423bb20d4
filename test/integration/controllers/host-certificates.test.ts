/** Tests certificates for Ingress hosts against the real API server. A test function replaces the ACME server. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { AcmeError } from "#features/ingress/acme/protocol.ts";
import { resourceReferences } from "#api/client/index.ts";
import type { Draft } from "#api/index.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { hostCertificateIssuer } from "#features/ingress/app/certificates/host-certificates.ts";
import { certificatePairOf, encodeSecretData } from "#features/ingress/controllers/ingress/certificate-secrets.ts";
import type { HostCertificateIssuer } from "#features/ingress/controllers/ingress/host-certificates.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { startCluster } from "./cluster.ts";

const resources = resourceReferences;

const ingress = (name: string, host: string): Draft<Ingress> => ({
  metadata: { namespace: "default", name },
  spec: { ingressClassName: "kubun", rules: [{ host }] },
});

/** `beforeSigning` can delay the cluster's CA. */
async function start(order: HostCertificateIssuer["order"], beforeSigning?: (host: string) => Promise<unknown>) {
  const world = createSystemWorld({ level: "error" });
  /** `<type> <address>` for each request to a node. */
  const asked: string[] = [];
  const isAnswered: HostCertificateIssuer["isAnswered"] = async ({ address }, { type }) =>
    !!asked.push(`${type} ${address}`);
  const issuer = hostCertificateIssuer(world, { name: "n1", address: "", httpPort: 0, httpsPort: 0 }, []);
  const sign: HostCertificateIssuer["sign"] = async (authority, hosts) => {
    await beforeSigning?.(hosts[0]!);
    return issuer.sign(authority, hosts);
  };
  const hostCertificates = {
    ...issuer,
    sign,
    order,
    isAnswered,
  };
  const controllerOptions = { hostCertificates, ingress: { ports: [80, 443], userOfPort: () => undefined } };
  const cluster = await startCluster({ world, controllers: true, controllerOptions });
  const classes = cluster.informers.informer(resources.ingressClasses);
  const secrets = cluster.informers.informer(resources.secrets);
  const events = cluster.informers.informer(resources.events);
  await cluster.until(() => classes.get("kubun"), classes);
  const issuerOf = (host: string) =>
    secrets.get(`default/${host}-kubun-tls`)?.metadata.annotations?.["kubun.dev/issuer"];
  return Object.assign(cluster, {
    asked,
    signed: (host: string, issuer: string) => cluster.until(() => issuerOf(host) === issuer, secrets),
    event: (reason: string) => cluster.until(() => [...events.list()].find((each) => each.reason === reason), events),
  });
}

test("when HTTP-01 fails, TLS-ALPN-01 is tried; meanwhile, other hosts get cluster-issued certificates", async () => {
  const validated = Promise.withResolvers<void>();
  const published = Promise.withResolvers<void>();
  await using cluster = await start(async (_acme, _account, [host], challenge) => {
    if (challenge.type !== "tls-alpn-01") throw new Error("port 80 is closed");
    await challenge.prepare(host!, "token");
    published.resolve();
    await validated.promise;
    return { cert: "certificate", key: "key", notAfterMs: Date.now() + 6 * 86_400_000 };
  });
  const { client } = cluster;
  const addresses = [{ type: "InternalIP", address: "10.0.0.1" }];
  const status = { addresses, conditions: [{ type: "Ready", status: "True" }] };
  await client.create(resources.nodes, { metadata: { name: "n1" }, status });
  const patch = {
    metadata: {
      annotations: { "kubun.dev/acme-email": "a@b.test", "kubun.dev/acme-server": "https://ca.test/directory" },
    },
  };
  await client.patch(resources.ingressClasses, { name: "kubun" }, patch, { type: "merge" });
  await client.create(resources.ingresses, ingress("a", "a.test"));
  expect((await cluster.event("CertificateFailed")).message).toEndWith("(http-01): port 80 is closed");
  await published.promise;
  expect(cluster.asked).toEqual(["http-01 10.0.0.1", "tls-alpn-01 10.0.0.1"]);
  const { metadata } = await client.get(resources.ingressClasses, { name: "kubun" });
  expect(metadata.annotations?.["kubun.dev/acme-tls-challenge"]).toBe("a.test=token");

  await client.create(resources.ingresses, ingress("b", "b.test"));
  await cluster.signed("b.test", "cluster");
  validated.resolve();
  await cluster.signed("a.test", "acme");
  await cluster.signed("b.test", "acme");
});

test("a certificate that cannot be stored does not block other certificates", async () => {
  await using cluster = await start(() => Promise.reject(new Error("ACME is off")));
  // The name of its Secret is too long.
  await cluster.client.create(resources.ingresses, ingress("a", `${"x".repeat(60)}.`.repeat(4) + "a.test"));
  await cluster.client.create(resources.ingresses, ingress("b", "b.test"));
  await cluster.signed("b.test", "cluster");
  expect((await cluster.event("CertificateFailed")).involvedObject.name).toBe("a");
});

test("a tenant cannot get a wildcard certificate for another namespace's host by editing its Ingress during issuance", async () => {
  const busy = Promise.withResolvers<void>();
  const resume = Promise.withResolvers<void>();
  const replanned = Promise.withResolvers<void>();
  const signedHosts: string[] = [];
  await using cluster = await start(
    async (_acme, _account, [host]) => {
      if (host === "marker.test") replanned.resolve();
      return { cert: "certificate", key: "key", notAfterMs: Date.now() + 90 * 86_400_000 };
    },
    async (host) => {
      signedHosts.push(host);
      if (host !== "slow.test") return;
      busy.resolve();
      await resume.promise;
    },
  );
  const { client } = cluster;
  const patch = {
    metadata: {
      annotations: { "kubun.dev/acme-email": "a@b.test", "kubun.dev/acme-server": "https://ca.test/directory" },
    },
  };
  await client.patch(resources.ingressClasses, { name: "kubun" }, patch, { type: "merge" });
  await client.create(resources.ingresses, ingress("shop", "shop.example.test"));
  await cluster.signed("shop.example.test", "acme");

  const namespace = "tenant";
  await client.create(resources.namespaces, { metadata: { name: namespace } });
  const rules = [{ host: "slow.test" }, { host: "*.example.test" }];
  await client.create(resources.ingresses, {
    metadata: { namespace, name: "thief" },
    spec: { ingressClassName: "kubun", rules },
  });
  await busy.promise;
  // The marker's Secret appears to come from the cluster CA, so it is ordered immediately. That order shows that ACME
  // has replanned.
  const marked = { namespace, name: "marker.test-kubun-tls", annotations: { "kubun.dev/issuer": "cluster" } };
  await client.create(resources.secrets, { metadata: marked });
  const change = { spec: { rules: [{ host: "marker.test" }] } };
  await client.patch(resources.ingresses, { namespace, name: "thief" }, change, { type: "merge" });
  await replanned.promise;
  resume.resolve();

  await client.create(resources.ingresses, ingress("last", "last.test"));
  await cluster.signed("last.test", "acme");
  expect(signedHosts).toEqual(["shop.example.test", "slow.test", "last.test"]);
});

test.each(["new", "unconstrained"])("the %s Ingress CA is valid only for private and listed domains", async (age) => {
  await using cluster = await start(() => Promise.reject(new Error("ACME is off")));
  using directory = temporaryDirectory("kubun-ingress-ca-");
  const { client } = cluster;
  const caName = { namespace: "kube-system", name: "kubun-ingress-ca" };
  const request = { commonName: "old", nowMs: Date.now(), validDays: 999, usages: ["server"] } as const;
  if (age === "unconstrained") {
    const { certificate, key } = await createCa(request);
    const data = encodeSecretData({ "tls.crt": certificate, "tls.key": key });
    await client.create(resources.secrets, { metadata: caName, data });
  }
  const read = async (name: typeof caName) => certificatePairOf(await client.get(resources.secrets, name));
  const issued = async (host: string, issuer: string) => {
    await cluster.signed(host, issuer);
    return (await read({ namespace: "default", name: `${host}-kubun-tls` })).cert;
  };
  const verifies = (ca: string, leaf: string): boolean => {
    const path = `${directory.path}/ca.crt`;
    writeFileSync(path, ca);
    return Bun.spawnSync(["openssl", "verify", "-CAfile", path], { stdin: Buffer.from(leaf) }).success;
  };
  const bank = "login.bank.example";
  await client.create(resources.ingresses, ingress("bank", bank));
  await client.create(resources.ingresses, ingress("a", "a.localhost"));
  const local = await issued("a.localhost", "cluster");
  const { cert: first, key } = await read(caName);
  for (const names of [{ dnsNames: [bank] }, { ipAddresses: ["192.0.2.1"] }, { ipAddresses: ["2001:db8::1"] }]) {
    const forged = await issueCertificate({ certificate: first, key }, { ...request, commonName: "thief", ...names });
    expect(verifies(first, forged.certificate)).toBe(false);
  }
  expect([verifies(first, local), verifies(first, await issued(bank, "untrusted"))]).toEqual([true, false]);

  const patch = { metadata: { annotations: { "kubun.dev/ca-domains": "bank.example" } } };
  await client.patch(resources.ingressClasses, { name: "kubun" }, patch, { type: "merge" });
  const listed = await issued(bank, "cluster");
  const { cert: second } = await read(caName);
  expect([verifies(second, listed), verifies(second, local), verifies(first, listed)]).toEqual([true, true, false]);
});

test("a challenge that the server does not offer costs no attempt", async () => {
  const tried: string[] = [];
  await using cluster = await start(async (_acme, _account, _hosts, { type }) => {
    if (tried.push(type) === 1) throw new Error("the DNS record is missing");
    if (type === "tls-alpn-01") throw new AcmeError("unsupported", "the server does not offer tls-alpn-01");
    return { cert: "certificate", key: "key", notAfterMs: Date.now() + 6 * 86_400_000 };
  });
  const patch = { metadata: { annotations: { "kubun.dev/acme-email": "a@b.test" } } };
  await cluster.client.patch(resources.ingressClasses, { name: "kubun" }, patch, { type: "merge" });
  await cluster.client.create(resources.ingresses, ingress("a", "a.example.com"));
  await cluster.signed("a.example.com", "acme");
  expect(tried).toEqual(["http-01", "tls-alpn-01", "http-01"]);
  expect((await cluster.event("CertificateFailed")).message).toContain("the DNS record is missing");
  expect(
    [...cluster.informers.informer(resources.events).list()].filter(({ message }) =>
      message?.includes("does not offer"),
    ),
  ).toEqual([]);
});
