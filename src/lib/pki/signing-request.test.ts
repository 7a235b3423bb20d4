import { expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import "reflect-metadata";
import {
  Pkcs10CertificateRequestGenerator,
  SubjectAlternativeNameExtension,
  type JsonGeneralNames,
} from "@peculiar/x509";
import { readRequestedCertificate } from "#api/index.ts";
import { createCa } from "./certificate.ts";
import { signCertificateRequest } from "./signing-request.ts";

const nowMs = Date.UTC(2026, 0, 1);
const ecdsa = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const rsa = {
  name: "RSASSA-PKCS1-v1_5",
  hash: "SHA-256",
  modulusLength: 2048,
  publicExponent: new Uint8Array([1, 0, 1]),
};

async function request(algorithm: typeof ecdsa | typeof rsa, names?: JsonGeneralNames) {
  const keys = (await crypto.subtle.generateKey(algorithm, true, ["sign", "verify"])) as CryptoKeyPair;
  const made = await Pkcs10CertificateRequestGenerator.create({
    name: [{ O: ["system:nodes"] }, { CN: ["system:node:n1"] }],
    keys,
    signingAlgorithm: algorithm,
    extensions: names ? [new SubjectAlternativeNameExtension(names)] : [],
  });
  return made.toString("pem");
}

const authority = () => createCa({ commonName: "test-ca", nowMs, validDays: 365 });

test.each([ecdsa, rsa])("%p: issues a certificate for the CSR's names and public key", async (algorithm) => {
  const ca = await authority();
  const pem = await request(algorithm, [
    { type: "dns", value: "n1" },
    { type: "ip", value: "192.0.2.1" },
  ]);
  const signed = await signCertificateRequest(ca, pem, {
    usages: ["digital signature", "server auth"],
    nowMs,
    validSeconds: 3600,
  });
  const certificate = new X509Certificate(signed);
  expect(certificate.verify(new X509Certificate(ca.certificate).publicKey)).toBe(true);
  expect(certificate.subject).toBe("O=system:nodes\nCN=system:node:n1");
  expect(certificate.subjectAltName).toBe("DNS:n1, IP Address:192.0.2.1");
  expect(certificate.keyUsage).toEqual(["1.3.6.1.5.5.7.3.1"]);
  expect(Date.parse(certificate.validTo)).toBe(nowMs + 3_600_000);
  expect(certificate.ca).toBe(false);
  expect(readRequestedCertificate(Buffer.from(pem).toString("base64"))).toEqual({
    commonName: "system:node:n1",
    organizations: ["system:nodes"],
    dnsNames: ["n1"],
    ipAddresses: ["192.0.2.1"],
    hasOtherNames: false,
    publicKey: certificate.publicKey.export({ type: "spki", format: "der" }).toString("base64"),
  });
});

test("a certificate expires no later than its issuer", async () => {
  const ca = await authority();
  const options = { usages: ["client auth"], nowMs, validSeconds: 10 * 365 * 86_400 };
  const certificate = new X509Certificate(await signCertificateRequest(ca, await request(ecdsa), options));
  expect(certificate.validTo).toBe(new X509Certificate(ca.certificate).validTo);
});

test("a tampered CSR is not signed", async () => {
  const pem = await request(ecdsa);
  const der = Buffer.from(pem.replace(/-----[^-]+-----|\s/g, ""), "base64");
  der[der.indexOf("n1")] = "m".charCodeAt(0);
  const altered = `-----BEGIN CERTIFICATE REQUEST-----\n${der.toString("base64")}\n-----END CERTIFICATE REQUEST-----\n`;
  const signing = signCertificateRequest(await authority(), altered, { usages: [], nowMs, validSeconds: 60 });
  await expect(signing).rejects.toThrow("not signed by its own key");
});
