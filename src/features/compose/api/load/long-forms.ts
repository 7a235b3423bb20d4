/**
 * Normalizes a valid file, so that each value has one form and one type and each path is absolute. Files are merged in
 * this form. The tables below mirror the file's structure, and list only the values that need rewriting.
 */
import { isAbsolute, join, posix, resolve } from "node:path";
import { formatDuration, isJsonObject, type JsonObject } from "#lib/base/index.ts";
import type { YamlPath } from "../model.ts";
import type { Diagnostics } from "../diagnostics.ts";
import {
  parseBoolean,
  parseBytes,
  parseCommand,
  parseComposeDuration,
  parseDevice,
  parseNumber,
  parsePorts,
  parseVolume,
} from "./short-forms.ts";
import type { LocalPath } from "./local-paths.ts";

export interface LongFormContext {
  /** Base directory for relative paths. */
  readonly directory: string;
  readonly home: string;
  readonly notes: Diagnostics;
  readonly onPath: (path: LocalPath) => void;
}

/** A rule may throw ComposeError, which is reported at the value's path. */
type Rule = (value: unknown, path: YamlPath, ruleContext: LongFormContext) => unknown;

export function toLongForms(value: JsonObject, ruleContext: LongFormContext): JsonObject {
  const result = file(value, [], ruleContext) as JsonObject;
  ruleContext.notes.check();
  return result;
}

const apply = (rule: Rule | undefined, value: unknown, path: YamlPath, ruleContext: LongFormContext): unknown =>
  rule === undefined || value === null ? value : ruleContext.notes.attempt(path, () => rule(value, path, ruleContext));

const byKey =
  (ruleOf: (key: string) => Rule | undefined): Rule =>
  (value, path, ruleContext) => {
    if (!isJsonObject(value)) return value;
    const entries = Object.entries(value).map(([key, each]) => [
      key,
      apply(ruleOf(key), each, [...path, key], ruleContext),
    ]);
    return Object.fromEntries(entries);
  };

const fields = (rules: Readonly<Record<string, Rule>>) =>
  byKey((key) => (Object.hasOwn(rules, key) ? rules[key] : undefined));
const values = (rule: Rule) => byKey(() => rule);
/** A single value is treated as a list of one. A rule may return several items. */
const items =
  (rule?: Rule): Rule =>
  (value, path, ruleContext) =>
    [value].flat().flatMap((each, index) => apply(rule, each, [...path, index], ruleContext));
const inTurn =
  (...rules: readonly Rule[]): Rule =>
  (value, path, ruleContext) =>
    rules.reduce((result, rule) => rule(result, path, ruleContext), value);
/** Parses a string or number short form, and leaves the long form unchanged. */
const short =
  (parse: (text: string) => unknown): Rule =>
  (value) =>
    typeof value === "object" ? value : parse(String(value));
const defaults =
  (given: JsonObject): Rule =>
  (value) =>
    Array.isArray(value) ? value.map((each) => ({ ...given, ...each })) : { ...given, ...(value as JsonObject) };
const each = (rule: Rule, names: string) => Object.fromEntries(names.split(" ").map((name) => [name, rule]));

const text = short(String);
const boolean = short(parseBoolean);
const number = short(parseNumber);
const bytes = short((size) => String(parseBytes(size)));
const duration = short((time) => formatDuration(parseComposeDuration(time)));
const command = short(parseCommand);
const mode: Rule = (value) =>
  `0${(typeof value === "number" ? value : Number.parseInt(String(value).replace("0o", ""), 8)).toString(8)}`;

const localPath: Rule = (value, at, { directory, home, onPath }) => {
  const given = String(value);
  const expanded = given.startsWith("~") ? join(home, given.slice(1)) : given;
  const resolved = isAbsolute(expanded) || expanded.startsWith("/") ? expanded : resolve(directory, expanded);
  onPath({ at, given, resolved });
  return resolved;
};
const context: Rule = (value, path, ruleContext) =>
  /^([\w+-]+:\/\/|git@|github\.com\/|service:)/.test(String(value)) ? value : localPath(value, path, ruleContext);

/** Converts a list of `NAME=value` entries to a mapping. A bare name gets the value `missing`. */
const pairs =
  (missing: "" | null): Rule =>
  (value) => {
    const split = (entry: unknown) => /^([^=]*)(?:=(.*))?$/s.exec(String(entry))!.slice(1);
    const entries = Array.isArray(value) ? value.map(split) : Object.entries(value as JsonObject);
    return Object.fromEntries(
      entries.map(([key, given]) => [key, given === null || given === undefined ? missing : String(given)]),
    );
  };
const variables = pairs(null);
const labels = pairs("");

/** Converts a list of names to a mapping in which each name has `value`. */
const names =
  (value: unknown): Rule =>
  (given) =>
    Array.isArray(given) ? Object.fromEntries(given.map((name) => [name, value])) : given;

const extraHosts: Rule = (value) => {
  const entries = Array.isArray(value)
    ? value.map((entry: string) => (entry.includes("=") ? entry : entry.replace(":", "=")))
    : Object.entries(value as JsonObject).flatMap(([name, all]) => [all].flat().map((one) => `${name}=${one}`));
  return entries.map((entry) => entry.replace(/=\[(.*)\]$/, "=$1"));
};

