/**
 * Parses and formats IP addresses and CIDR blocks. Parsing is as strict as Go's `netip`, and also rejects zones.
 * ipaddr.js would read `010.0.0.1` as 8.0.0.1.
 */

export const ipFamilies = ["IPv4", "IPv6"] as const;
export type IpFamily = (typeof ipFamilies)[number];

export const addressBits = { IPv4: 32, IPv6: 128 } as const;
/** The wildcard address, for listening on all interfaces. */
export const anyAddress = { IPv4: "0.0.0.0", IPv6: "::" } as const;

export interface IpAddress {
  readonly family: IpFamily;
  readonly value: bigint;
}

/** `value` retains the host bits. */
export interface Cidr extends IpAddress {
  readonly prefixLength: number;
}

export function parseIp(text: string): IpAddress | undefined {
  const v4 = parseIpv4(text);
  if (v4 !== undefined) return { family: "IPv4", value: BigInt(v4) };
  const v6 = parseIpv6(text);
  return v6 === undefined ? undefined : { family: "IPv6", value: v6 };
}

export const isIp = (text: string): boolean => parseIp(text) !== undefined;

/** Returns the family of a valid address or CIDR. */
export const ipFamilyOf = (text: string): IpFamily => (text.includes(":") ? "IPv6" : "IPv4");

/** Returns the canonical form for comparing addresses, or undefined if `text` is not an address. */
export function canonicalIp(text: string): string | undefined {
  if (parseIpv4(text) !== undefined) return text;
  const value = parseIpv6(text);
  return value === undefined ? undefined : formatIp({ family: "IPv6", value });
}

/** Returns the canonical form of each valid address of `family` in `texts`. */
export const canonicalIpsOf = (texts: readonly string[], family: IpFamily): string[] =>
  texts.flatMap((text) => (ipFamilyOf(text) === family ? (canonicalIp(text) ?? []) : []));

export const loopbackNetworks: Readonly<Record<IpFamily, Cidr>> = {
  IPv4: { family: "IPv4", value: 127n << 24n, prefixLength: 8 },
  IPv6: { family: "IPv6", value: 1n, prefixLength: 128 },
};

export const isLoopbackIp = (text: string): boolean => text.startsWith("127.") || text === "::1";

/** Unmaps an IPv4-mapped address. A dual-stack socket reports the IPv4 client 192.0.2.1 as `::ffff:192.0.2.1`. */
export const unmapIpv4 = (text: string): string => text.replace(/^::ffff:(?=\d+\.)/, "");

/**
 * Returns a socket's client address. Call it when the socket opens. Returns "" if the client reset the connection
 * before it was accepted, as port scanners do: Bun then has no address, despite its types.
 */
export const clientAddressOf = (socket: { readonly remoteAddress?: string | undefined }): string =>
  unmapIpv4(socket.remoteAddress ?? "");

/** Formats a host and port as in a URL: `192.0.2.1:80`, `[2001:db8::1]:80` or `example.com:80`. */
export const joinHostPort = (host: string, port: number | string): string =>
  host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;

/** The inverse of `joinHostPort`. Input without a port, such as a bare IPv6 address, is returned as the host. */
export function splitHostPort(text: string): { readonly host: string; readonly port: string | undefined } {
  const [, host = text, port] = /^\[(.*)\](?::(.*))?$/.exec(text) ?? /^([^:]*):([^:]*)$/.exec(text) ?? [];
  return { host, port };
}

/** Returns the canonical form: a dotted quad for IPv4, and RFC 5952 for IPv6. */
export function formatIp({ family, value }: IpAddress): string {
  if (family === "IPv4") return formatIpv4(Number(value));
  if (value >> 32n === 0xffffn) return `::ffff:${formatIpv4(Number(value & 0xffff_ffffn))}`;
  const groups = Array.from({ length: 8 }, (_, index) => ((value >> BigInt(112 - 16 * index)) & 0xffffn).toString(16));
  const text = groups.join(":");
  const zeros = text.match(/\b0(:0)+\b/g)?.reduce((longest, run) => (run.length > longest.length ? run : longest));
  return zeros === undefined ? text : text.replace(new RegExp(`(^|:)${zeros}(:|$)`), "::");
}

export function parseCidr(text: string): Cidr | undefined {
  const [, ip = "", bits = ""] = /^([^/]+)\/(0|[1-9]\d{0,2})$/.exec(text) ?? [];
  const address = parseIp(ip);
  const prefixLength = Number(bits);
  if (!address || prefixLength > addressBits[address.family]) return undefined;
  return { ...address, prefixLength };
}

