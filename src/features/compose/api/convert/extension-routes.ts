/** Turns the route keys of `x-kubun` into routes, and applies them to the routes that a service has from labels. */
import { decodeText, equalJson, getKey, isIp, parseCidr } from "#lib/base/index.ts";
import { ComposeError, orComposeError } from "../diagnostics.ts";
import { parseBytes } from "../load/short-forms.ts";
import type { StringMapping, YamlPath } from "../model.ts";
import { shortHash } from "../names.ts";
import { isWrittenPath } from "./bind-mounts.ts";
import { omitEmptyFields, type ServiceContext } from "./context.ts";
import { pathKeys, type PathSettings, readExtension, routeKeys } from "./extension.ts";
import {
  allowListAnnotation,
  type LabelRoute,
  loginAnnotation,
  nginxPrefix,
  protocolOptions,
  redirectOptions,
  type UnsupportedRoute,
} from "./proxy-labels.ts";
import { mergeAnnotations } from "./route-table.ts";
import { isPlainPath } from "./traefik-rule.ts";

type Filters = Pick<LabelRoute, "protections" | "options" | "users" | "strippedPrefixes">;

interface PathEntry {
  /** Without a trailing slash, so the root is empty. */
  readonly prefix: string;
  readonly port: string | undefined;
  readonly filters: Filters;
}

/** Lower than any label's, so that `host` never bypasses the protection in a label. */
const hostPriority = -(2 ** 31);
const pathLengthMax = 200;
const ignoreCaseAnnotation = "kubun.dev/ignore-case";
const guards = ["login", "password", "allow"] as const;

/**
 * @param labeled the routes that labels lead to the service
 * @param port the default port
 */
export function extensionRoutes(
  context: ServiceContext,
  labeled: readonly LabelRoute[],
  port: number,
): readonly (LabelRoute | UnsupportedRoute)[] {
  const { name: service, extension, notes, at } = context;
  const [hosts = [], aliases = []] = [extension.host, extension.redirect_from].map((each) =>
    [each ?? []].flat().map((host) => host.toLowerCase()),
  );
  const routeOf = (host: string, suffix: string): LabelRoute => ({
    proxy: "kubun",
    service,
    label: "x-kubun",
    host,
    path: "/",
    priority: hostPriority,
    scheme: "https",
    suffix,
    backend: { service, port: String(extension.port || port) },
  });
  const entries = pathEntriesOf(context);
  const root = { prefix: "", port: undefined, filters: filtersOf(context, extension, at("x-kubun")) };
  if (extension.user !== undefined && ![root, ...entries].some(({ filters }) => filters.users))
    notes.reject(at("x-kubun", "user"), "needs a password");
  const ofLabels = entries.some(({ prefix }) => prefix === "") ? entries : [root, ...entries];
  if (aliases.length > 0 && (!/^\w/.test(hosts[0] ?? "") || aliases.some((each) => hosts.includes(each))))
    notes.reject(
      at("x-kubun", "redirect_from"),
      "these names lead to the first host, so list them only here, and give that host no wildcard",
    );
  return [
    ...hosts.flatMap((host) => withEntries(routeOf(host, ""), extension.paths ? entries : [root])),
    ...aliases.map((host) => ({
      ...routeOf(host, "--redirects"),
      options: redirectOptions(`https://${hosts[0]}$request_uri`, 308),
    })),
    ...labeled.flatMap((each) => (each.redirects && each.scheme === "http" ? each : withEntries(each, ofLabels))),
  ];
}

