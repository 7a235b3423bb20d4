/** Rejects `x-kubun` settings that would not apply, and warns of ways around a route's protection. */
import { isOutsideAddress } from "#api/kubun/index.ts";
import { equalJson } from "#lib/base/index.ts";
import type { ServiceContext } from "./context.ts";
import { routeKeys } from "./extension.ts";
import { allowListAnnotation, type LabelRoute, loginAnnotation, type UnsupportedRoute } from "./proxy-labels.ts";
import { networkOwnerOf } from "./shared-network.ts";

export interface ProjectRoutes {
  readonly declared: readonly (LabelRoute | UnsupportedRoute)[];
  /** By host. */
  readonly served: ReadonlyMap<string, readonly LabelRoute[]>;
}

export function checkRoutes(context: ServiceContext, { declared, served }: ProjectRoutes): void {
  const { name, extension, notes, at } = context;
  const isSetting = (key: string) => key === "paths" || (key !== "port" && key in routeKeys);
  const [setting] = Object.entries(extension).find(([key, value]) => value && isSetting(key)) ?? [];
  const own = declared.filter((each) => ("reason" in each ? each : each.backend).service === name);
  if (setting && own.length === 0 && extension.host === undefined)
    notes.reject(at("x-kubun", setting), "applies only to a route that leads to this service; add x-kubun.host");

  const routes = own.filter((each) => "backend" in each);
  for (const { proxy, host, path, isExact, label, options = {} } of routes) {
    const paths = served.get(host) ?? [];
    const winner = paths.find((each) => each.path === path && !each.isExact === !isExact);
    if (proxy === "kubun" && setting && winner && winner.backend.service !== name)
      notes.reject(
        at("x-kubun", "host"),
        `${winner.label} of ${winner.service} takes the requests for ${host}${path}; give that host in x-kubun too`,
      );
    const isLost = Object.entries(options).some(([key, value]) => !paths.some((each) => each.options?.[key] === value));
    if (proxy !== "kubun" && winner && isLost)
      notes.warn(
        at("labels", label),
        "some of its settings have no effect, because another router serves the same path",
      );
  }

  const all = [...served.values()].flat();
  const guarded = all.filter((each) => each.backend.service === name && guardsOf(each).some(Boolean));
  if (guarded.length > 0) warnOfBypasses(context, guarded, all);
  const isPartial = guarded.some(
    ({ host, proxy }) => proxy === "kubun" && !served.get(host)!.some(({ path }) => path === "/"),
  );
  if (isPartial && !(extension.login || extension.password || extension.allow))
    notes.warn(at("x-kubun", "paths"), 'only these paths are served; to serve the others too, add "/: {}"');
}

const guardsOf = ({ users, forwardAuth, protections = {} }: LabelRoute) =>
  [users, forwardAuth, protections[loginAnnotation], protections[allowListAnnotation]].map((each) => each ?? null);

function warnOfBypasses(
  { withAllProfiles: project, name, notes }: ServiceContext,
  guarded: readonly LabelRoute[],
  all: readonly LabelRoute[],
): void {
  const networkOf = (service: string) => networkOwnerOf(project.services[service]!) ?? service;
  const owner = networkOf(name);
  const guardedAt = (port: number | string) => guarded.filter(({ backend }) => Number(backend.port) === Number(port));
  for (const [index, { target, host_ip: address }] of (project.services[owner]!.ports ?? []).entries()) {
    if (isOutsideAddress(address) && guardedAt(target).length > 0)
      notes.warn(
        ["services", owner, "ports", index],
        `reaches ${name} without the protection of its route; remove it, or publish it on 127.0.0.1`,
      );
  }
  for (const route of all.filter(({ backend }) => networkOf(backend.service) === owner)) {
    const isOwn = route.backend.service === name;
    // Removing a prefix turns the route's paths into all of the container's paths.
    if (isOwn && !route.strippedPrefixes?.some((each) => route.path.startsWith(each))) continue;
    const hasOtherGuards = (other: LabelRoute) => !equalJson(guardsOf(other), guardsOf(route));
    const other = guardedAt(route.backend.port).find(
      (each) => hasOtherGuards(each) && !(isOwn && each.strippedPrefixes),
    );
    if (other)
      notes.warn(
        ["services", route.backend.service],
        `${route.host}${route.path.replace(/(.)\/$/, "$1")} also leads to what ${other.host}${other.path.replace(/(.)\/$/, "$1")} protects; give it the same protection`,
      );
  }
}
