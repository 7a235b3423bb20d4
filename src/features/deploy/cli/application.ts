/** Parses and validates the flags of `agent deploy`. Flags that `docker run` also has behave the same. */
import { posix } from "node:path";
import { checkDns1035Label, checkDns1123Subdomain, tryParseQuantity } from "#api/index.ts";
import { parseEnvVariable, parseIntegerFlag, UsageError } from "#cli/index.ts";
import { errorMessage, parseEnvLines } from "#lib/base/index.ts";
import { readUserText } from "#lib/base/io.ts";
import { normalizeImageName } from "#node/runtime/images/index.ts";
import { deployExample, type SettingsChange } from "../api/index.ts";

export interface ApplicationFlags {
  readonly image?: string;
  readonly pull?: boolean;
  readonly port?: string;
  readonly host: readonly string[];
  readonly internal?: boolean;
  readonly env: readonly string[];
  readonly envFile: readonly string[];
  readonly volume: readonly string[];
  readonly replicas?: string;
  readonly memory?: string;
  readonly unset: readonly string[];
}

export function parseSettingsChange(args: readonly string[], flags: ApplicationFlags): SettingsChange {
  const { image, pull, internal, unset } = flags;
  if (image !== undefined && normalizeImageName(image) === undefined)
    throw new UsageError(`${JSON.stringify(image)} is not an image name such as shop:1`);
  const wrong = unset.find((each) => !/^(args|port|memory|replicas|(env|host|volume)=.+)$/.test(each));
  if (wrong !== undefined)
    throw new UsageError(
      `--unset takes env=NAME, host=NAME, volume=PATH, args, port, memory or replicas, not ${JSON.stringify(wrong)}`,
    );
  const volumes = flags.volume.map(parseVolume);
  if (new Set(volumes.map(({ path }) => path)).size < volumes.length)
    throw new UsageError("--volume specifies the same path twice");
  if (internal && flags.host.length > 0) throw new UsageError("use --host or --internal, not both");
  return {
    image,
    pull,
    internal,
    unset,
    args,
    volumes,
    port: flags.port === undefined ? undefined : parsePort(flags.port),
    hosts: flags.host.map((each) => parseHost(each.toLowerCase())),
    env: [...flags.envFile.flatMap(readEnvFile), ...flags.env].map(parseEnvVariable),
    replicas: flags.replicas === undefined ? undefined : parseIntegerFlag("--replicas", flags.replicas),
    memory: flags.memory === undefined ? undefined : parseSize("--memory", flags.memory),
  };
}

export function requireValidName(name: string | undefined): asserts name is string {
  if (name === undefined) throw new UsageError(`name the application and its image: ${deployExample}`);
  if (checkDns1035Label(name).length > 0)
    throw new UsageError(
      `${JSON.stringify(name)} is not a valid application name; use a-z, 0-9 and -, as in: ${deployExample}`,
    );
}

function parsePort(text: string): number {
  const inner = /^.*:(\d+)$/.exec(text)?.[1];
  if (inner === undefined) return parseIntegerFlag("--port", text, { min: 1, max: 65_535 });
  throw new UsageError(`specify only the container port: --port ${inner}. Clients reach it on port 443 of --host`);
}

function parseHost(host: string): string {
  if (checkDns1123Subdomain(host).length === 0 && !/^[\d.]+$/.test(host)) return host;
  throw new UsageError(`--host takes a DNS name such as shop.example.com, not ${JSON.stringify(host)}`);
}

/** The variables become a Secret. */
const envFileBytesMax = 2 ** 20;

function readEnvFile(path: string): readonly string[] {
  try {
    const lines = [...parseEnvLines(readUserText(path, envFileBytesMax), path)];
    return lines.map(([name, value]) => (value === undefined ? name : `${name}=${value}`));
  } catch (error) {
    throw new UsageError(`--env-file cannot be read: ${errorMessage(error)}`, { cause: error });
  }
}

function parseVolume(text: string) {
  const [path = "", size, storageClass, ...more] = text.split(":");
  const normal = posix.resolve("/", path);
  const isInvalidClass = storageClass !== undefined && checkDns1123Subdomain(storageClass).length > 0;
  if (!path.startsWith("/") || normal === "/" || size?.startsWith("/") || isInvalidClass || more.length > 0) {
    throw new UsageError(
      `--volume takes a directory in the container, a size and a class, such as /data:1Gi or /data:1Gi:replicated, not ${JSON.stringify(text)}`,
    );
  }
  return { path: normal, size: size === undefined ? undefined : parseSize("--volume", size), storageClass };
}

/** Docker's `512m` means mebibytes. Kubernetes would read it as 0.512 bytes. */
function parseSize(flag: string, text: string): string {
  const [, number, unit] = /^([\d.]+)([kmgt])b?$/i.exec(text) ?? [];
  const size = unit === undefined ? text : `${number}${unit.toUpperCase()}i`;
  const mebibyteInNanos = 2n ** 20n * 10n ** 9n;
  if ((tryParseQuantity(size)?.nanos ?? 0n) >= mebibyteInNanos) return size;
  throw new UsageError(`${flag} takes a size such as 512Mi or 2Gi, not ${JSON.stringify(text)}`);
}
