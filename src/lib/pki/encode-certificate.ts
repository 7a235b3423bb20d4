/**
 * Encodes and signs certificates for the cluster's CAs (RFC 5280 §4.1). It uses the ASN.1 structures underlying
 * @peculiar/x509, because that library reparses everything that it encodes, which took half of a first start.
 */
import { createHash, createPublicKey, sign, X509Certificate } from "node:crypto";
import { AsnConvert, OctetString } from "@peculiar/asn1-schema";
import * as asn from "@peculiar/asn1-x509";
import { hostCidr } from "#lib/base/index.ts";
import { backdateMs, randomSerial } from "./x509.ts";

export interface CertificateContent {
  readonly commonName: string;
  /** Kubernetes uses these as the client's groups. */
  readonly organizations?: readonly string[];
  readonly nowMs: number;
  readonly validDays: number;
}

export interface LeafCertificateContent extends CertificateContent {
  readonly dnsNames?: readonly string[];
  readonly ipAddresses?: readonly string[];
  readonly usages: readonly ("client" | "server")[];
}

const dayMs = 86_400_000;
const oids = { commonName: "2.5.4.3", organization: "2.5.4.10", ecdsaWithSha256: "1.2.840.10045.4.3.2" };
const usageOids = { client: asn.id_kp_clientAuth, server: asn.id_kp_serverAuth };

/** Returns a self-signed certificate for `key`. Both are PEM. */
export function encodeCa(key: string, content: CertificateContent): string {
  const subject = nameOf(content);
  const subjectPublicKeyInfo = publicKeyInfoOf(key);
  const { keyCertSign, cRLSign } = asn.KeyUsageFlags;
  return signed(key, {
    subject,
    issuer: subject,
    subjectPublicKeyInfo,
    validity: validityOf(content, Infinity),
    extensions: new asn.Extensions([
      critical(asn.id_ce_basicConstraints, new asn.BasicConstraints({ cA: true, pathLenConstraint: 1 })),
      critical(asn.id_ce_keyUsage, new asn.KeyUsage(keyCertSign | cRLSign)),
      extension(asn.id_ce_subjectKeyIdentifier, new asn.SubjectKeyIdentifier(keyIdOf(subjectPublicKeyInfo))),
    ]),
  });
}

export function encodeConstrainedCa(
  { certificate, key }: { readonly certificate: string; readonly key: string },
  domains: readonly string[],
  addresses: readonly string[],
): string {
  const subtrees = (names: readonly Partial<asn.GeneralName>[]) =>
    new asn.GeneralSubtrees(names.map((name) => new asn.GeneralSubtree({ base: new asn.GeneralName(name) })));
  const permitted = [
    ...domains.map((dNSName) => ({ dNSName })),
    ...addresses.map((each) => ({ iPAddress: hostCidr(each) })),
  ];
  const constraints = new asn.NameConstraints({
    permittedSubtrees: subtrees(permitted),
    ...(addresses.length === 0 && { excludedSubtrees: subtrees([{ iPAddress: "0.0.0.0/0" }, { iPAddress: "::/0" }]) }),
  });
  const wanted = critical(asn.id_ce_nameConstraints, constraints);
  if (new X509Certificate(certificate).raw.includes(Buffer.from(AsnConvert.serialize(wanted)))) return certificate;
  const { subject, subjectPublicKeyInfo, validity, extensions = [] } = contentOf(certificate);
  const others = [...extensions].filter(({ extnID }) => extnID !== wanted.extnID);
  return signed(key, {
    subject,
    issuer: subject,
    subjectPublicKeyInfo,
    validity,
    extensions: new asn.Extensions([...others, wanted]),
  });
}

/** Returns the certificate of another CA, issued again by `authority` (a cross-certificate, RFC 5280 §3.2). */
export function encodeCrossCertificate(
  authority: { readonly certificate: string; readonly key: string },
  certificate: string,
): string {
  const issuer = contentOf(authority.certificate);
  const { subject, subjectPublicKeyInfo, validity, extensions = [] } = contentOf(certificate);
  return signed(authority.key, {
    subject,
    issuer: issuer.subject,
    subjectPublicKeyInfo,
    validity,
    extensions: new asn.Extensions([...extensions, authorityKeyIdOf(issuer)]),
  });
}

const contentOf = (certificate: string): asn.TBSCertificate =>
  AsnConvert.parse(new X509Certificate(certificate).raw, asn.Certificate).tbsCertificate;

