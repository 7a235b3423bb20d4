/** Reads the fields of certificates (RFC 5280) and public keys that validation needs. Does not verify signatures. */
import { parseTime } from "#api/meta/time.ts";
import { lookupTable } from "#lib/base/index.ts";
import { derChildrenOf, type DerElement, decodeLatin1, readDerElements } from "./der.ts";

export interface CertificateContent {
  /** Base64-encoded DER SubjectPublicKeyInfo. */
  readonly publicKey: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly isAuthority: boolean;
  readonly dnsNames: readonly string[];
}

const versionTag = 0xa0;
const extensionsTag = 0xa3;
const dnsTag = 0x82;
const booleanTag = 0x01;
const utcTimeTag = 0x17;
/** Hex-encoded object identifiers. */
const basicConstraintsId = "551d13";
const alternativeNameId = "551d11";

/** Returns undefined if `der` is not a certificate. */
export function readCertificate(der: Uint8Array): CertificateContent | undefined {
  const whole = readDerElements(der);
  const parts = whole?.length === 1 ? derChildrenOf(whole[0]!) : [];
  if (parts.length !== 3) return undefined;
  const fields = derChildrenOf(parts[0]!).filter(({ tag }) => tag !== versionTag);
  const [_serial, _algorithm, _issuer, validity, _subject, key, ...optional] = fields;
  if (!validity || !key) return undefined;
  const [notBeforeMs, notAfterMs] = derChildrenOf(validity).map(timeMsOf);
  if (notBeforeMs === undefined || notAfterMs === undefined) return undefined;
  const extensions = optional
    .filter(({ tag }) => tag === extensionsTag)
    .flatMap(derChildrenOf)
    .flatMap(derChildrenOf)
    .map(derChildrenOf);
  // An extension's last element is its value, which contains nested DER.
  const itemsOf = (id: string) =>
    extensions
      .filter(([name]) => name?.content.toHex() === id)
      .flatMap((each) => derChildrenOf(each.at(-1)!).flatMap(derChildrenOf));
  return {
    publicKey: key.bytes.toBase64(),
    notBeforeMs,
    notAfterMs,
    isAuthority: itemsOf(basicConstraintsId).some(({ tag, content }) => tag === booleanTag && content[0] !== 0),
    dnsNames: itemsOf(alternativeNameId).flatMap(({ tag, content }) => (tag === dnsTag ? [decodeLatin1(content)] : [])),
  };
}

/** Reads `YYMMDDHHMMSSZ` for the years 1950 to 2049, or the same with four digits for the year. */
function timeMsOf({ tag, content }: DerElement): number | undefined {
  const text = decodeLatin1(content.subarray(0, 16));
  const century = tag === utcTimeTag ? (text < "50" ? "20" : "19") : "";
  return parseTime(`${century}${text}`.replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/, "$1-$2-$3T$4:$5:$6Z"));
}

/** Allowed values of a pod certificate's `keyType`. */
export const keyTypes = ["RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519"] as const;

const rsaId = "2a864886f70d010101";
const typeByLastId = lookupTable<string>({
  "2a8648ce3d030107": "ECDSAP256",
  "2b81040022": "ECDSAP384",
  "2b81040023": "ECDSAP521",
  "2b6570": "ED25519",
});

/** Returns one of `keyTypes`, `RSA` with another size, or undefined. `publicKey` is SPKI in base64. */
export function keyTypeOf(publicKey: string): string | undefined {
  const [algorithm, bits] = (readDerElements(Uint8Array.fromBase64(publicKey)) ?? []).flatMap(derChildrenOf);
  if (!algorithm || !bits) return undefined;
  const ids = derChildrenOf(algorithm).map(({ content }) => content.toHex());
  if (ids[0] !== rsaId) return typeByLastId[ids.at(-1) ?? ""];
  // A bit string begins with the number of unused bits, and a positive integer may begin with a zero.
  const [modulus] = (readDerElements(bits.content.subarray(1)) ?? []).flatMap(derChildrenOf);
  return modulus && `RSA${(modulus.content.length - (modulus.content[0] === 0 ? 1 : 0)) * 8}`;
}
