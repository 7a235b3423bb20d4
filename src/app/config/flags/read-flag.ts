/** Parsers for flag values. On invalid input, each throws a ConfigError with the flag name and the valid values. */
import { resolve } from "node:path";
import type { Taint } from "#api/types/core.v1.ts";
import {
  anyAddress,
  canonicalIp,
  type Cidr,
  ipFamilyOf,
  isIp,
  isLoopbackIp,
  parseCidr,
  parseDuration,
  splitHostPort,
} from "#lib/base/index.ts";
import { readUserText } from "#lib/base/io.ts";
import { ConfigError } from "../config-error.ts";

type Read<T> = (text: string, flag: string) => T;

export const text: Read<string> = (value) => value;

export function choice<T extends string>(
  ...choices: readonly T[]
): { readonly choices: readonly T[]; readonly read: Read<T> } {
  const read = (value: string, flag: string): T => {
    if ((choices as readonly string[]).includes(value)) return value as T;
    throw new ConfigError(`${flag} ${JSON.stringify(value)}: use one of ${choices.join(", ")}`);
  };
  return { choices, read };
}

export const boolean: Read<boolean> = (value, flag) => choice("true", "false").read(value, flag) === "true";

export function integer(min: number, max: number): Read<number> {
  return (value, flag) => {
    const number = Number(value);
    if (value.trim() !== "" && Number.isInteger(number) && number >= min && number <= max) return number;
    throw new ConfigError(`${flag} ${JSON.stringify(value)}: expected a whole number from ${min} to ${max}`);
  };
}

export const port = integer(1, 65535);

export function oddNumber(min: number, max: number): Read<number> {
  return (value, flag) => {
    const number = integer(min, max)(value, flag);
    if (number % 2 === 1) return number;
    throw new ConfigError(`${flag} ${value}: use an odd number; the extra voter would add no fault tolerance`);
  };
}

export const dnsName: Read<string> = (value, flag) => {
  const name = value.toLowerCase();
  if (/^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$/.test(name) && name.length <= 253) return name;
  throw new ConfigError(`${flag} ${JSON.stringify(name)} is not a DNS name (a-z, 0-9, '-' and '.')`);
};

/** Returns the address in its canonical form. */
export const ip: Read<string> = (value, flag) => {
  const address = canonicalIp(value);
  if (address !== undefined) return address;
  throw new ConfigError(`${flag} ${JSON.stringify(value)} is not an IP address`);
};

export const ipOfEachFamily: ReadList<readonly string[]> = (texts, flag) =>
  oneOfEachFamily(
    texts.map((text) => ip(text, flag)),
    flag,
  );

export const externalIps: ReadList<readonly string[]> = (texts, flag) => {
  const addresses = ipOfEachFamily(texts, flag);
  const unfit = addresses.find((address) => isLoopbackIp(address) || address === anyAddress[ipFamilyOf(address)]);
  if (unfit === undefined) return addresses;
  throw new ConfigError(`${flag} ${unfit}: other machines cannot reach this one at that address`);
};

/** Reads IP addresses and DNS names. A name may begin with `*.`. */
export const certificateNames: ReadList<readonly string[]> = (texts, flag) =>
  texts.map((text) => {
    if (isIp(text)) return ip(text, flag);
    return text.startsWith("*.") ? `*.${dnsName(text.slice(2), flag)}` : dnsName(text, flag);
  });

function oneOfEachFamily(texts: readonly string[], flag: string): readonly string[] {
  if (new Set(texts.map(ipFamilyOf)).size === texts.length) return texts;
  throw new ConfigError(`${flag} ${texts.join()}: specify at most one IPv4 and one IPv6 value`);
}

export function hostAndPort(defaultPort: number): Read<{ readonly address: string; readonly port: number }> {
  return (value, flag) => {
    const { host, port: portText = String(defaultPort) } = splitHostPort(value);
    if (isIp(host)) return { address: ip(host, flag), port: port(portText, flag) };
    const examples = `192.0.2.1:${defaultPort} or [2001:db8::1]:${defaultPort}`;
    throw new ConfigError(`${flag} ${JSON.stringify(value)} is not an IP address such as ${examples}`);
  };
}

/** Parses a node address, `HOST[:PORT]`. The host is an IP address or a DNS name whose last label is not numeric. */
export const peerAddress: Read<{ readonly address: string; readonly port: number }> = (value, flag) => {
  const { host, port: portText = "6443" } = splitHostPort(value);
  if (isIp(host)) return { address: ip(host, flag), port: port(portText, flag) };
  if (/^[\w-]+(\.[\w-]+)*\.?$/.test(host) && !/(^|\.)\d+\.?$/.test(host))
    return { address: host, port: port(portText, flag) };
  throw new ConfigError(`${flag} ${JSON.stringify(value)} is not a name or an address such as m1 or 192.0.2.1:6443`);
};

