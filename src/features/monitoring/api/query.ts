/** What the queries for logs, metrics and the timeline have in common. */
import { type KubeObject, workloadOfPod } from "#api/index.ts";

export const monitoringPath = "/kubun/v1/monitoring";

export interface HistoryQuery {
  /** If absent, the query covers all namespaces and the cluster itself, and needs cluster-wide permissions. */
  readonly namespace?: string | undefined;
  /** Unix time, inclusive. The default is the oldest retained data. */
  readonly sinceMs?: number | undefined;
  /** Unix time, exclusive. The default is the present. */
  readonly untilMs?: number | undefined;
  /** Each has the form `Kind/name`, or `Kind` for all objects of a kind. The default is every object. */
  readonly objects?: readonly string[] | undefined;
}

/** A node whose data is missing from a response. */
export interface UnavailableNode {
  readonly node: string;
  readonly reason: string;
}

export const monitoringQueryPath = (endpoint: string, { namespace, ...fields }: HistoryQuery): string =>
  `${monitoringPath}${namespace ? `/namespaces/${namespace}` : ""}/${endpoint}?${queryStringOf(fields)}`;

/** Each defined field becomes a URL parameter of the same name. Lists are repeated. */
function queryStringOf(fields: object): string {
  const parameters = Object.entries(fields).flatMap(([name, value]) =>
    [value ?? []].flat().map((each): [string, string] => [name, String(each)]),
  );
  return new URLSearchParams(parameters).toString();
}

/** Returns whether the `objects` of a query include `object`, which has the form `Kind/name`. */
export const selectsObject = ({ objects = [] }: HistoryQuery, object: string): boolean =>
  objects.length === 0 || objects.includes(object) || objects.includes(object.slice(0, object.indexOf("/")));

/**
 * Returns the `Kind/name` under which a pod's history is kept. All runs of a CronJob share one history. Nodes may not
 * read Jobs, but a CronJob's Jobs end in their scheduled time, in minutes since 1970.
 */
export function historyOwnerOf(pod: KubeObject): string {
  const { kind, name } = workloadOfPod(pod);
  // A tenant can write any text into an owner reference.
  if (!/^\w{1,63}\/[\w.-]{1,253}$/.test(`${kind}/${name}`)) return `Pod/${pod.metadata.name}`;
  const cronJob = kind === "Job" ? /^(.+)-(\d{8})$/.exec(name) : null;
  // A date such as 20270101 has eight digits too, but would mean a run in 2008.
  return cronJob && Number(cronJob[2]) >= Date.UTC(2020) / 60_000 ? `CronJob/${cronJob[1]}` : `${kind}/${name}`;
}
