/** The `metrics` endpoint, which merges the history of all nodes. */
import * as v from "valibot";
import { badRequest, forbidden } from "#api/index.ts";
import { kubeletPathOf } from "#api/kubelet/index.ts";
import { compare } from "#lib/base/index.ts";
import { type MetricSeries, type MetricsHistory, selectsObject } from "../api/index.ts";
import { nodeMetricsRoute } from "../api/kubelet-routes.ts";
import { addMeasurements, downsample, type Measurement, type MeasurementRow } from "../api/measurement.ts";
import { listNodes, listRemovedNodes, type MonitoringRequest, namespaceUidOf, queryNodes } from "./endpoint.ts";
import { type MetricsRange, metricsRangeOf, metricValuesOf, pointsMax } from "./metric-series.ts";

/** Series times intervals. */
const valuesMax = 200_000;

type Series = Omit<MetricSeries, "values"> & { readonly measurements: Map<number, Measurement> };

export async function serveMetrics(request: MonitoringRequest): Promise<Response> {
  const { world, query, parameters } = request;
  const points = Number(parameters.get("points") ?? pointsMax);
  if (!(points >= 1 && points <= pointsMax)) throw badRequest(`points must be between 1 and ${pointsMax}`);
  const range = metricsRangeOf({ ...query, points }, world.clock.now());
  const { sinceMs, untilMs, stepMs } = range;
  const namespaceUid = query.namespace && namespaceUidOf(request, query.namespace);
  const path = kubeletPathOf(nodeMetricsRoute, { sinceMs, untilMs, stepMs, namespaceUid, objects: query.objects });
  const namespaces = await readableNamespaces(request);

  const merged = new Map<string, Series>();
  const addNode = (json: string, name: string): void => {
    const rows = parseRows(json, range);
    // A node speaks only for itself, and for the namespaces that the caller may read.
    const found = rows.flatMap(({ startMs, namespaceUid: uid, objects }) =>
      Object.entries(namespaces.has(uid) ? objects : {})
        .filter(
          ([object]) =>
            selectsObject(query, object) && (uid === "" ? object === `Node/${name}` : !object.startsWith("Node/")),
        )
        .map(([object, measurement]) => ({
          key: `${namespaces.get(uid) ?? ""}/${object}`,
          namespace: namespaces.get(uid),
          object,
          startMs,
          measurement,
        })),
    );
    const seriesCount = new Set([...merged.keys(), ...found.map(({ key }) => key)]).size;
    if ((seriesCount * (untilMs - sinceMs)) / stepMs > valuesMax)
      throw new Error("the result is too large; select fewer objects");
    for (const { key, namespace, object, startMs, measurement } of found) {
      if (!merged.has(key)) merged.set(key, { namespace, object, measurements: new Map() });
      const { measurements } = merged.get(key)!;
      // Every node that mounts a shared volume measures all of it.
      const combine = object.startsWith("PersistentVolumeClaim/") ? downsample : addMeasurements;
      measurements.set(startMs, combine(measurements.get(startMs), measurement));
    }
    // A node records nothing for a route without requests.
    const routes = new Set(found.flatMap(({ key, measurement }) => (measurement.requests === undefined ? [] : key)));
    const measuredMs = new Set(rows.map(({ startMs }) => startMs));
    for (const { measurements } of Array.from(routes, (key) => merged.get(key)!)) {
      for (const startMs of measuredMs)
        measurements.set(startMs, addMeasurements(measurements.get(startMs), { requests: 0, errors: 0 }));
    }
  };
  const isOfNodes = Boolean(query.objects?.length) && query.objects!.every((each) => each.startsWith("Node/"));
  const nodes = listNodes(request).filter(
    ({ metadata }) => !isOfNodes || selectsObject(query, `Node/${metadata.name}`),
  );
  const unavailable = await queryNodes(request, { ...nodeMetricsRoute, nodes, path }, addNode);
  for (const { node, reason } of isOfNodes ? [] : await listRemovedNodes(request)) unavailable.push({ node, reason });

  const sorted = [...merged].sort(([a], [b]) => compare(a, b)).map(([, each]) => each);
  const series = (parameters.get("sum") === "true" ? [sumOf(sorted)] : sorted).map(({ measurements, ...identity }) => ({
    ...identity,
    values: metricValuesOf(measurements, range),
  }));
  return Response.json({ startMs: sinceMs, stepMs, series, unavailable } satisfies MetricsHistory);
}

/** Maps UIDs to names. The empty UID stands for the nodes themselves. */
async function readableNamespaces(request: MonitoringRequest): Promise<ReadonlyMap<string, string | undefined>> {
  const { query, objects, isAllowed } = request;
  if (query.namespace) return new Map([[namespaceUidOf(request, query.namespace), query.namespace]]);
  const names = new Map(
    objects.list({ group: "", resource: "namespaces" }, "").map(({ metadata }) => [metadata.uid!, metadata.name]),
  );
  const nodes = { group: "metrics.k8s.io", resource: "nodes" };
  if (await isAllowed({ type: "resource", verb: "list", ...nodes, namespace: "", name: "" }))
    return names.set("", undefined);
  if (query.objects?.some((each) => /^Node(\/|$)/.test(each)))
    throw forbidden(nodes, "", "their history needs the permission to list their metrics");
  return names;
}

function parseRows(json: string, { sinceMs, untilMs, stepMs }: MetricsRange): readonly MeasurementRow[] {
  const { success, output } = v.safeParse(nodeMetricsRoute.output, JSON.parse(json), { abortEarly: true });
  if (!success) throw new Error("the node sent an invalid response");
  return output.filter(({ startMs }) => sinceMs <= startMs && startMs < untilMs && startMs % stepMs === 0);
}

function sumOf(series: readonly Series[]): Series {
  const total = new Map<number, Measurement>();
  for (const { measurements } of series)
    for (const [startMs, each] of measurements) total.set(startMs, addMeasurements(total.get(startMs), each));
  return { object: "total", measurements: total };
}