function authorityKeyIdOf({ subjectPublicKeyInfo }: asn.TBSCertificate): asn.Extension {
  const keyIdentifier = new asn.KeyIdentifier(keyIdOf(subjectPublicKeyInfo));
  return extension(asn.id_ce_authorityKeyIdentifier, new asn.AuthorityKeyIdentifier({ keyIdentifier }));
}

/** Returns a certificate for `publicKey` that expires no later than its CA. Keys and certificates are PEM. */
export function encodeLeaf(
  authority: { readonly certificate: string; readonly key: string },
  publicKey: string,
  content: LeafCertificateContent,
): string {
  const issuer = contentOf(authority.certificate);
  const names = [
    ...(content.dnsNames ?? []).map((dNSName) => new asn.GeneralName({ dNSName })),
    ...(content.ipAddresses ?? []).map((iPAddress) => new asn.GeneralName({ iPAddress })),
  ];
  return signed(authority.key, {
    subject: nameOf(content),
    issuer: issuer.subject,
    subjectPublicKeyInfo: publicKeyInfoOf(publicKey),
    validity: validityOf(content, issuer.validity.notAfter.getTime().getTime()),
    extensions: new asn.Extensions([
      critical(asn.id_ce_basicConstraints, new asn.BasicConstraints({ cA: false })),
      critical(asn.id_ce_keyUsage, new asn.KeyUsage(asn.KeyUsageFlags.digitalSignature)),
      extension(asn.id_ce_extKeyUsage, new asn.ExtendedKeyUsage(content.usages.map((usage) => usageOids[usage]))),
      authorityKeyIdOf(issuer),
      ...(names.length > 0 ? [extension(asn.id_ce_subjectAltName, new asn.SubjectAlternativeName(names))] : []),
    ]),
  });
}

function signed(key: string, fields: Partial<asn.TBSCertificate>): string {
  const signatureAlgorithm = new asn.AlgorithmIdentifier({ algorithm: oids.ecdsaWithSha256 });
  const tbsCertificate = new asn.TBSCertificate({
    ...fields,
    version: asn.Version.v3,
    serialNumber: Uint8Array.fromHex(randomSerial()).buffer,
    signature: signatureAlgorithm,
  });
  const signatureValue = new Uint8Array(sign("sha256", Buffer.from(AsnConvert.serialize(tbsCertificate)), key)).buffer;
  const der = AsnConvert.serialize(new asn.Certificate({ tbsCertificate, signatureAlgorithm, signatureValue }));
  return new X509Certificate(Buffer.from(der)).toString();
}

/** Uses PrintableString where it can hold the text, like Go's crypto/x509. */
function nameOf({ commonName, organizations = [] }: CertificateContent): asn.Name {
  const part = (type: string, text: string): asn.RelativeDistinguishedName => {
    const isPrintable = /^[A-Za-z0-9 '()+,\-./:=?]*$/.test(text);
    const value = new asn.AttributeValue(isPrintable ? { printableString: text } : { utf8String: text });
    return new asn.RelativeDistinguishedName([new asn.AttributeTypeAndValue({ type, value })]);
  };
  return new asn.Name([
    ...organizations.map((each) => part(oids.organization, each)),
    part(oids.commonName, commonName),
  ]);
}

function validityOf({ nowMs, validDays }: CertificateContent, latestMs: number): asn.Validity {
  // RFC 5280 §4.1.2.5.2 forbids fractions of seconds.
  const dateOf = (ms: number): Date => new Date(Math.floor(ms / 1000) * 1000);
  const endMs = Math.min(nowMs + validDays * dayMs, latestMs);
  return new asn.Validity({ notBefore: dateOf(nowMs - backdateMs), notAfter: dateOf(endMs) });
}

/** Returns the public key info of a public or a private key. */
const publicKeyInfoOf = (pem: string): asn.SubjectPublicKeyInfo =>
  AsnConvert.parse(createPublicKey(pem).export({ type: "spki", format: "der" }), asn.SubjectPublicKeyInfo);

/** Follows method 1 of RFC 5280 §4.2.1.2. */
const keyIdOf = ({ subjectPublicKey }: asn.SubjectPublicKeyInfo): Buffer =>
  createHash("sha1").update(Buffer.from(subjectPublicKey)).digest();

const extension = (extnID: string, value: object, isCritical = false): asn.Extension =>
  new asn.Extension({ extnID, critical: isCritical, extnValue: new OctetString(AsnConvert.serialize(value)) });

const critical = (extnID: string, value: object): asn.Extension => extension(extnID, value, true);