/** A path inherits the settings of the closest path above it, so that a new entry never opens part of a protected one. */
function pathEntriesOf(context: ServiceContext): readonly PathEntry[] {
  const { extension, notes, at } = context;
  const entries: (PathEntry & { readonly settings: PathSettings })[] = [];
  for (const [path, value] of Object.entries(extension.paths ?? {}).sort(([a], [b]) => a.length - b.length)) {
    const place = at("x-kubun", "paths", path);
    const prefix = path.replace(/\/$/, "");
    if (!isPlainPath(path) || path.length > pathLengthMax)
      notes.reject(place, "write a plain path such as /admin, which includes everything below it");
    if (entries.some((each) => each.prefix === prefix)) notes.reject(place, `this is the same path as ${prefix}`);
    const parent = entries.findLast((each) => prefix.startsWith(`${each.prefix}/`));
    const inherited: PathSettings = parent?.settings ?? extension;
    const { redirect, strip, ...own } = readExtension<PathSettings>(value ?? undefined, pathKeys, place, notes);
    const settings = { ...inherited, ...own };
    const filters = filtersOf(context, settings, place);
    // Many frameworks serve /admin for /ADMIN too.
    const changed = guards.filter((name) => name in own && !equalJson(own[name] || false, inherited[name] || false));
    const isStricter =
      changed.length > 0 ? changed.every((name) => own[name]) : parent?.filters.options?.[ignoreCaseAnnotation];
    if (own.user !== undefined && !settings.password) notes.reject([...place, "user"], "needs a password");
    const options = {
      ...filters.options,
      ...(prefix && isStricter && { [ignoreCaseAnnotation]: "true" }),
      ...(redirect && notes.attempt([...place, "redirect"], () => pathRedirectOptions(context, prefix, redirect))),
    };
    const strippedPrefixes =
      strip === undefined ? parent?.filters.strippedPrefixes : strip && prefix ? [prefix] : undefined;
    const port = own.port ? String(own.port) : parent?.port;
    entries.push({ prefix, port, settings, filters: { ...filters, options, strippedPrefixes } });
  }
  return entries;
}

function pathRedirectOptions({ extension }: ServiceContext, prefix: string, location: string): StringMapping {
  if (location.includes("$")) throw new ComposeError("a redirect cannot contain a dollar sign; write %24");
  if (prefix === "" && /^\/./.test(location)) return { [`${nginxPrefix}app-root`]: location };
  const target = `${location.split(/[?#]/)[0]}/`;
  const prefixes = Object.keys(extension.paths!).map((each) => each.replace(/\/?$/, "/"));
  const [serving] = prefixes.filter((each) => target.startsWith(each)).sort((a, b) => b.length - a.length);
  if (serving === `${prefix}/`) throw new ComposeError(`${location} would redirect to itself; list it under paths too`);
  return redirectOptions(location, 302);
}

function filtersOf(context: ServiceContext, settings: PathSettings, place: YamlPath): Filters {
  const { notes, extension, at } = context;
  const {
    login,
    password,
    user = "admin",
    allow,
    rate_limit: rate,
    sticky,
    compress,
    protocol,
    maintenance,
  } = settings;
  const read = <T>(name: keyof typeof routeKeys, work: () => T) =>
    notes.attempt(settings[name] === extension[name] ? at("x-kubun", name) : [...place, name], work);
  const hasPassword = password !== undefined && password !== false;
  if (rate && rate.includes("$")) notes.reject([...place, "rate_limit"], routeKeys.rate_limit.errorMessage);
  const bodyBytes = read("max_body", () => parseBytes(String(settings.max_body ?? 0)));
  const isDown = maintenance !== undefined && !/^(|false)$/.test(String(maintenance).trim());
  const text = String(maintenance) === "true" ? "This site is being worked on, and will be back soon." : maintenance;
  return {
    users: hasPassword
      ? read("password", () => ({ type: "auth-map", data: { [user]: `{PLAIN}${passwordOf(context, password)}` } }))
      : undefined,
    protections: omitEmptyFields({
      [loginAnnotation]: login ? "true" : undefined,
      [allowListAnnotation]:
        allow === undefined || allow === false ? undefined : read("allow", () => networksOf(allow)),
      "kubun.dev/rate-limit": rate || undefined,
      "kubun.dev/max-body-size": bodyBytes! > 0 ? String(bodyBytes) : undefined,
    }) as StringMapping,
    options: omitEmptyFields({
      ...(protocol && protocolOptions(protocol)),
      [`${nginxPrefix}affinity`]: sticky ? "cookie" : undefined,
      "kubun.dev/compression": compress?.toString(),
      "kubun.dev/maintenance": isDown ? text : undefined,
    }) as StringMapping,
  };
}

