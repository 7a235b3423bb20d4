/** Parsers for annotation values. Pure. */
import { quantityValue, tryParseQuantity } from "#api/index.ts";
import { canonicalIp, type Cidr, hostCidr, isIp, maskedCidr, parseCidr, parseDuration } from "#lib/base/index.ts";
import { parseTemplate, type NginxTemplate, variablesMax } from "../template.ts";
import type { HeaderChange } from "../route.ts";

export interface ValueType<T> {
  /** Completes the sentence "its value must be …". */
  readonly expected: string;
  /** Parses a trimmed value. Returns undefined if it is invalid. */
  parse(text: string): T | undefined;
}

export const matching = (pattern: RegExp, expected: string): ValueType<string> => ({
  expected,
  parse: (given) => (pattern.test(given) ? given : undefined),
});

/** Matches case-insensitively. The keys of `choices` must be lowercase. */
export const oneOf = <const T>(choices: Readonly<Record<string, T>>): ValueType<T> => ({
  expected: `one of ${Object.keys(choices).join(", ")}`,
  parse: (given) => (Object.hasOwn(choices, given.toLowerCase()) ? choices[given.toLowerCase()] : undefined),
});

/**
 * Parses a comma-separated list. Empty lists are invalid, because an empty allow list would be mistaken for no
 * restriction.
 */
export const listOf = <T>(item: ValueType<T>): ValueType<readonly T[]> => ({
  expected: `a comma-separated list in which each item is ${item.expected}`,
  parse(given) {
    const texts = given.split(",").map((each) => each.trim());
    const items = texts.filter((each) => each !== "").map((each) => item.parse(each));
    return items.length > 0 && items.every((each) => each !== undefined) ? items : undefined;
  },
});

export const numberFrom = (least: number, most: number): ValueType<number> => ({
  expected: `a whole number from ${least} to ${most}`,
  parse: (given) =>
    /^\d+$/.test(given) && Number(given) >= least && Number(given) <= most ? Number(given) : undefined,
});

export const text = matching(/^[ -~]*$/, "a line of ASCII");
export const token = matching(/^[!#$%&'*+.^_`|~\w-]+$/, "a name without spaces");
export const objectName = matching(/^[a-z0-9][-.a-z0-9]*$/, "a lowercase name");
export const objectKey = matching(/^[-a-z0-9]+\/[-a-z0-9]+$/, "NAMESPACE/NAME");
export const hostName = matching(/^(\*\.)?[a-z0-9]([-.a-z0-9]{0,240}[a-z0-9])?$/, "a lowercase host name");
export const domain = matching(/^[-a-z0-9]{1,63}(\.[-a-z0-9]{1,63})*$/, "a lowercase domain such as example.com");
export const authority = matching(/^[-.\w]+(:\d{1,5})?$/, "a host name, with or without a port");
export const path = matching(/^\/[!"$->@-~]*$/, "a path");
export const count = numberFrom(0, 1_000_000_000);

export const flag: ValueType<boolean> = {
  expected: "true or false",
  parse: oneOf({ true: true, t: true, 1: true, false: false, f: false, 0: false }).parse,
};

export const ipAddress: ValueType<string> = { expected: "an IP address", parse: canonicalIp };

export const networks = listOf<Cidr>({
  expected: "an IP address or a CIDR such as 192.0.2.0/24",
  parse(given) {
    const cidr = parseCidr(isIp(given) ? hostCidr(given) : given);
    return cidr && maskedCidr(cidr);
  },
});

/** The longest delay that timers support. */
const delayMsMax = 2 ** 31 - 1;

/** Parses to milliseconds. */
export const duration: ValueType<number> = {
  expected: "a duration such as 30s",
  parse: (given) => (parseDuration(given)! > 0 ? Math.min(parseDuration(given)!, delayMsMax) : undefined),
};

export const rate: ValueType<{ readonly count: number; readonly periodMs: number }> = {
  expected: "a number of requests per period, such as 10/s or 100/5m",
  parse(given) {
    const [, count, period = ""] = /^([1-9]\d{0,8})\/(.+)$/.exec(given) ?? [];
    const periodMs = duration.parse(period.replace(/^(?=[a-z])/, "1"));
    return periodMs === undefined ? undefined : { count: Number(count), periodMs };
  },
};

/** Parses to milliseconds. */
export const seconds: ValueType<number> = {
  expected: "a number of seconds",
  parse: (given) => duration.parse(/^\d+$/.test(given) ? `${given}s` : given),
};

/** Parses to bytes. `10m` is rejected, because as a quantity it means a hundredth of a byte. */
export const size: ValueType<number> = {
  expected: "a size such as 10Mi",
  parse(given) {
    const quantity = /^\d+([kMGT]|[KMGT]i)?$/.test(given) ? tryParseQuantity(given) : undefined;
    return quantity && Number(quantityValue(quantity));
  },
};

/** nginx's units `k`, `m` and `g` are powers of 1024. */
export const nginxSize: ValueType<number> = {
  expected: "a size such as 10m",
  parse: (given) => size.parse(given.replace(/[kmg]$/i, (unit) => `${unit.toUpperCase()}i`)),
};

/** Parses a value that matches `pattern` and may contain nginx variables. */
export const templateLike = (pattern: RegExp, expected: string): ValueType<NginxTemplate> => ({
  expected: `${expected}, with at most ${variablesMax} of the variables listed in docs/guides/ingress.md`,
  parse: (given) => (pattern.test(given) ? parseTemplate(given) : undefined),
});

export const url = templateLike(/^(https?|\$scheme):\/\/[^/ ]\S*$/, "an http or https URL");
export const urlOrPath = templateLike(/^((https?|\$scheme):\/\/|\/|\$)\S*$/, "a URL or a path");

/** ingress-nginx sends this by default. */
export const hstsDefault = "max-age=31536000; includeSubDomains";

/** Parses to the header value, which is empty for `false`. */
export const hsts: ValueType<string> = {
  expected: `true, false, or a value such as "${hstsDefault}"`,
  parse(given) {
    if (/^max-age=\d+(; ?includeSubDomains)?(; ?preload)?$/i.test(given)) return given;
    return oneOf({ true: "max-age=31536000", false: "" }).parse(given);
  },
};

/** The proxy that all namespaces share copies a route's headers for every request. */
export const headersMax = { count: 100, length: 32 * 1024, text: "100 headers with 32 KiB in all" };

export const headerNames: ValueType<readonly string[]> = {
  expected: `at most ${headersMax.count} header names, separated by commas`,
  parse(text) {
    const names = listOf(token).parse(text);
    return names && names.length <= headersMax.count ? names : undefined;
  },
};

/** An empty value removes the header. */
export const headerLines: ValueType<HeaderChange> = {
  expected: `lines such as "X-Frame-Options: DENY", for at most ${headersMax.text}, other than Host and those of the connection`,
  parse(lines) {
    if (lines.length > headersMax.length || lines.split("\n").length > headersMax.count) return undefined;
    const headers = lines.split("\n").map((line) => {
      const [, name = "", value = ""] = /^([\w-]+):([\t -~]*)$/.exec(line) ?? [];
      return { name: name.toLowerCase(), value: value.trim() };
    });
    const reserved =
      /^(|host|connection|content-length|keep-alive|proxy-connection|te|trailer|transfer-encoding|upgrade)$/;
    if (headers.some(({ name }) => reserved.test(name))) return undefined;
    return {
      set: headers.filter(({ value }) => value),
      remove: headers.flatMap(({ name, value }) => (value ? [] : name)),
    };
  },
};
