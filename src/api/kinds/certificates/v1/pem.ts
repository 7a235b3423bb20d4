/** Reads PEM (RFC 7468) and checks the structure of PKCS#10 requests (RFC 2986). The signer verifies the signature. */
import { readDerElements } from "./der.ts";

interface PemBlock {
  readonly label: string;
  readonly hasHeaders: boolean;
  readonly bytes: Uint8Array;
}

/** A body has no run of five dashes, so the search takes linear time even for blocks without an end. */
const blockPattern = /-----BEGIN ([^-\n]*)-----\r?\n((?:[^-]|-(?!----))*)-----END \1-----/g;

/** Returns the PEM blocks in a base64 field of an object. */
export function pemBlocks(base64: string): readonly PemBlock[] {
  return readPem(textOf(base64));
}

/** Blocks that are not base64 are left out. */
export function readPem(text: string): readonly PemBlock[] {
  const blocks: PemBlock[] = [];
  for (const [, label = "", body = ""] of text.matchAll(blockPattern)) {
    const hasHeaders = body.includes(":");
    const bytes = bytesOf(hasHeaders ? body.slice(body.indexOf("\n\n") + 2) : body);
    if (bytes) blocks.push({ label, hasHeaders, bytes });
  }
  return blocks;
}

export const certificatePem = (der: Uint8Array): string => formatPem("CERTIFICATE", der);

export function formatPem(label: string, der: Uint8Array): string {
  return `-----BEGIN ${label}-----\n${der.toBase64().replace(/.{1,64}/g, "$&\n")}-----END ${label}-----\n`;
}

/** Returns undefined if the field holds a certificate request. */
export function csrProblem(base64: string): string | undefined {
  const [block] = pemBlocks(base64);
  if (block?.label !== "CERTIFICATE REQUEST") return "PEM block type must be CERTIFICATE REQUEST";
  return isCsrDer(block.bytes) ? undefined : "asn1: structure error: no certificate request";
}

function textOf(base64: string): string {
  const bytes = bytesOf(base64);
  return bytes ? new TextDecoder("latin1").decode(bytes) : "";
}

function bytesOf(base64: string): Uint8Array | undefined {
  try {
    return Uint8Array.fromBase64(base64);
  } catch {
    return undefined;
  }
}

const sequence = 0x30;
const bitString = 0x03;
const integer = 0x02;

/**
 * Checks for the structure SEQUENCE { SEQUENCE { INTEGER 0, subject SEQUENCE, key SEQUENCE, … }, algorithm SEQUENCE,
 * signature BIT STRING }.
 */
export function isCsrDer(bytes: Uint8Array): boolean {
  const whole = readDerElements(bytes);
  if (whole?.length !== 1 || whole[0]!.tag !== sequence) return false;
  const parts = readDerElements(whole[0]!.content);
  if (parts?.map(({ tag }) => tag).join() !== [sequence, sequence, bitString].join()) return false;
  const info = readDerElements(parts[0]!.content) ?? [];
  return info[0]?.tag === integer && info[1]?.tag === sequence && info[2]?.tag === sequence;
}
