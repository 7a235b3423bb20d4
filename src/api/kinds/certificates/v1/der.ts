/**
 * Reads DER (X.690): elements with tag, length and content.
 *
 * `lib/pki` encodes and signs with `@peculiar/asn1-x509`, but admission parses untrusted input on the API server's
 * thread. That library would block the thread for over 100 ms on a crafted request, or on a legitimate trust bundle of
 * 40 kB, so a size limit would not help. It also returns a VisibleString as hexadecimal text, which the check for
 * reserved groups would have to decode, and it would add to the playground's bundle and to a server's memory.
 */
export interface DerElement {
  readonly tag: number;
  readonly content: Uint8Array;
  /** The whole encoded element, including its tag and length. */
  readonly bytes: Uint8Array;
}

/** Returns the successive elements in `bytes`, or undefined if they do not fill `bytes` exactly. */
export function readDerElements(bytes: Uint8Array): readonly DerElement[] | undefined {
  const elements: DerElement[] = [];
  let at = 0;
  while (at < bytes.length) {
    const start = at;
    const tag = bytes[at]!;
    let length = bytes[at + 1] ?? 0x80;
    at += 2;
    if (length >= 0x80) {
      const size = length & 0x7f;
      if (size === 0 || size > 4) return undefined;
      length = 0;
      for (let i = 0; i < size; i++) length = length * 256 + (bytes[at++] ?? 0);
    }
    if (at + length > bytes.length) return undefined;
    elements.push({ tag, content: bytes.subarray(at, at + length), bytes: bytes.subarray(start, at + length) });
    at += length;
  }
  return elements;
}

/** Returns no elements if the content is not DER. */
export const derChildrenOf = ({ content }: DerElement): readonly DerElement[] => readDerElements(content) ?? [];

export const decodeLatin1 = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");
