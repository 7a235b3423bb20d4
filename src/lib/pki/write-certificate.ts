/**
 * Writes the certificates of the cluster's own authorities (RFC 5280, in DER). A first start makes 13 of them, and with
 * @peculiar/x509 that took more than half of its time. Requests of others are still read by that library.
 */
import { createHash, createPublicKey, sign, X509Certificate } from "node:crypto";
import { parseIp } from "../base/index.ts";
import { randomSerial } from "./x509.ts";

export interface CertificateContent {
  readonly commonName: string;
  readonly organizations?: readonly string[];
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  /** P-256, in PEM. */
  readonly publicKey: string;
}

export interface LeafContent extends CertificateContent {
  readonly dnsNames?: readonly string[];
  readonly ipAddresses?: readonly string[];
  readonly usages: readonly ("client" | "server")[];
}

/** Self-signed with `key`, and not allowed to sign other authorities. Returns PEM. */
export function writeAuthority(content: CertificateContent, key: string): string {
  return write(content, { name: nameOf(content), key }, [
    extension(ids.basicConstraints, sequence(yes, element(tags.integer, Buffer.of(0))), { isCritical: true }),
    extension(ids.keyUsage, keyUsages.signCertificatesAndLists, { isCritical: true }),
    extension(ids.subjectKeyId, element(tags.octets, keyIdOf(content.publicKey))),
  ]);
}

/** All texts are PEM. */
export function writeLeaf(
  content: LeafContent,
  issuer: { readonly certificate: string; readonly key: string },
): string {
  const { dnsNames = [], ipAddresses = [], usages } = content;
  const names = [
    ...dnsNames.map((name) => element(tags.dnsName, Buffer.from(name))),
    ...ipAddresses.map((address) => element(tags.ipAddress, addressBytes(address))),
  ];
  return write(content, { name: subjectOf(issuer.certificate), key: issuer.key }, [
    extension(ids.basicConstraints, sequence(), { isCritical: true }),
    extension(ids.keyUsage, keyUsages.digitalSignature, { isCritical: true }),
    extension(ids.extendedKeyUsage, sequence(...usages.map((usage) => ids[usage]))),
    extension(ids.authorityKeyId, sequence(element(tags.keyId, keyIdOf(issuer.certificate)))),
    ...(names.length > 0 ? [extension(ids.alternativeNames, sequence(...names))] : []),
  ]);
}

function write(
  content: CertificateContent,
  issuer: { readonly name: Buffer; readonly key: string },
  extensions: readonly Buffer[],
): string {
  const algorithm = sequence(ids.ecdsaWithSha256);
  const signed = sequence(
    element(tags.version, element(tags.integer, Buffer.of(2))),
    element(tags.integer, Buffer.from(randomSerial(), "hex")),
    algorithm,
    issuer.name,
    sequence(time(content.notBeforeMs), time(content.notAfterMs)),
    nameOf(content),
    keyInfoOf(content.publicKey),
    element(tags.extensions, sequence(...extensions)),
  );
  const signature = element(tags.bits, Buffer.of(0), sign("sha256", signed, issuer.key));
  // The parser also checks the result.
  return new X509Certificate(sequence(signed, algorithm, signature)).toString();
}

const tags = {
  ...{ boolean: 0x01, integer: 0x02, bits: 0x03, octets: 0x04, id: 0x06, text: 0x0c, utcTime: 0x17, fullTime: 0x18 },
  ...{ sequence: 0x30, set: 0x31, keyId: 0x80, dnsName: 0x82, ipAddress: 0x87, version: 0xa0, extensions: 0xa3 },
};

/** A length from 128 on is the number of its bytes with the highest bit set, and then these bytes. */
function element(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const digits: number[] = [];
  for (let rest = content.length; rest > 0; rest >>= 8) digits.unshift(rest & 0xff);
  const length = content.length < 0x80 ? [content.length] : [0x80 | digits.length, ...digits];
  return Buffer.concat([Buffer.of(tag, ...length), content]);
}

