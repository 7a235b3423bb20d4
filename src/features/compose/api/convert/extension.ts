/** The `x-kubun` keys, as JSON Schemas. They validate a file, and give editors completion. */
import { type Schema as AnySchema, Validator } from "@cfworker/json-schema";
import { getKey, isJsonObject } from "#lib/base/index.ts";
import type { Diagnostics } from "../diagnostics.ts";
import composeSchema from "../load/compose-spec.json" with { type: "json" };
import type { YamlPath } from "../model.ts";

/** At the top of the extension, these apply to all of the service's routes. A path may override them. */
export type RouteSettings = Omit<
  ServiceExtension,
  "host" | "redirect_from" | "paths" | "node" | "all_nodes" | "schedule" | "timezone"
>;

export interface PathSettings extends RouteSettings {
  readonly redirect?: string;
  readonly strip?: boolean;
}

export interface ServiceExtension {
  readonly port?: number | string;
  readonly login?: boolean;
  readonly password?: string | false | { readonly secret: string };
  readonly user?: string;
  readonly allow?: string | false | readonly string[];
  readonly rate_limit?: string | false;
  readonly max_body?: number | string;
  readonly sticky?: boolean;
  readonly compress?: boolean;
  readonly protocol?: "http" | "https" | "h2c" | "grpc";
  readonly maintenance?: boolean | string;
  readonly host?: string | readonly string[];
  readonly redirect_from?: string | readonly string[];
  /** Each value is read with `pathKeys`. */
  readonly paths?: Readonly<Record<string, unknown>>;
  readonly node?: string;
  readonly all_nodes?: boolean;
  readonly schedule?: string;
  readonly timezone?: string;
}

export interface VolumeExtension {
  readonly size?: string;
  readonly storageClass?: string;
}

export interface ProjectExtension {
  readonly history_limit?: number;
}

type Schema = Exclude<AnySchema, boolean>;

/** `errorMessage` is an extension of the YAML language server. */
type KeySchema = Schema & { readonly errorMessage: string };
type KeySchemas<T> = { readonly [Key in keyof Required<T>]: KeySchema };

const key = (expected: string, schema: Schema) => (description: string) => ({
  description,
  ...schema,
  errorMessage: `the value must be ${expected}`,
});
const orFalse = (...schemas: Schema[]): Schema => ({ anyOf: [...schemas, { const: false }] });
const strings: Schema = { type: ["string", "array"], items: { type: "string" }, minItems: 1 };
const flag = key("true or false", { type: "boolean" });
const text = key("a string", { type: "string" });
const hosts = key("a host name, or a list of them", strings);

export const routeKeys: KeySchemas<RouteSettings> = {
  port: key("a port", { type: ["integer", "string"] })("The container's port."),
  login: flag("Requires the cluster's shared login."),
  password: key(
    'a string such as "${PASSWORD}", {secret: NAME}, or false; put a number in quotes',
    orFalse(
      { type: "string" },
      { type: "object", properties: { secret: { type: "string" } }, required: ["secret"], maxProperties: 1 },
    ),
  )("Requires this password, by HTTP basic authentication."),
  user: key("a name of letters, digits, dots, hyphens and underscores", { type: "string", pattern: "^\\w[\\w.-]*$" })(
    "The user name for the password. The default is admin.",
  ),
  allow: key(
    "an address or a network such as 192.168.0.0/16, a list of them, or false",
    orFalse(strings),
  )("Refuses the clients outside these networks."),
  rate_limit: key(
    "a number of requests per period, such as 10/s or 100/5m, or false",
    orFalse({ type: "string", pattern: "^([1-9]\\d{0,8}/([1-9]\\d{0,3})?[smh]|.*\\$.*)$" }),
  )("The most requests of one client, such as 10/s or 100/5m."),
  max_body: key("a size such as 10m", { type: ["integer", "string"], minimum: 0 })(
    "The largest request body, such as 10m. 0 means no limit.",
  ),
  sticky: flag("Keeps each browser on one replica, with a cookie."),
  compress: flag("Compresses text responses with gzip."),
  protocol: key("http, https, h2c or grpc", { enum: ["http", "https", "h2c", "grpc"] })(
    "The protocol that the container speaks.",
  ),
  maintenance: key("true, false, or a text of at most 2,000 characters", {
    type: ["boolean", "string"],
    maxLength: 2000,
  })("Answers every request with a maintenance page that has this text."),
};

