/** Reads the `--private-registry` file, which uses the format of k3s's `registries.yaml`. */
import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { createSecureContext } from "node:tls";
import { configurationKind, ConfigurationFileError } from "#api/crd/index.ts";
import { mapValues } from "#lib/base/index.ts";
import {
  type RegistryCredentials,
  type HostTls,
  type Mirror,
  parseEndpoint,
  type Registries,
} from "#node/runtime/images/index.ts";
import { ConfigError } from "../config-error.ts";
import type { FlagValues } from "../flags/flags.ts";
import { file } from "../flags/read-flag.ts";
import { readYamlMap } from "./config-file.ts";

/** Read if it exists and the flag is not given. */
const defaultPath = "/etc/kubun/registries.yaml";

interface MirrorEntry {
  readonly endpoint?: readonly string[];
  readonly rewrite?: Readonly<Record<string, string>>;
}
type AuthEntry = Partial<Record<"username" | "password" | "auth" | "identity_token", string>>;
type TlsEntry = Partial<Record<"ca_file" | "cert_file" | "key_file", string> & { insecure_skip_verify: boolean }>;

interface RegistriesFile {
  readonly mirrors?: Readonly<Record<string, MirrorEntry | null>>;
  readonly configs?: Readonly<Record<string, { readonly auth?: AuthEntry; readonly tls?: TlsEntry } | null>>;
}

const text = { type: "string" } as const;
const objectOf = <Properties>(properties: Properties) => ({ type: "object", nullable: true, properties }) as const;
const mapOf = <Value>(value: Value) => ({ type: "object", nullable: true, additionalProperties: value }) as const;

const registriesKind = configurationKind<RegistriesFile>({
  group: "kubun.dev",
  versions: ["v1"],
  kind: "Registries",
  schema: objectOf({
    mirrors: mapOf(objectOf({ endpoint: { type: "array", items: text } as const, rewrite: mapOf(text) })),
    configs: mapOf(
      objectOf({
        auth: objectOf({ username: text, password: text, auth: text, identity_token: text }),
        tls: objectOf({
          ca_file: text,
          cert_file: text,
          key_file: text,
          insecure_skip_verify: { type: "boolean" } as const,
        }),
      }),
    ),
  }),
});

/** Reads the file and the certificates it refers to. Throws ConfigError. */
export function readRegistries(values: Pick<FlagValues, "registriesFile" | "usesOnlyMirrors">): Registries {
  const { registriesFile, usesOnlyMirrors } = values;
  const path = registriesFile ?? defaultPath;
  const { mirrors, configs } = registriesFile !== undefined || existsSync(path) ? readDocument(path) : {};
  return {
    mirrors: mapValues(mirrors, (entry, name) => mirrorOf(entry ?? {}, `${path}: mirrors[${name}]`)),
    hosts: mapValues(configs, (entry, name) => {
      const location = `${path}: configs[${name}]`;
      if (name.includes("/")) throw new ConfigError(`${location}: expected a host, such as registry.example.com:5000`);
      const credentials = entry?.auth && credentialsOf(entry.auth, `${location}.auth`);
      const tls = entry?.tls && tlsOf(entry.tls, dirname(path), `${location}.tls`);
      return { ...(credentials ? { credentials } : {}), ...(tls ? { tls } : {}) };
    }),
    usesOnlyMirrors,
  };
}

function readDocument(path: string): RegistriesFile {
  try {
    // The file has no kind of its own.
    return registriesKind.read({ ...readYamlMap(path), apiVersion: "kubun.dev/v1", kind: "Registries" });
  } catch (error) {
    if (!(error instanceof ConfigurationFileError)) throw error;
    throw new ConfigError(`${path}: ${error.message.replaceAll("\n", `\n${path}: `)}`, { cause: error });
  }
}

function mirrorOf({ endpoint, rewrite }: MirrorEntry, location: string): Mirror {
  const endpoints = (endpoint ?? []).map((each) => {
    const url = parseEndpoint(each);
    if (url !== undefined) return url;
    throw new ConfigError(`${location}.endpoint: ${JSON.stringify(each)} is not a URL such as https://10.0.0.5:5000`);
  });
  const rewrites = Object.entries(rewrite ?? {}).map(([pattern, replacement]) => {
    try {
      return { pattern: new RegExp(pattern).source, replacement };
    } catch (error) {
      throw new ConfigError(`${location}.rewrite: ${(error as Error).message}`, { cause: error });
    }
  });
  return { endpoints, rewrites };
}

function credentialsOf({ username, password, auth, identity_token }: AuthEntry, location: string): RegistryCredentials {
  if (username && password !== undefined) return { username, password };
  if (identity_token) return { identityToken: identity_token };
  const [, name, secret] = /^([^:]+):(.*)$/s.exec(Buffer.from(auth ?? "", "base64").toString()) ?? [];
  if (name !== undefined && secret !== undefined) return { username: name, password: secret };
  throw new ConfigError(`${location}: set username and password, auth (base64 of user:password), or identity_token`);
}

function tlsOf(entry: TlsEntry, directory: string, location: string): HostTls {
  const pem = (field: "ca" | "cert" | "key") => {
    const path = entry[`${field}_file`];
    if (!path) return {};
    const content = file(resolve(directory, path), `${location}.${field}_file`);
    if (content.includes("-----BEGIN ")) return { [field]: content };
    throw new ConfigError(`${location}.${field}_file ${path} is not in PEM format`);
  };
  if (!entry.cert_file !== !entry.key_file)
    throw new ConfigError(`${location}: cert_file and key_file must be set together`);
  const files = { ...pem("ca"), ...pem("cert"), ...pem("key") };
  try {
    createSecureContext(files);
  } catch (error) {
    throw new ConfigError(`${location}: the files cannot be used: ${(error as Error).message}`, { cause: error });
  }
  return { ...files, skipsVerification: entry.insecure_skip_verify ?? false };
}
