/** Metrics derived from the state of the watch cache and flow control. */
import { formatLabels, type Registry } from "#lib/metrics/index.ts";
import type { WatchCache } from "./cache/watch-cache.ts";
import type { FlowControl } from "./flow-control/flow-control.ts";

export function collectWatchCacheMetrics(registry: Registry, cache: WatchCache): void {
  let objects = 0;
  let watchers = 0;
  const counts = registry.gauge("apiserver_storage_objects", "Stored objects of a resource");
  const sizes = registry.gauge(
    "kubun_watch_cache_bytes",
    "Size of the objects of a resource, and of its recent events",
  );
  for (const resource of cache.resources()) {
    const { name } = resource;
    counts.set(resource.size, formatLabels({ resource: name }));
    for (const [part, bytes] of Object.entries(resource.bytes)) {
      if (bytes > 0) sizes.set(bytes, formatLabels({ resource: name, part }));
    }
    objects += resource.size;
    watchers += resource.watcherCount;
  }
  registry.gauge("apiserver_watch_cache_objects", "Objects in the watch cache").set(objects);
  registry.gauge("apiserver_watch_cache_watchers", "Watchers of the watch cache").set(watchers);
  registry.gauge("apiserver_watch_cache_resource_version", "Newest revision in the watch cache").set(cache.revision);
}

export function collectFlowControlMetrics(registry: Registry, flowControl: FlowControl): void {
  const executing = registry.gauge(
    "apiserver_flowcontrol_current_executing_requests",
    "Requests that are being served",
  );
  const waiting = registry.gauge("apiserver_flowcontrol_current_inqueue_requests", "Requests that wait in a queue");
  const seats = registry.gauge("apiserver_flowcontrol_nominal_limit_seats", "Seats of the priority level");
  const dispatched = registry.counter("apiserver_flowcontrol_dispatched_requests_total", "Requests that got a seat");
  const rejected = registry.counter("apiserver_flowcontrol_rejected_requests_total", "Requests that got no seat");
  for (const [name, stats] of flowControl.stats()) {
    const labels = formatLabels({ priority_level: name });
    executing.set(stats.executing, labels);
    waiting.set(stats.waiting, labels);
    seats.set(stats.seats, labels);
    dispatched.set(stats.dispatched, labels);
    rejected.set(stats.rejected, labels);
  }
}