function networksOf(allow: string | readonly string[]): string {
  const networks = [allow].flat().flatMap((each) => each.trim().split(/[\s,]+/));
  const wrong = networks.find((each) => !isIp(each) && !parseCidr(each));
  if (wrong === undefined) return networks.join();
  throw new ComposeError(`${JSON.stringify(wrong)} is not an address, or a network such as 192.168.0.0/16`);
}

/** Longer credentials are not checked by the proxy. */
const passwordBytesMax = 200;

function passwordOf(context: ServiceContext, given: string | { readonly secret: string }): string {
  const password = typeof given === "string" ? given : secretTextOf(context, given.secret).replace(/\r?\n$/, "");
  if (password === "") throw new ComposeError("the password is empty; is its variable set?");
  if (/\p{Cc}|\s$/u.test(password) || new TextEncoder().encode(password).length > passwordBytesMax)
    throw new ComposeError(
      `a password is one line of at most ${passwordBytesMax} bytes that does not end with a space`,
    );
  return password;
}

function secretTextOf(context: ServiceContext, name: string): string {
  const { project, environment, files, directory } = context;
  const { file, environment: variable } = getKey(project.secrets ?? {}, name) ?? {};
  if (variable !== undefined) return getKey(environment, variable) ?? "";
  if (file === undefined)
    throw new ComposeError(`declare ${name} under the top-level key secrets, with a file or an environment variable`);
  // The container could replace the file with a symlink to any other.
  if (isWrittenPath(context, file) && !isWrittenPath(context, directory))
    throw new ComposeError(`a service can write to ${file}; move it out of that directory`);
  const bytes = files.read(file);
  if (bytes === undefined) throw new ComposeError(`${file} does not exist`);
  return orComposeError(() => decodeText(bytes, file));
}

/** Returns the parts of the route that each entry covers. A longer entry outranks a shorter one, but no other route. */
function withEntries(route: LabelRoute, entries: readonly PathEntry[]): readonly (LabelRoute | UnsupportedRoute)[] {
  const { proxy, service, label, host, backend } = route;
  return entries.flatMap(({ prefix, port = backend.port, filters }): readonly (LabelRoute | UnsupportedRoute)[] => {
    // A route with the same text as the entry may strip it, so that /adminusers arrives as /users.
    const parts = `${route.path}/`.startsWith(`${prefix}/`)
      ? [{}]
      : [
          { path: `${prefix}/`, isExact: false },
          { path: prefix, isExact: true },
        ].filter(({ path }) => !route.isExact && path.startsWith(route.path));
    if (parts.length === 0) return [];
    const protections = mergeAnnotations([route.protections, filters.protections]);
    const differs = (name: "users" | "strippedPrefixes") =>
      route[name] && filters[name] && !equalJson(route[name], filters[name]);
    if (protections === undefined || differs("users") || differs("strippedPrefixes"))
      return [
        { proxy, service, label, hosts: [host], reason: "x-kubun and a middleware set the same thing; remove one" },
      ];
    return parts.map((part) => ({
      ...route,
      ...part,
      priority: route.priority + prefix.length / 1024,
      backend: { ...backend, port },
      protections,
      options: { ...route.options, ...filters.options },
      users: filters.users ?? route.users,
      strippedPrefixes: filters.strippedPrefixes ?? route.strippedPrefixes,
      suffix: proxy === "kubun" ? prefix && `-${shortHash(prefix)}` : undefined,
    }));
  });
}
