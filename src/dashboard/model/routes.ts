/** The dashboard's URLs. Everything that a page shows is determined by its URL, so links can be shared. */

export const dashboardBasePath = "/ui/";

export const pageNames = ["workloads", "network", "dns", "members", "kinds", "deploy", "create"] as const;
export type PageName = "overview" | (typeof pageNames)[number];

export const tabNames = ["summary", "monitoring", "logs", "terminal", "yaml", "history"] as const;
export type TabName = (typeof tabNames)[number];

export interface ObjectPageRef {
  readonly page: "object";
  /** Such as `deployments.apps`. */
  readonly resource: string;
  readonly namespace?: string | undefined;
  readonly name: string;
  readonly tab?: TabName;
}

/** Any name that is not a `PageName` may be a feature page. */
export interface FeaturePageRef {
  readonly page: "feature";
  readonly name: string;
  /** The segments after the name, which identify one item of the page. Never empty. */
  readonly path?: readonly string[];
  readonly tab?: TabName;
}

export type PageRef =
  { readonly page: PageName } | FeaturePageRef | { readonly page: "list"; readonly resource: string } | ObjectPageRef;

/** The selection that is preserved from page to page. */
export interface NavigationScope {
  /** An empty string selects all namespaces. */
  readonly namespace: string;
  /** RFC 3339, or empty for the present. */
  readonly at: string;
}

export interface Route extends NavigationScope {
  /** Undefined if the URL matches no page. */
  readonly pageRef: PageRef | undefined;
  readonly filter: string;
  /** The time range of a Monitoring tab or the timeline: hours such as `24h`, or `START/END` in RFC 3339. */
  readonly range?: string | undefined;
  /** `Kind/name` of the workload whose logs and Events a Monitoring tab shows. The default is all of its workloads. */
  readonly workload?: string | undefined;
  /** Identifies the timeline entry that a Monitoring tab shows first. */
  readonly entry?: string | undefined;
}

export function parseRoute({ pathname, searchParams }: URL): Route {
  const namespace = searchParams.get("namespace") ?? "";
  const atMs = Date.parse(searchParams.get("at") ?? "");
  return {
    pageRef: pageRefOf(pathname.slice(dashboardBasePath.length).split("/").filter(Boolean), searchParams.get("tab")),
    namespace: isNamespace(namespace) ? namespace : "",
    at: Number.isNaN(atMs) ? "" : new Date(atMs).toISOString(),
    filter: searchParams.get("filter") ?? "",
    range: searchParams.get("range") ?? undefined,
    workload: searchParams.get("workload") ?? undefined,
    entry: searchParams.get("entry") ?? undefined,
  };
}

export const isNamespace = (text: string): boolean => /^[a-z0-9][a-z0-9-]{0,62}$/.test(text);

function pageRefOf(segments: readonly string[], tabName: string | null): PageRef | undefined {
  const tab = tabNames.find((each) => each === tabName) ?? "summary";
  const [first, resource, ...rest] = segments;
  if (first === undefined) return { page: "overview" };
  const page = pageNames.find((each) => each === first);
  if (resource === undefined) return page === undefined ? { page: "feature", name: first } : { page };
  if (page !== undefined || rest.length > 2) return undefined;
  if (first !== "objects") {
    const path = [resource, ...rest].map(decode);
    return path.every((each) => each !== undefined) ? { page: "feature", name: first, path, tab } : undefined;
  }
  if (rest.length === 0) return { page: "list", resource };
  const name = decode(rest.at(-1)!);
  const namespace = rest.length === 2 ? rest[0] : undefined;
  if (name === undefined || (namespace !== undefined && !isNamespace(namespace))) return undefined;
  return { page: "object", resource, namespace, name, tab };
}

function decode(segment: string): string | undefined {
  try {
    return decodeURIComponent(segment);
  } catch {
    return undefined;
  }
}

export function formatRoute({ pageRef, namespace, at, filter, range, workload, entry }: Route): string {
  const tab = pageRef && "tab" in pageRef && pageRef.tab !== "summary" ? pageRef.tab : undefined;
  const entries = Object.entries({ tab, namespace, at, filter, range, workload, entry }).filter(
    ([, value]) => value,
  ) as [string, string][];
  const path = dashboardBasePath + segmentsOf(pageRef).map(encodeURIComponent).join("/");
  return entries.length === 0 ? path : `${path}?${new URLSearchParams(entries)}`;
}

function segmentsOf(pageRef: PageRef | undefined): readonly string[] {
  if (pageRef === undefined || pageRef.page === "overview") return [];
  if (pageRef.page === "list") return ["objects", pageRef.resource];
  if (pageRef.page === "feature") return [pageRef.name, ...(pageRef.path ?? [])];
  if (pageRef.page !== "object") return [pageRef.page];
  return ["objects", pageRef.resource, ...(pageRef.namespace ? [pageRef.namespace] : []), pageRef.name];
}