const sequence = (...parts: readonly Buffer[]): Buffer => element(tags.sequence, ...parts);
const id = (hex: string): Buffer => element(tags.id, Buffer.from(hex, "hex"));
const yes = element(tags.boolean, Buffer.of(0xff));

const ids = {
  ...{ commonName: id("550403"), organization: id("55040a"), ecdsaWithSha256: id("2a8648ce3d040302") },
  ...{ subjectKeyId: id("551d0e"), keyUsage: id("551d0f"), alternativeNames: id("551d11") },
  ...{ basicConstraints: id("551d13"), authorityKeyId: id("551d23"), extendedKeyUsage: id("551d25") },
  ...{ server: id("2b06010505070301"), client: id("2b06010505070302") },
};

/** The number of unused bits, and the bits. */
const keyUsages = {
  digitalSignature: element(tags.bits, Buffer.of(7, 0b1000_0000)),
  signCertificatesAndLists: element(tags.bits, Buffer.of(1, 0b0000_0110)),
};

const extension = (name: Buffer, value: Buffer, { isCritical = false } = {}): Buffer =>
  sequence(name, ...(isCritical ? [yes] : []), element(tags.octets, value));

function nameOf({ commonName, organizations = [] }: CertificateContent): Buffer {
  const part = (type: Buffer, text: string) => element(tags.set, sequence(type, element(tags.text, Buffer.from(text))));
  return sequence(...organizations.map((each) => part(ids.organization, each)), part(ids.commonName, commonName));
}

/** The years 1950 to 2049 have two digits (RFC 5280 §4.1.2.5). */
function time(ms: number): Buffer {
  const text = new Date(ms).toISOString().replaceAll(/[-:T]|\.\d+/g, "");
  const isShort = text >= "1950" && text < "2050";
  return element(isShort ? tags.utcTime : tags.fullTime, Buffer.from(isShort ? text.slice(2) : text));
}

function keyInfoOf(pem: string): Buffer {
  const key = createPublicKey(pem);
  if (key.asymmetricKeyDetails?.namedCurve !== "prime256v1") throw new Error("the key is not ECDSA P-256");
  return key.export({ type: "spki", format: "der" });
}

/** SHA-1 of the key's bit string, without the number of unused bits (RFC 5280 §4.2.1.2). */
function keyIdOf(pem: string): Buffer {
  const bits = elementsIn(keyInfoOf(pem))[1]!;
  return createHash("sha1")
    .update(bits.subarray(headOf(bits).size + 1))
    .digest();
}

function addressBytes(text: string): Buffer {
  const address = parseIp(text);
  if (address === undefined) throw new Error(`${text} is no IP address`);
  return Buffer.from(address.value.toString(16).padStart(address.family === "IPv4" ? 8 : 32, "0"), "hex");
}

/** Clients find the issuer by the very bytes of its name. */
function subjectOf(certificate: string): Buffer {
  const fields = elementsIn(elementsIn(new X509Certificate(certificate).raw)[0]!);
  const [_serial, _algorithm, _issuer, _validity, subject] = fields.filter(([tag]) => tag !== tags.version);
  return subject!;
}

/** The elements of a sequence in valid DER, each with its tag and length. */
function elementsIn(der: Buffer): Buffer[] {
  const elements: Buffer[] = [];
  for (let rest = der.subarray(headOf(der).size); rest.length > 0; rest = rest.subarray(elements.at(-1)!.length)) {
    const { size, length } = headOf(rest);
    elements.push(rest.subarray(0, size + length));
  }
  return elements;
}

/** The size of tag and length, and the length of the content. */
function headOf(der: Buffer): { readonly size: number; readonly length: number } {
  const first = der[1]!;
  if (first < 0x80) return { size: 2, length: first };
  return { size: 2 + (first & 0x7f), length: der.readUIntBE(2, first & 0x7f) };
}
