/**
 * Parses an EncryptionConfiguration, as accepted by kube-apiserver's --encryption-provider-config. Reports all problems
 * together, and never includes a key in a message.
 */
import {
  type FieldError,
  formatFieldError,
  invalidValue,
  notSupported,
  parseYamlDocuments,
  required,
} from "#api/index.ts";
import { isJsonObject, type JsonObject, parseDuration } from "#lib/base/index.ts";

export interface EncryptionRule {
  /** Entries look like `secrets`, `deployments.apps`, `*.apps`, `*.` (the core group), `*.*`. */
  readonly resources: readonly string[];
  /** The first provider encrypts, and all of them decrypt. */
  readonly providers: readonly ProviderConfiguration[];
}

export type ProviderConfiguration =
  | { readonly type: "identity" }
  | { readonly type: "aesgcm" | "aescbc" | "secretbox"; readonly keys: readonly NamedKey[] }
  | KmsConfiguration;

export interface NamedKey {
  readonly name: string;
  readonly secret: Uint8Array;
}

export interface KmsConfiguration {
  readonly type: "kms";
  readonly name: string;
  /** Path of the plugin's Unix socket. */
  readonly socket: string;
  readonly timeoutMs: number;
}

/** The message has one line for each problem. */
export class EncryptionConfigurationError extends Error {
  override readonly name = "EncryptionConfigurationError";
}

const apiVersion = "apiserver.config.k8s.io/v1";
const providerTypes = ["identity", "aesgcm", "aescbc", "secretbox", "kms"] as const;
const keyBytes = { aesgcm: [16, 24, 32], aescbc: [16, 24, 32], secretbox: [32] } as const;
const kmsTimeoutMs = 3_000;

/** Throws EncryptionConfigurationError. */
export function parseEncryptionConfiguration(text: string): readonly EncryptionRule[] {
  const documents = parse(text);
  const [document] = documents;
  if (documents.length !== 1 || !isJsonObject(document)) fail("expected exactly one EncryptionConfiguration");
  if (document["apiVersion"] !== apiVersion || document["kind"] !== "EncryptionConfiguration") {
    fail(`apiVersion must be ${apiVersion} and kind must be EncryptionConfiguration`);
  }
  const errors: FieldError[] = [];
  checkNames(document, ["apiVersion", "kind", "metadata", "resources"], "", errors);
  const kmsNames = new Set<string>();
  const rules = listOf(document["resources"], "resources", errors).map((rule, i): EncryptionRule => {
    const at = `resources[${i}]`;
    checkNames(rule, ["resources", "providers"], at, errors);
    const resources = readResources(rule["resources"], `${at}.resources`, errors);
    const providers = listOf(rule["providers"], `${at}.providers`, errors).flatMap(
      (provider, j) => readProvider(provider, { at: `${at}.providers[${j}]`, errors, kmsNames }) ?? [],
    );
    return { resources, providers };
  });
  errors.push(...maskedRules(rules));
  if (errors.length > 0) fail(errors.map(formatFieldError).join("\n"));
  return rules;
}

function parse(text: string): readonly unknown[] {
  try {
    return parseYamlDocuments(text);
  } catch (cause) {
    // Do not use the parser's message, which could quote a key from the file.
    throw new EncryptionConfigurationError("the file is not valid YAML", { cause });
  }
}

function fail(message: string): never {
  throw new EncryptionConfigurationError(message);
}

function readResources(value: unknown, at: string, errors: FieldError[]): readonly string[] {
  if (!Array.isArray(value) || value.length === 0) {
    errors.push(required(at, `at least one ${at} is required`));
    return [];
  }
  const names = value.map(String);
  for (const [i, name] of names.entries()) {
    const problem = nameProblem(name);
    if (problem !== undefined) errors.push(invalidValue(`${at}[${i}]`, name, problem));
  }
  const isMasked = names.some((name, i) => names.some((other, j) => i !== j && covers(other, name)));
  if (isMasked) {
    const detail = "using overlapping resources such as 'secrets' and '*.' in the same resource list is not allowed";
    errors.push(invalidValue(at, names, `${detail} as they will be masked`));
  }
  return names;
}

/** Resources that upstream stores but does not expose through the API. */
const withoutPath = ["apiserveripinfo", "serviceipallocations", "servicenodeportallocations"];

function nameProblem(name: string): string | undefined {
  const { resource, group } = groupResourceOf(name);
  if (name === "" || resource === "") return "a resource is needed, such as secrets or deployments.apps";
  if (name === "*") return "use '*.' to encrypt all the resources from core API group or *.* to encrypt all resources";
  if (name !== name.toLowerCase()) return "resource names must be in lower case";
  if (withoutPath.includes(resource)) return "resources which do not have REST API/s cannot be encrypted";
  if (group === "extensions") return "'extensions' group has been removed and cannot be used for encryption";
  if (group === "*" && resource !== "*") return "encrypting the same resource across groups is not supported";
  return undefined;
}

export interface GroupResource {
  readonly group: string;
  readonly resource: string;
}

/**
 * Splits a name such as `deployments.apps` into group and resource. `secrets` has the core group, whose name is empty.
 */
export function groupResourceOf(name: string): GroupResource {
  const dot = name.indexOf(".");
  return dot < 0 ? { group: "", resource: name } : { resource: name.slice(0, dot), group: name.slice(dot + 1) };
}

function covers(wide: string, narrow: string): boolean {
  if (wide === narrow) return true;
  const a = groupResourceOf(wide);
  const b = groupResourceOf(narrow);
  return a.resource === "*" && (a.group === "*" || a.group === b.group);
}

