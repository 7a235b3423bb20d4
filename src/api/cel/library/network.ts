/** Functions for IP addresses and CIDR blocks. */
import { type Cidr as CidrValue, cidrContains, formatIp, type IpAddress, parseCidr, parseIp } from "#lib/base/index.ts";
import { EvaluationError } from "../errors.ts";
import { globalOverload, memberOverload, type Overload } from "../functions.ts";
import { OpaqueValue } from "../values.ts";

class Ip extends OpaqueValue {
  readonly typeName = "net.IP";
  readonly address: IpAddress;
  constructor(address: IpAddress) {
    super();
    this.address = address;
  }
  equals(other: OpaqueValue): boolean {
    return other instanceof Ip && formatIp(other.address) === formatIp(this.address);
  }
}

export class Cidr extends OpaqueValue {
  readonly typeName = "net.CIDR";
  readonly block: CidrValue;
  constructor(block: CidrValue) {
    super();
    this.block = block;
  }
  equals(other: OpaqueValue): boolean {
    return other instanceof Cidr && formatCidr(other.block) === formatCidr(this.block);
  }
}

const formatCidr = (block: CidrValue): string => `${formatIp(block)}/${block.prefixLength}`;

/** IPv4-mapped addresses (`::ffff:1.2.3.4`) are not allowed, because they are a second form of the same address. */
const isMapped = ({ family, value }: IpAddress): boolean => family === "IPv6" && value >> 32n === 0xffffn;

function toIp(text: string): Ip {
  const address = parseIp(text);
  const quoted = JSON.stringify(text);
  if (!address) {
    const why = text.includes("%") ? `with zone value is not allowed` : "parse error during conversion from string";
    throw new EvaluationError(`IP Address ${quoted} ${why}`);
  }
  if (isMapped(address)) throw new EvaluationError(`IPv4-mapped IPv6 address ${quoted} is not allowed`);
  return new Ip(address);
}

function toCidr(text: string): Cidr {
  const block = parseCidr(text);
  const why = "network address parse error during conversion from string";
  if (!block) throw new EvaluationError(`${why}: ${JSON.stringify(text)}`);
  if (isMapped(block))
    throw new EvaluationError(`${why}: IPv4-mapped IPv6 address ${JSON.stringify(text)} is not allowed`);
  return new Cidr(block);
}

function succeeds(convert: (text: string) => unknown): (text: string) => boolean {
  return (text) => {
    try {
      convert(text);
      return true;
    } catch {
      return false;
    }
  };
}

const lengthOf = ({ family }: IpAddress): bigint => (family === "IPv4" ? 32n : 128n);

function masked({ block }: Cidr): Cidr {
  const hostBits = lengthOf(block) - BigInt(block.prefixLength);
  return new Cidr({ ...block, value: (block.value >> hostBits) << hostBits });
}

const containsIp = ({ block }: Cidr, { address }: Ip): boolean => cidrContains(block, address);
const containsCidr = ({ block }: Cidr, { block: other }: Cidr): boolean =>
  block.prefixLength <= other.prefixLength && cidrContains(block, other);

/** Special-purpose address blocks (RFC 4291, RFC 5771 and others). */
const block = (text: string): Cidr => toCidr(text);
const unspecified = [block("0.0.0.0/32"), block("::/128")];
const loopback = [block("127.0.0.0/8"), block("::1/128")];
const linkLocalMulticast = [block("224.0.0.0/24"), block("ff02::/16")];
const linkLocalUnicast = [block("169.254.0.0/16"), block("fe80::/10")];
const multicast = [block("224.0.0.0/4"), block("ff00::/8")];
const broadcast = [block("255.255.255.255/32")];
const notGlobal = [...unspecified, ...loopback, ...linkLocalUnicast, ...multicast, ...broadcast];

const isIn = (blocks: readonly Cidr[]) => (ip: Ip) => blocks.some((each) => containsIp(each, ip));
const isNotGlobal = isIn(notGlobal);

export const networkLibrary: readonly Overload[] = [
  globalOverload("ip(string): net.IP", toIp),
  globalOverload("isIP(string): bool", succeeds(toIp)),
  globalOverload("ip.isCanonical(string): bool", (text: string) => formatIp(toIp(text).address) === text),
  globalOverload("string(net.IP): string", ({ address }: Ip) => formatIp(address)),
  memberOverload("net.IP.family(): int", ({ address }: Ip) => (address.family === "IPv4" ? 4n : 6n)),
  memberOverload("net.IP.isUnspecified(): bool", isIn(unspecified)),
  memberOverload("net.IP.isLoopback(): bool", isIn(loopback)),
  memberOverload("net.IP.isLinkLocalMulticast(): bool", isIn(linkLocalMulticast)),
  memberOverload("net.IP.isLinkLocalUnicast(): bool", isIn(linkLocalUnicast)),
  memberOverload("net.IP.isGlobalUnicast(): bool", (ip: Ip) => !isNotGlobal(ip)),

  globalOverload("cidr(string): net.CIDR", toCidr),
  globalOverload("isCIDR(string): bool", succeeds(toCidr)),
  globalOverload("string(net.CIDR): string", (cidr: Cidr) => formatCidr(cidr.block)),
  memberOverload("net.CIDR.containsIP(string): bool", (cidr: Cidr, text: string) => containsIp(cidr, toIp(text))),
  memberOverload("net.CIDR.containsIP(net.IP): bool", containsIp),
  memberOverload("net.CIDR.containsCIDR(string): bool", (cidr: Cidr, text: string) => containsCidr(cidr, toCidr(text))),
  memberOverload("net.CIDR.containsCIDR(net.CIDR): bool", containsCidr),
  memberOverload("net.CIDR.ip(): net.IP", (cidr: Cidr) => new Ip(cidr.block)),
  memberOverload("net.CIDR.masked(): net.CIDR", masked),
  memberOverload("net.CIDR.prefixLength(): int", (cidr: Cidr) => BigInt(cidr.block.prefixLength)),
];
