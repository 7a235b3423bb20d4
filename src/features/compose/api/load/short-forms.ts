/** Parsers for the Compose Specification's short syntax and units. Each throws ComposeError for invalid input. */
import { split } from "shlex";
import { durationUnits, errorMessage, isIp, type JsonObject, parseDuration } from "#lib/base/index.ts";
import { ComposeError } from "../diagnostics.ts";

const wrong = (text: string, what: string) => new ComposeError(`${JSON.stringify(text)} is not ${what}`);

/** Parses `[[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL]`. A target range expands to one entry per port. */
export function parsePorts(text: string): readonly JsonObject[] {
  const form = /^(?:(?:(.*):)?([\d-]*):)?([\d-]+)(?:\/(tcp|udp|sctp))?$/i;
  const [, address, published = "", target = "", protocol = "tcp"] = form.exec(text) ?? [];
  const host = address?.replace(/^\[(.*)\]$/, "$1");
  const targets = expandPortRange(target);
  const publics = published === "" ? [] : expandPortRange(published);
  if (!targets || !publics || (host && !isIp(host))) throw wrong(text, "a port such as 8080:80 or 127.0.0.1:53:53/udp");
  if (targets.length > 1 && publics.length > 0 && publics.length !== targets.length) {
    throw new ComposeError(`the two port ranges in ${text} differ in length`);
  }
  return targets.map((each, index) => ({
    target: each,
    protocol: protocol.toLowerCase(),
    ...(host && { host_ip: host }),
    ...(published && { published: targets.length === 1 ? published : String(publics[index]) }),
  }));
}

/** Expands `80` or `8000-8010` to a list of ports. Returns undefined if the text is invalid. */
export function expandPortRange(text: string): readonly number[] | undefined {
  const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(text) ?? [];
  const length = Number(last) - Number(first) + 1;
  return length >= 1 && Number(last) <= 65_535
    ? Array.from({ length }, (_, index) => Number(first) + index)
    : undefined;
}

const propagations: readonly string[] = ["shared", "slave", "private", "rshared", "rslave", "rprivate"];

/** Parses `[SOURCE:]TARGET[:OPTIONS]`. A Windows source starts with a drive letter. */
export function parseVolume(text: string): JsonObject {
  const [, source, target, options = ""] =
    /^(?:((?:[A-Za-z]:(?=[\\/][^:]*:))?[^:]+):)?([^:]+)(?::([^:]+))?$/.exec(text) ?? [];
  if (target === undefined) throw wrong(text, "a volume such as data:/var/lib/data or ./site:/srv:ro");
  const words = options.split(",");
  const common = { target, ...(source && { source }), ...(words.includes("ro") && { read_only: true }) };
  if (source === undefined || !/^([./~]|\\\\|[A-Za-z]:)/.test(source)) {
    return { type: "volume", ...common, volume: words.includes("nocopy") ? { nocopy: true } : {} };
  }
  const propagation = words.find((word) => propagations.includes(word));
  const selinux = words.find((word) => word === "z" || word === "Z");
  return { type: "bind", ...common, bind: { ...(propagation && { propagation }), ...(selinux && { selinux }) } };
}

/** Parses `SOURCE[:TARGET[:PERMISSIONS]]`. */
export function parseDevice(text: string): JsonObject {
  const [source = "", target = source, permissions = "rwm", ...more] = text.split(":");
  if (source === "" || more.length > 0) throw wrong(text, "a device such as /dev/ttyUSB0:/dev/ttyUSB0:rw");
  return { source, target, permissions };
}

const quotedPart = /\\.|'[^']*'|"(?:\\.|[^"\\])*"/gs;

/**
 * Splits like a shell, except that a backslash inside double quotes escapes any character. No shell runs the command,
 * so `&&` and `|` are ordinary words.
 */
export function parseCommand(text: string): readonly string[] {
  try {
    return split(
      text.replace(quotedPart, (part) =>
        part.startsWith('"') ? part.replace(/\\([^"\\])|\\./gs, (all, letter?: string) => letter ?? all) : part,
      ),
    );
  } catch (error) {
    throw new ComposeError(`the command cannot be split into words: ${errorMessage(error)}`, { cause: error });
  }
}

/** Parses a size such as `512m` or `1.5GB` to bytes. All units are powers of 1024. */
export function parseBytes(text: string): number {
  if (text === "-1") return -1;
  const [, number, unit = ""] = /^(\d+(?:\.\d+)?) ?([kmgtp]?)(?:i?b)?$/i.exec(text) ?? [];
  if (number === undefined) throw wrong(text, "a size such as 512m");
  return Math.floor(Number(number) * 1024 ** (unit === "" ? 0 : "kmgtp".indexOf(unit.toLowerCase()) + 1));
}

const composeUnits = { ...durationUnits, d: 24 * 3_600e9, w: 7 * 24 * 3_600e9 };

/** Parses a duration such as `1m30s` to milliseconds. Unlike Kubernetes, Compose also supports days and weeks. */
export function parseComposeDuration(text: string): number {
  const ms = /^[+-]/.test(text) ? undefined : parseDuration(text, composeUnits);
  if (ms === undefined) throw wrong(text, "a duration such as 1m30s");
  return ms;
}

export function parseBoolean(text: string): boolean {
  if (/^(true|y|yes|on)$/i.test(text)) return true;
  if (/^(false|n|no|off)$/i.test(text)) return false;
  throw wrong(text, "true or false");
}

export function parseNumber(text: string): number {
  if (!/^[+-]?(\d+\.?\d*|\.\d+)$/.test(text)) throw wrong(text, "a number");
  return Number(text);
}
