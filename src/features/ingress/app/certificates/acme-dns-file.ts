/**
 * Parses `--acme-dns-config`, which lists the zones where the cluster may create DNS-01 records. The configuration is a
 * file on the servers rather than an API object, because it specifies commands and keys that can change a whole zone.
 */
import { dirname, resolve } from "node:path";
import { ConfigurationFileError, configurationKind } from "#api/crd/index.ts";
import { ConfigError } from "#app/config/index.ts";
import { readYamlMap } from "#app/config/io.ts";
import { canonicalDomain, errorMessage, splitHostPort } from "#lib/base/index.ts";
import { readUserText } from "#lib/base/io.ts";
import { tsigAlgorithms, type TsigKey } from "../../acme/io.ts";

export interface DnsZone {
  readonly name: string;
  /** Namespaces that may obtain wildcard certificates, which are also valid for other namespaces' hosts. */
  readonly wildcardsFor: readonly string[];
  /** Time for a new record to propagate to all of the zone's name servers. */
  readonly waitMs: number;
  readonly provider: DnsProvider;
}

export type DnsProvider =
  | { readonly type: "rfc2136"; readonly host: string; readonly port: number; readonly key: TsigKey }
  | { readonly type: "cloudflare"; readonly url: string; readonly token: string }
  | { readonly type: "command"; readonly command: readonly string[] }
  | { readonly type: "webhook"; readonly url: string; readonly token: string | undefined };

interface ZoneEntry {
  readonly name: string;
  readonly wildcardsFor?: readonly string[];
  readonly waitSeconds?: number;
  readonly rfc2136?: {
    readonly server: string;
    readonly keyName: string;
    readonly algorithm?: TsigKey["algorithm"];
    readonly secretFile: string;
  };
  readonly cloudflare?: { readonly tokenFile: string; readonly url?: string };
  readonly command?: readonly string[];
  readonly webhook?: { readonly url: string; readonly tokenFile?: string };
}

const text = { type: "string", minLength: 1 } as const;
const url = { type: "string", pattern: "^https?://" } as const;
const texts = { type: "array", items: text } as const;
const objectOf = <Properties>(properties: Properties, ...required: string[]) =>
  ({ type: "object", properties, required }) as const;

const fileKind = configurationKind<{ readonly zones: readonly ZoneEntry[] }>({
  group: "kubun.dev",
  versions: ["v1"],
  kind: "AcmeDns",
  schema: objectOf(
    {
      zones: {
        type: "array",
        items: objectOf(
          {
            name: text,
            wildcardsFor: texts,
            waitSeconds: { type: "integer", minimum: 0, maximum: 3_600 } as const,
            rfc2136: objectOf(
              { server: text, keyName: text, algorithm: { ...text, enum: [...tsigAlgorithms] }, secretFile: text },
              "server",
              "keyName",
              "secretFile",
            ),
            cloudflare: objectOf({ tokenFile: text, url }, "tokenFile"),
            command: { ...texts, minItems: 1 },
            webhook: objectOf({ url, tokenFile: text }, "url"),
          },
          "name",
        ),
      } as const,
    },
    "zones",
  ),
});

/** Reads the file and the keys that it references. Returns the zones longest name first. Throws ConfigError. */
export function readDnsZones(path: string | undefined): readonly DnsZone[] {
  if (path === undefined) return [];
  try {
    // The file does not declare an apiVersion or kind.
    const { zones } = fileKind.read({ ...readYamlMap(path), apiVersion: "kubun.dev/v1", kind: "AcmeDns" });
    return zones.map((entry) => zoneOf(entry, path)).toSorted((a, b) => b.name.length - a.name.length);
  } catch (error) {
    if (!(error instanceof ConfigurationFileError)) throw error;
    throw new ConfigError(`${path}: ${error.message.replaceAll("\n", `\n${path}: `)}`, { cause: error });
  }
}

function zoneOf(
  { name, wildcardsFor = [], waitSeconds = 30, rfc2136, cloudflare, command, webhook }: ZoneEntry,
  path: string,
): DnsZone {
  const secretIn = (file: string): string => {
    try {
      return readUserText(resolve(dirname(path), file)).trim();
    } catch (error) {
      throw new ConfigError(`${path}: the key of the zone ${name} cannot be read: ${errorMessage(error)}`, {
        cause: error,
      });
    }
  };
  const providers: DnsProvider[] = [];
  if (rfc2136) {
    const { host, port = "53" } = splitHostPort(rfc2136.server);
    const { keyName, algorithm = "hmac-sha256", secretFile } = rfc2136;
    providers.push({
      type: "rfc2136",
      host,
      port: Number(port),
      key: { name: keyName, algorithm, secret: Buffer.from(secretIn(secretFile), "base64") },
    });
  }
  if (cloudflare) {
    providers.push({
      type: "cloudflare",
      url: cloudflare.url ?? "https://api.cloudflare.com/client/v4",
      token: secretIn(cloudflare.tokenFile),
    });
  }
  if (command) providers.push({ type: "command", command });
  if (webhook)
    providers.push({ type: "webhook", url: webhook.url, token: webhook.tokenFile && secretIn(webhook.tokenFile) });
  if (providers.length !== 1) {
    throw new ConfigError(`${path}: the zone ${name} needs exactly one of rfc2136, cloudflare, command and webhook`);
  }
  return { name: canonicalDomain(name), wildcardsFor, waitMs: waitSeconds * 1000, provider: providers[0]! };
}