/** Returns an error for each resource that a wildcard in an earlier rule already matches. */
function maskedRules(rules: readonly EncryptionRule[]): readonly FieldError[] {
  return rules.flatMap(({ resources }, i) =>
    resources.flatMap((name, j) => {
      const earlier = rules.slice(0, i).flatMap((rule) => rule.resources);
      const wide = earlier.find((each) => each !== name && covers(each, name));
      if (wide === undefined) return [];
      return [invalidValue(`resources[${i}].resources[${j}]`, name, `is masked by earlier rule ${wide}`)];
    }),
  );
}

interface ProviderContext {
  readonly at: string;
  readonly errors: FieldError[];
  readonly kmsNames: Set<string>;
}

function readProvider(provider: JsonObject, context: ProviderContext): ProviderConfiguration | undefined {
  const { at, errors } = context;
  checkNames(provider, providerTypes, at, errors);
  const present = providerTypes.filter((type) => provider[type] !== undefined);
  const [type] = present;
  if (type === undefined || present.length > 1) {
    const one = "more than one provider specified in a single element, should split into different list elements";
    const none = `one of ${providerTypes.join(", ")} is needed`;
    errors.push(type === undefined ? required(at, none) : invalidValue(at, present, one));
    return undefined;
  }
  if (type === "identity") return { type };
  const settings = provider[type];
  if (type === "kms") return readKms(isJsonObject(settings) ? settings : {}, { ...context, at: `${at}.kms` });
  const keys = listOf(isJsonObject(settings) ? settings["keys"] : undefined, `${at}.${type}.keys`, errors);
  return {
    type,
    keys: keys.map((key, i) => readKey(key, { at: `${at}.${type}.keys[${i}]`, lengths: keyBytes[type], errors })),
  };
}

function readKey(
  key: JsonObject,
  { at, lengths, errors }: { readonly at: string; readonly lengths: readonly number[]; readonly errors: FieldError[] },
): NamedKey {
  checkNames(key, ["name", "secret"], at, errors);
  const { name, secret } = key;
  if (typeof name !== "string" || name === "")
    errors.push(required(`${at}.name`, "name is a mandatory field for a key"));
  const bytes = typeof secret === "string" ? bytesOfBase64(secret) : undefined;
  if (secret === undefined || secret === "") {
    errors.push(required(`${at}.secret`, "secret is a mandatory field for a key"));
  } else if (bytes === undefined) {
    errors.push(invalidValue(`${at}.secret`, "REDACTED", "secrets must be base64 encoded"));
  } else if (!lengths.includes(bytes.length)) {
    const detail = `secret is not of the expected length, got ${bytes.length}, expected one of [${lengths.join(" ")}]`;
    errors.push(invalidValue(`${at}.secret`, "REDACTED", detail));
  }
  return { name: String(name), secret: bytes ?? new Uint8Array(0) };
}

function bytesOfBase64(text: string): Uint8Array | undefined {
  const compact = text.replaceAll(/[\r\n]/g, "");
  return /^[A-Za-z0-9+/]+={0,2}$/.test(compact) && compact.length % 4 === 0
    ? Uint8Array.fromBase64(compact)
    : undefined;
}

function readKms(settings: JsonObject, { at, errors, kmsNames }: ProviderContext): KmsConfiguration {
  checkNames(settings, ["apiVersion", "name", "endpoint", "timeout", "cachesize"], at, errors);
  const { apiVersion: version, name = "", endpoint = "", timeout, cachesize } = settings;
  if (version !== "v2") errors.push(notSupported(`${at}.apiVersion`, version ?? "v1", ["v2"]));
  if (cachesize !== undefined)
    errors.push(invalidValue(`${at}.cachesize`, cachesize, "cachesize is not supported in v2"));
  const text = String(name);
  if (text === "") errors.push(required(`${at}.name`, "name is a mandatory field for a provider"));
  if (text.includes(":")) {
    errors.push(invalidValue(`${at}.name`, text, `invalid KMS provider name ${text}, must not contain ':'`));
  }
  if (kmsNames.has(text)) {
    errors.push(invalidValue(`${at}.name`, text, `duplicate KMS provider name ${text}, names must be unique`));
  }
  kmsNames.add(text);
  const timeoutMs = timeout === undefined ? kmsTimeoutMs : (parseDuration(String(timeout)) ?? 0);
  if (timeoutMs <= 0) errors.push(invalidValue(`${at}.timeout`, timeout, "timeout should be a positive value"));
  // The endpoint is unix:///run/kms.sock, or unix:///@name for an abstract socket.
  const [, socket = ""] = /^unix:\/\/(\/.+)$/.exec(String(endpoint)) ?? [];
  if (socket === "") {
    const detail = "must be the path of a Unix socket, such as unix:///run/kms.sock";
    errors.push(invalidValue(`${at}.endpoint`, endpoint, detail));
  }
  return { type: "kms", name: text, socket: socket.startsWith("/@") ? `\0${socket.slice(2)}` : socket, timeoutMs };
}

function listOf(value: unknown, at: string, errors: FieldError[]): readonly JsonObject[] {
  if (Array.isArray(value) && value.length > 0 && value.every(isJsonObject)) return value;
  errors.push(required(at, `at least one ${at.split(".").at(-1)} is required`));
  return [];
}

function checkNames(of: JsonObject, known: readonly string[], at: string, errors: FieldError[]): void {
  const path = at === "" ? "" : `${at}.`;
  for (const name of Object.keys(of)) {
    if (!known.includes(name)) errors.push(invalidValue(`${path}${name}`, "", "unknown field"));
  }
}