export function cidrContains(block: Cidr, address: IpAddress): boolean {
  const hostBits = BigInt(addressBits[block.family] - block.prefixLength);
  return block.family === address.family && block.value >> hostBits === address.value >> hostBits;
}

/** Returns false if `text` is not an address. */
export function cidrContainsIpString(block: Cidr, text: string): boolean {
  const address = parseIp(text);
  return address !== undefined && cidrContains(block, address);
}

export const cidrSize = ({ family, prefixLength }: Cidr): bigint => 1n << BigInt(addressBits[family] - prefixLength);

/** Returns the block with its first address as `value`. */
export const maskedCidr = (block: Cidr): Cidr => ({ ...block, value: block.value - (block.value % cidrSize(block)) });

/** Returns the block with its first address as `value`. Throws unless `text` is a CIDR. */
export function cidrOf(text: string): Cidr {
  const block = parseCidr(text);
  if (block === undefined) throw new TypeError(`not a CIDR: ${text}`);
  return maskedCidr(block);
}

/** Like `cidrOf`, for a comma-separated list such as `10.42.0.0/16,fd00:42::/56`. */
export const cidrsOf = (text: string): readonly Cidr[] => text.split(",").map(cidrOf);

export const formatCidr = (block: Cidr): string => `${formatIp(block)}/${block.prefixLength}`;

/** Returns the single-address CIDR, such as `10.42.0.1/32`. */
export const hostCidr = (address: string): string => `${address}/${addressBits[ipFamilyOf(address)]}`;

/** Returns the address at `offset` from `value`: offset 10 in 10.43.0.0/16 is 10.43.0.10. */
export const addressAt = ({ family, value }: IpAddress, offset: number): string =>
  formatIp({ family, value: value + BigInt(offset) });

/** Returns 4 or 16 bytes in network byte order. Throws if `text` is not an address. */
export function ipBytes(text: string): Uint8Array {
  const v4 = parseIpv4(text);
  if (v4 !== undefined) return Uint8Array.of(v4 >>> 24, v4 >>> 16, v4 >>> 8, v4);
  const value = parseIpv6(text);
  if (value === undefined) throw new TypeError(`not an IP address: ${text}`);
  return ipAddressToBytes({ family: "IPv6", value });
}

export const ipAddressToBytes = ({ family, value }: IpAddress): Uint8Array =>
  Uint8Array.fromHex(value.toString(16).padStart(addressBits[family] / 4, "0"));

/** Formats an address of 4 or 16 bytes. */
export const formatIpBytes = (bytes: Uint8Array): string =>
  bytes.length === 4 ? bytes.join(".") : formatIp({ family: "IPv6", value: BigInt(`0x0${bytes.toHex()}`) });

function parseIpv4(text: string): number | undefined {
  const parts = text.split(".");
  if (parts.length !== 4) return undefined;
  let value = 0;
  for (const part of parts) {
    // No leading zeros: 010 is 8 to some programs and 10 to others.
    if (!/^(0|[1-9]\d{0,2})$/.test(part) || Number(part) > 255) return undefined;
    value = value * 256 + Number(part);
  }
  return value;
}

function formatIpv4(value: number): string {
  return `${value >>> 24}.${(value >>> 16) & 255}.${(value >>> 8) & 255}.${value & 255}`;
}

function parseIpv6(text: string): bigint | undefined {
  const halves = text.split("::");
  if (!text.includes(":") || halves.length > 2) return undefined;
  const head = parseGroups(halves[0], halves.length === 1);
  const tail = parseGroups(halves[1] ?? "", true);
  if (!head || !tail) return undefined;
  const missing = 8 - head.length - tail.length;
  if (halves.length === 1 ? missing !== 0 : missing < 1) return undefined;
  return [...head, ...Array<number>(missing).fill(0), ...tail].reduce(
    (value, group) => (value << 16n) | BigInt(group),
    0n,
  );
}

/** Parses groups of 16 bits. The last part of an address may be a dotted quad, which is two groups. */
function parseGroups(text: string, isEnd: boolean): number[] | undefined {
  if (text === "") return [];
  const groups: number[] = [];
  const parts = text.split(":");
  for (const [index, part] of parts.entries()) {
    const v4 = isEnd && index === parts.length - 1 ? parseIpv4(part) : undefined;
    if (v4 !== undefined) groups.push(v4 >>> 16, v4 & 0xffff);
    else if (/^[0-9a-fA-F]{1,4}$/.test(part)) groups.push(Number.parseInt(part, 16));
    else return undefined;
  }
  return groups;
}

/** RFC 1918, RFC 6598 and RFC 4193. */
const privateRanges = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7"].map(cidrOf);

export const isPrivateIp = (address: string): boolean =>
  privateRanges.some((range) => cidrContainsIpString(range, address));