export const pathKeys: KeySchemas<PathSettings> = {
  ...routeKeys,
  redirect: key("a path or a URL", { type: "string", pattern: "^(/|https?://|\\$)[!-~]*$" })(
    "Redirects to this path or URL.",
  ),
  strip: flag("Removes the path's prefix from the request that the container receives."),
};

const mappingOf = (properties: Readonly<Record<string, Schema>>): Schema => ({
  type: ["object", "null"],
  properties,
  additionalProperties: false,
});

export const serviceExtensionKeys: KeySchemas<ServiceExtension> = {
  host: hosts("Serves the service under these host names, with HTTPS."),
  redirect_from: hosts("Redirects these host names to the first host."),
  paths: key("a mapping from at most 100 paths to their settings", {
    type: "object",
    minProperties: 1,
    maxProperties: 100,
  })("Serves only these paths of the hosts, each with its own settings."),
  ...routeKeys,
  node: text("The node to run on."),
  all_nodes: flag("Publishes the ports on every node."),
  schedule: text('Runs the service as a cron job, such as "30 3 * * *".'),
  timezone: text("The schedule's time zone. The default is UTC."),
};

export const volumeExtensionKeys: KeySchemas<VolumeExtension> = {
  size: text("The claim's size. The default is 10Gi."),
  storageClass: text("The claim's StorageClass."),
};

export const projectExtensionKeys: KeySchemas<ProjectExtension> = {
  history_limit: key("a whole number from 2 to 100", { type: "integer", minimum: 2, maximum: 100 })(
    "How many releases to keep. The default is 10.",
  ),
};

/** Returns the Compose Specification's schema with the `x-kubun` keys. */
export function composeFileSchema(): object {
  const extended = <T extends { readonly properties: object }>(schema: T, keys: Readonly<Record<string, Schema>>) => ({
    ...schema,
    properties: { ...schema.properties, "x-kubun": mappingOf(keys) },
  });
  const { service, volume } = composeSchema.$defs;
  const { errorMessage: _, ...paths } = serviceExtensionKeys.paths;
  const ofService = { ...serviceExtensionKeys, paths: { ...paths, additionalProperties: mappingOf(pathKeys) } };
  const own = { service: extended(service, ofService), volume: extended(volume, volumeExtensionKeys) };
  return { ...extended(composeSchema, projectExtensionKeys), $defs: { ...composeSchema.$defs, ...own } };
}

const validators = new WeakMap<Schema, Validator>();

/** Returns the valid keys of a mapping, and reports an error for each other key. */
export function readExtension<T extends object>(
  value: unknown,
  keys: KeySchemas<T>,
  path: YamlPath,
  notes: Diagnostics,
): T {
  const known = () => Object.keys(keys).join(", ");
  if (value === undefined) return {} as T;
  if (!isJsonObject(value))
    return notes.reject(path, `the value must be a mapping with keys such as ${known()}`) ?? ({} as T);
  const isValid = ([name, each]: readonly [string, unknown]): boolean => {
    const schema = getKey(keys as Readonly<Record<string, KeySchema>>, name);
    if (schema === undefined)
      return notes.reject([...path, name], `kubun has no such key; valid keys are ${known()}`) ?? false;
    // The validator mutates its schema.
    const validator = validators.getOrInsertComputed(schema, () => new Validator(structuredClone(schema)));
    return validator.validate(each).valid || (notes.reject([...path, name], schema.errorMessage) ?? false);
  };
  return Object.fromEntries(Object.entries(value).filter(isValid)) as T;
}