const ulimits = values(inTurn(number, fields(each(number, "soft hard"))));
const references = items(
  inTurn(
    short((source) => ({ source })),
    fields({ mode }),
  ),
);
const hooks = items(fields({ command, privileged: boolean, environment: variables }));
const rollout = fields({ ...each(number, "parallelism max_failure_ratio"), ...each(duration, "delay monitor") });
const deviceRequests = items(
  fields({ count: short((count) => (count === "all" ? -1 : parseNumber(count))), options: labels }),
);
const resources = fields({ ...each(number, "cpus pids"), memory: bytes, devices: deviceRequests });

const serviceVolume = inTurn(
  short(parseVolume),
  fields({
    target: (target) => posix.normalize(String(target)).replace(/(?<=.)\/$/, ""),
    read_only: boolean,
    bind: fields({ create_host_path: boolean }),
    volume: fields({ nocopy: boolean, labels }),
    tmpfs: fields({ size: bytes }),
  }),
  (value, path, ruleContext) =>
    (value as JsonObject)["type"] === "bind" ? fields({ source: localPath })(value, path, ruleContext) : value,
);

const build = fields({
  ...each(boolean, "no_cache pull privileged"),
  context,
  args: variables,
  labels,
  additional_contexts: inTurn(labels, values(context)),
  ssh: (value) =>
    Array.isArray(value)
      ? value
      : Object.entries(value as JsonObject).map(([id, path]) => (path ? `${id}=${path}` : id)),
  extra_hosts: extraHosts,
  shm_size: bytes,
  secrets: references,
  ulimits,
});

const service = fields({
  ...each(boolean, "attach init oom_kill_disable privileged read_only stdin_open tty"),
  ...each(number, "cpu_count cpu_percent cpu_period cpu_quota cpu_rt_period cpu_rt_runtime cpu_shares cpus"),
  ...each(number, "oom_score_adj pids_limit scale"),
  ...each(bytes, "mem_limit mem_reservation mem_swappiness memswap_limit shm_size"),
  ...each(labels, "annotations labels sysctls"),
  ...each(items(text), "dns dns_search expose group_add tmpfs"),
  ...each(command, "command entrypoint"),
  ...each(references, "configs secrets"),
  ...each(hooks, "post_start pre_stop"),
  build: inTurn(
    short((given) => ({ context: given })),
    build,
  ),
  depends_on: inTurn(
    names({ condition: "service_started" }),
    values(inTurn(defaults({ required: true }), fields({ restart: boolean }))),
  ),
  deploy: fields({
    ...each(rollout, "update_config rollback_config"),
    replicas: number,
    labels,
    resources: fields(each(resources, "limits reservations")),
    restart_policy: fields({ ...each(duration, "delay window"), max_attempts: number }),
    placement: fields({ max_replicas_per_node: number }),
  }),
  devices: items(short(parseDevice)),
  env_file: items(
    inTurn(
      short((path) => ({ path })),
      fields({ path: localPath, required: boolean }),
    ),
  ),
  environment: variables,
  extends: inTurn(
    short((name) => ({ service: name })),
    fields({ file: localPath }),
  ),
  extra_hosts: extraHosts,
  gpus: inTurn(
    short(() => [{ count: -1 }]),
    deviceRequests,
  ),
  healthcheck: fields({
    ...each(duration, "interval timeout start_period start_interval"),
    test: short((line) => ["CMD-SHELL", line]),
    retries: number,
    disable: boolean,
  }),
  label_file: items(localPath),
  logging: fields({ options: values(text) }),
  models: names(null),
  networks: inTurn(names(null), values(fields({ driver_opts: values(text) }))),
  ports: items(
    inTurn(
      short(parsePorts),
      defaults({ mode: "ingress", protocol: "tcp" }),
      fields({ target: number, published: text }),
    ),
  ),
  pull_policy: short((policy) => (policy === "if_not_present" ? "missing" : policy)),
  stop_grace_period: duration,
  ulimits,
  volumes: items(serviceVolume),
});

/** `external: { name: x }` is the legacy form of `external: true` with `name: x`. */
const external: Rule = (value) => {
  const { external: given, ...rest } = value as JsonObject;
  return isJsonObject(given) ? { ...rest, ...given, external: true } : value;
};

const resource = inTurn(
  external,
  fields({
    ...each(boolean, "external internal attachable enable_ipv4 enable_ipv6"),
    labels,
    driver_opts: values(text),
    file: localPath,
  }),
);

/** The `device` of a volume that binds a directory may be a relative path. */
const boundDirectory: Rule = (value, path, ruleContext) => {
  const { driver, driver_opts: options } = value as JsonObject;
  const isBind = driver === "local" && isJsonObject(options) && options["o"] === "bind";
  return isBind ? fields({ driver_opts: fields({ device: localPath }) })(value, path, ruleContext) : value;
};

const file = fields({
  ...each(values(resource), "networks secrets configs"),
  volumes: values(inTurn(resource, boundDirectory)),
  services: values(service),
  include: items(
    inTurn(
      short((path) => ({ path })),
      fields({ ...each(items(localPath), "path env_file"), project_directory: localPath }),
    ),
  ),
});
