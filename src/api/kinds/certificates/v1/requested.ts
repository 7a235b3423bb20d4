/** Reads the subject names from a certificate request (PKCS#10, RFC 2986). */
import { formatPem, pemBlocks } from "./pem.ts";
import { formatIpBytes } from "#lib/base/index.ts";
import { derChildrenOf, decodeLatin1, readDerElements, type DerElement } from "./der.ts";

export interface RequestedCertificate {
  /** The last common name, if there are several. */
  readonly commonName: string;
  readonly organizations: readonly string[];
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  /** Whether there are names of other types, such as email addresses or URIs. */
  readonly hasOtherNames: boolean;
  /** Base64-encoded DER SubjectPublicKeyInfo. */
  readonly publicKey: string;
}

/** `request` is the field of a CertificateSigningRequest: PEM in base64. Returns undefined if it is invalid. */
export function readRequestedCertificate(request: string): RequestedCertificate | undefined {
  const der = derOf(request);
  return der && readCsrDer(der);
}

/** Reads a request in DER. */
export function readCsrDer(der: Uint8Array): RequestedCertificate | undefined {
  const [whole] = readDerElements(der) ?? [];
  const [info] = (whole && readDerElements(whole.content)) ?? [];
  const [, subject, key, ...attributes] = (info && readDerElements(info.content)) ?? [];
  if (subject === undefined || key === undefined) return undefined;
  const names = readName(subject);
  const alternative = attributes.filter(({ tag }) => tag === attributesTag).flatMap(alternativeNames);
  const textsOf = (tag: number) =>
    alternative.filter((each) => each.tag === tag).map(({ content }) => decodeLatin1(content));
  return {
    commonName: names.filter(({ id }) => id === commonNameId).at(-1)?.text ?? "",
    organizations: names.filter(({ id }) => id === organizationId).map(({ text }) => text),
    dnsNames: textsOf(dnsTag),
    ipAddresses: alternative.filter(({ tag }) => tag === ipTag).map(({ content }) => formatIpBytes(content)),
    hasOtherNames: alternative.some(({ tag }) => tag !== dnsTag && tag !== ipTag),
    publicKey: key.bytes.toBase64(),
  };
}

/**
 * Returns the one request that `readRequestedCertificate` reads, as PEM. The field may contain more text, in which the
 * signer's parser could find another request.
 */
export function csrPemOf(request: string): string | undefined {
  const der = derOf(request);
  return der && formatPem(requestLabel, der);
}

const requestLabel = "CERTIFICATE REQUEST";
const derOf = (request: string) => pemBlocks(request).find(({ label }) => label === requestLabel)?.bytes;

const attributesTag = 0xa0;
const dnsTag = 0x82;
const ipTag = 0x87;
/** Hex-encoded object identifiers. */
const commonNameId = "550403";
const organizationId = "55040a";
const extensionRequestId = "2a864886f70d01090e";
const alternativeNameId = "551d11";

/** A distinguished name is a sequence of sets of pairs of type and value. */
function readName(name: DerElement): { readonly id: string; readonly text: string }[] {
  return derChildrenOf(name)
    .flatMap(derChildrenOf)
    .flatMap((pair) => {
      const [id, value] = derChildrenOf(pair);
      return id && value ? [{ id: id.content.toHex(), text: textOf(value) }] : [];
    });
}

function alternativeNames(attributes: DerElement): readonly DerElement[] {
  const extensions = derChildrenOf(attributes).flatMap((attribute) => {
    const [id, values] = derChildrenOf(attribute);
    return id?.content.toHex() === extensionRequestId && values ? derChildrenOf(values).flatMap(derChildrenOf) : [];
  });
  return extensions.flatMap((extension) => {
    const [id, ...rest] = derChildrenOf(extension);
    // An optional `critical` flag may precede the value.
    const value = rest.at(-1);
    if (id?.content.toHex() !== alternativeNameId || value === undefined) return [];
    return derChildrenOf(value).flatMap(derChildrenOf);
  });
}

/** Decodes strings of all types: BMPString has 2 bytes for each character, UniversalString 4. */
function textOf({ tag, content }: DerElement): string {
  const unitBytes = { 0x1e: 2, 0x1c: 4 }[tag];
  if (unitBytes === undefined) return new TextDecoder().decode(content);
  let text = "";
  for (let at = 0; at + unitBytes <= content.length; at += unitBytes) {
    text += String.fromCodePoint(
      content.subarray(at, at + unitBytes).reduce((code, byte) => code * 256 + byte, 0) % 0x110000,
    );
  }
  return text;
}
