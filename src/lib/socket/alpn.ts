/** Encodes protocol names as TLS sends them for ALPN (RFC 7301 §3.1): each name follows its length. */
export function alpnList(...names: readonly string[]): Buffer {
  return Buffer.from(names.map((name) => String.fromCharCode(name.length) + name).join(""), "latin1");
}
