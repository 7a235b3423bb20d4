/** The string formats that upstream validates. Other formats are only documentation. */
import { isBase64, lookupTable, parseCidr, parseIp } from "#lib/base/index.ts";
import { checkDns1123Label, checkDns1123Subdomain } from "#api/index.ts";

/** Returns undefined for formats that are not validated. */
export function matchesFormat(format: string, text: string): boolean | undefined {
  return checks[format]?.(text);
}

/** Reports whether a CRD can use the format without a warning. */
export function isKnownFormat(type: string | undefined, format: string): boolean {
  return format in checks || (type !== "string" && numberFormats.has(format));
}

const numberFormats: ReadonlySet<string> = new Set(["int32", "int64", "float", "double"]);

const matches =
  (pattern: RegExp) =>
  (text: string): boolean =>
    pattern.test(text);

const uuid = (version: string): RegExp =>
  new RegExp(`^[0-9a-f]{8}-?[0-9a-f]{4}-?${version}[0-9a-f]{3}-?[0-9a-f]{4}-?[0-9a-f]{12}$`, "i");

const checks = lookupTable<(text: string) => boolean>({
  bsonobjectid: matches(/^[0-9a-f]{24}$/i),
  byte: isBase64,
  cidr: (text) => parseCidr(text) !== undefined,
  creditcard: (text) => isCreditCard(text.replaceAll(/[^0-9]/g, "")),
  date: (text) => isDate(text),
  "date-time": isDateTime,
  datetime: isDateTime,
  duration: matches(
    /^\s*(?:[-+]?(?:(?:\d+(?:\.\d*)?|\.\d+)(?:ns|us|µs|μs|ms|s|m|h))+|0|\d+\s*(?:ns|us|µs|ms|[smhdw]|nano|micro|milli|sec|second|min|minute|hr|hour|day|week|wk)s?)\s*$/,
  ),
  email: matches(/^[^\s@<>()[\],;:\\"]+@[^\s@<>()[\],;:\\"]+$/),
  hexcolor: matches(/^#?(?:[0-9a-f]{3}|[0-9a-f]{6})$/i),
  hostname: isHostname,
  ipv4: (text) => parseIp(text)?.family === "IPv4",
  ipv6: (text) => parseIp(text)?.family === "IPv6",
  isbn: (text) => isIsbn10(text) || isIsbn13(text),
  isbn10: isIsbn10,
  isbn13: isIsbn13,
  "k8s-long-name": (text) => checkDns1123Subdomain(text).length === 0,
  "k8s-short-name": (text) => checkDns1123Label(text).length === 0,
  mac: matches(/^(?:[0-9a-f]{2}(?:[:-][0-9a-f]{2}){5,19}|[0-9a-f]{4}(?:\.[0-9a-f]{4}){2,9})$/i),
  password: () => true,
  rgbcolor: (text) => isRgb(text),
  ssn: matches(/^\d{3}[- ]?\d{2}[- ]?\d{4}$/),
  uri: isUri,
  uuid: matches(uuid("[0-9a-f]")),
  uuid3: matches(uuid("3")),
  uuid4: matches(/^[0-9a-f]{8}-?[0-9a-f]{4}-?4[0-9a-f]{3}-?[89ab][0-9a-f]{3}-?[0-9a-f]{12}$/i),
  uuid5: matches(/^[0-9a-f]{8}-?[0-9a-f]{4}-?5[0-9a-f]{3}-?[89ab][0-9a-f]{3}-?[0-9a-f]{12}$/i),
});

function isDate(text: string): boolean {
  const match = /^(\d{4})-(\d\d)-(\d\d)$/.exec(text);
  if (match === null) return false;
  const [year, month, day] = match.slice(1).map(Number) as [number, number, number];
  return month >= 1 && month <= 12 && day >= 1 && day <= new Date(Date.UTC(year, month, 0)).getUTCDate();
}

function isDateTime(text: string): boolean {
  const match = /^(\d{4}-\d\d-\d\d)[Tt](\d\d):(\d\d):(\d\d)(?:\.\d+)?(?:[Zz]|[+-]\d\d:\d\d)$/.exec(text);
  return match !== null && isDate(match[1]!) && Number(match[2]) < 24 && Number(match[3]) < 60 && Number(match[4]) < 60;
}

const hostnameLengthMax = 255;

function isHostname(text: string): boolean {
  if (text.length > hostnameLengthMax) return false;
  return /^[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?(?:\.[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?)*\.?$/i.test(text);
}

/** Accepts an absolute URI or an absolute path. */
function isUri(text: string): boolean {
  return text.startsWith("/") || (/^[a-z][a-z0-9+.-]*:./i.test(text) && !/[\s\x00-\x1f]/.test(text));
}

function isRgb(text: string): boolean {
  const match = /^rgb\(\s*(\d{1,3})\s*,\s*(\d{1,3})\s*,\s*(\d{1,3})\s*\)$/.exec(text);
  return match !== null && match.slice(1).every((part) => Number(part) < 256);
}

/** Verifies the Luhn checksum. */
function isCreditCard(digits: string): boolean {
  if (!/^\d{13,19}$/.test(digits)) return false;
  let sum = 0;
  for (const [index, digit] of [...digits].toReversed().entries()) {
    const value = Number(digit) * (index % 2 === 0 ? 1 : 2);
    sum += value > 9 ? value - 9 : value;
  }
  return sum % 10 === 0;
}

function isIsbn10(text: string): boolean {
  const digits = text.replaceAll(/[\s-]/g, "");
  if (!/^\d{9}[\dX]$/.test(digits)) return false;
  const sum = [...digits].reduce(
    (total, digit, index) => total + (index + 1) * (digit === "X" ? 10 : Number(digit)),
    0,
  );
  return sum % 11 === 0;
}

function isIsbn13(text: string): boolean {
  const digits = text.replaceAll(/[\s-]/g, "");
  if (!/^\d{13}$/.test(digits)) return false;
  return [...digits].reduce((total, digit, index) => total + Number(digit) * (index % 2 === 0 ? 1 : 3), 0) % 10 === 0;
}
