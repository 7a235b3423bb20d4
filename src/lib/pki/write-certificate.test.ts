/** Reads the certificates with @peculiar/x509, which shares no code with the writer. */
import { expect, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { createAuthority, issueCertificate, signCertificate } from "./certificate.ts";
import { loadX509, signingAlgorithm } from "./x509.ts";

const x509 = await loadX509();
const nowMs = Date.UTC(2049, 11, 1);
const ca = await createAuthority({ commonName: "a".repeat(200), nowMs, validDays: 100 });
const issuer = new x509.X509Certificate(ca.certificate);
const request = { commonName: "jörg, CN=admin", usages: ["server", "client"], nowMs, validDays: 365 } as const;
const bytesOf = (extensions: readonly { rawData: ArrayBuffer }[]) =>
  extensions.map(({ rawData }) => new Uint8Array(rawData).toHex());

test("an authority has the extensions that the library writes", async () => {
  expect(await issuer.isSelfSigned()).toBe(true);
  expect(bytesOf(issuer.extensions)).toEqual(
    bytesOf([
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(issuer.publicKey),
    ]),
  );
});

test("a leaf has them too, keeps odd and many names, and ends with its authority", async () => {
  const dnsNames = Array.from({ length: 30 }, (_, at) => `node-${at}.example.com`);
  const ipAddresses = ["0.0.0.1", "10.43.0.1", "2001:db8::1"];
  const { certificate } = await issueCertificate(ca, { ...request, organizations: ["b", "a"], dnsNames, ipAddresses });
  const leaf = new x509.X509Certificate(certificate);
  expect(await leaf.verify({ publicKey: issuer.publicKey, signatureOnly: true })).toBe(true);
  expect(leaf.subjectName.toJSON()).toEqual([{ O: ["b"] }, { O: ["a"] }, { CN: [request.commonName] }]);
  expect([leaf.notBefore, leaf.notAfter]).toEqual([new Date("2049-11-30T23:55:00Z"), new Date("2050-03-11T00:00:00Z")]);
  expect(bytesOf(leaf.extensions)).toEqual(
    bytesOf([
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth, x509.ExtendedKeyUsage.clientAuth]),
      await x509.AuthorityKeyIdentifierExtension.create(issuer),
      new x509.SubjectAlternativeNameExtension([
        ...dnsNames.map((value) => ({ type: "dns" as const, value })),
        ...ipAddresses.map((value) => ({ type: "ip" as const, value })),
      ]),
    ]),
  );
});

test("the issuer's name has the very bytes that another program has written", async () => {
  const keys = await crypto.subtle.generateKey(signingAlgorithm, true, ["sign", "verify"]);
  const foreign = await x509.X509CertificateGenerator.createSelfSigned({
    name: "C=DE, CN=old",
    keys,
    signingAlgorithm,
  });
  const key = x509.PemConverter.encode(await crypto.subtle.exportKey("pkcs8", keys.privateKey), "PRIVATE KEY");
  const { certificate } = await issueCertificate(
    { certificate: foreign.toString("pem"), key },
    { ...request, nowMs: Date.now() },
  );
  expect(new x509.X509Certificate(certificate).issuerName.toArrayBuffer()).toEqual(foreign.subjectName.toArrayBuffer());
});

test("other keys than P-256 are refused", async () => {
  const publicKey = generateKeyPairSync("ed25519").publicKey.export({ type: "spki", format: "pem" }).toString();
  await expect(signCertificate(ca, publicKey, request)).rejects.toThrow("not ECDSA P-256");
});