/**
 * Parses one CIDR, or one per IP family separated by a comma. `ipv6Prefixes` are the minimum and maximum IPv6 prefix
 * lengths.
 */
export function cidrOfEachFamily(ipv6Prefixes: readonly [number, number]): Read<string> {
  const prefixes = { IPv4: [8, 30], IPv6: ipv6Prefixes } as const;
  return (value, flag) => {
    const ranges = value.split(",").map((text) => {
      const [base = "", bits, ...more] = text.split("/");
      if (bits === undefined || more.length > 0) {
        throw new ConfigError(`${flag} ${JSON.stringify(text)} is not a range such as 10.42.0.0/16 or fd00:42::/56`);
      }
      const address = ip(base, flag);
      const [min, max] = prefixes[ipFamilyOf(address)];
      return `${address}/${integer(min, max)(bits, `${flag} ${base}/`)}`;
    });
    return oneOfEachFamily(ranges, flag).join();
  };
}

/** Parses IPv4 or IPv6 CIDRs. */
export function cidrs(texts: readonly string[], flag: string): readonly Cidr[] {
  return texts.map((text) => {
    const range = parseCidr(text);
    if (range === undefined)
      throw new ConfigError(`${flag} ${JSON.stringify(text)} is not a range such as 192.0.2.0/24`);
    return range;
  });
}

export const portRange: Read<{ readonly first: number; readonly last: number }> = (value, flag) => {
  const [first = "", last = ""] = value.split("-");
  const range = { first: port(first, flag), last: port(last, flag) };
  if (range.first > range.last) throw new ConfigError(`${flag} ${value}: the first port is above the last`);
  return range;
};

/** The result is in milliseconds. */
export function duration(minMs: number, maxMs = Infinity): Read<number> {
  return (value, flag) => {
    const ms = parseDuration(value);
    if (ms !== undefined && ms > maxMs) throw new ConfigError(`${flag} must be at most ${maxMs / 1000}s`);
    if (ms !== undefined && ms >= minMs) return ms;
    const least = minMs === 0 ? "" : ` of at least ${minMs / 1000}s`;
    throw new ConfigError(`${flag} ${JSON.stringify(value)}: expected a duration${least}, such as 5m or 72h`);
  };
}

/** Returns the path of `unix:///path` or `/path`. */
export const unixSocket: Read<string> = (value, flag) => {
  const path = value.replace(/^unix:\/\//, "");
  if (path.startsWith("/")) return path;
  throw new ConfigError(`${flag} ${JSON.stringify(value)} is not a socket such as unix:///run/crio/crio.sock`);
};

export const file: Read<string> = (path, flag) => {
  try {
    return readUserText(path);
  } catch (error) {
    throw new ConfigError(`${flag} ${path} cannot be read: ${(error as Error).message}`, { cause: error });
  }
};

/** Returns a path, `-` for standard output, or undefined for `off`. */
export const fileToWrite: Read<string | undefined> = (path) =>
  path === "off" ? undefined : path === "-" ? path : resolve(path);

type ReadList<T> = (texts: readonly string[], flag: string) => T;

export const labels: ReadList<Readonly<Record<string, string>>> = (texts, flag) =>
  Object.fromEntries(
    texts.map((pair) => {
      const [key = "", value, ...more] = pair.split("=");
      if (key !== "" && value !== undefined && more.length === 0) return [key, value];
      throw new ConfigError(`${flag} ${JSON.stringify(pair)} is not of the form key=value`);
    }),
  );

export const taints: ReadList<readonly Taint[]> = (texts, flag) =>
  texts.map((taint) => {
    const [, key, value, effect] = /^([^=:]+)(?:=([^:]*))?:(NoSchedule|PreferNoSchedule|NoExecute)$/.exec(taint) ?? [];
    if (key !== undefined) return { key, ...(value ? { value } : {}), effect: effect as Taint["effect"] };
    throw new ConfigError(`${flag} ${JSON.stringify(taint)} is not of the form key=value:NoSchedule`);
  });

export const etcdEndpoints: ReadList<readonly string[]> = (texts, flag) =>
  texts.map((endpoint) => {
    const url = URL.canParse(endpoint) ? new URL(endpoint) : undefined;
    if ((url?.protocol === "https:" || url?.protocol === "http:") && url.pathname === "/") return endpoint;
    throw new ConfigError(`${flag} ${JSON.stringify(endpoint)} is not a URL such as https://10.0.0.5:2379`);
  });
