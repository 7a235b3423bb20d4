/** The current route, as signals. */
import { computed, signal } from "@preact/signals";
import type { KubeObject } from "#api/index.ts";
import { type Resource, resourceName } from "../../model/resources.ts";
import {
  dashboardBasePath,
  formatRoute,
  type ObjectPageRef,
  parseRoute,
  type PageRef,
  type Route,
} from "../../model/routes.ts";
import { clock, clockTick } from "./clock.ts";
import { dashboardHost } from "./host.ts";
import { hasUnsavedWork, mayLeavePage } from "./unsaved.ts";

const current = () => parseRoute(dashboardHost.address.current());

export const route = signal<Route>({ pageRef: undefined, namespace: "", at: "", filter: "" });
export const namespace = computed(() => route.value.namespace);
export const selectedTime = computed(() => route.value.at);
export const isViewingHistory = computed(() => selectedTime.value !== "");

/** Returns the point in time that the page shows. A component that calls this re-renders every second. */
export function viewedTimeMs(): number {
  if (isViewingHistory.value) return Date.parse(selectedTime.value);
  void clockTick.value;
  return clock.now();
}

/** Returns the URL of a page, keeping the selected namespace and time. */
export const hrefOf = (pageRef: PageRef, filter = ""): string =>
  formatRoute({ pageRef, namespace: namespace.value, at: selectedTime.value, filter });

export const listPageRefOf = (resource: Resource): PageRef => ({ page: "list", resource: resourceName(resource) });

export function pageRefOf(resource: Resource, { namespace: own, name = "" }: KubeObject["metadata"]): ObjectPageRef {
  return { page: "object", resource: resourceName(resource), namespace: resource.namespaced ? own : undefined, name };
}

/** Asks first if that would discard unsaved work. */
export function navigateTo(href: string): void {
  if (mayShow(parseRoute(new URL(href, dashboardHost.address.current())))) navigateAfterSaving(href);
}

export function navigateAfterSaving(href: string): void {
  const { pathname, search } = dashboardHost.address.current();
  if (href !== pathname + search) dashboardHost.address.push(href);
  route.value = current();
}

/** A page keeps its state when only the namespace, the filter or the range changes. */
function mayShow(next: Route): boolean {
  const pageOf = ({ pageRef, at }: Route) => formatRoute({ pageRef, namespace: "", at: at && "past", filter: "" });
  return pageOf(next) === pageOf(route.peek()) || mayLeavePage();
}

let cancelWrite: (() => void) | undefined;

/**
 * Updates the URL without adding a history entry. Debounced, because Safari allows only 100 such changes in 10 seconds.
 */
export function replaceRoute(changes: Partial<Route>): void {
  const next = { ...route.peek(), ...changes };
  if (!mayShow(next)) return;
  route.value = next;
  cancelWrite?.();
  cancelWrite = clock.after(150, () => route.peek() === next && dashboardHost.address.replace(formatRoute(next)));
}

export function startNavigation(): void {
  route.value = current();
  // The browser has already changed the address, so staying means putting it back.
  addEventListener("popstate", () => {
    if (mayShow(current())) route.value = current();
    else dashboardHost.address.push(formatRoute(route.peek()));
  });
  addEventListener("beforeunload", (event) => hasUnsavedWork(document) && event.preventDefault());

  // Links are ordinary anchors, so they can also be opened in new tabs.
  document.addEventListener("click", (event) => {
    const href = (event.target as Element).closest("a")?.getAttribute("href");
    if (!href?.startsWith(dashboardBasePath) || event.button !== 0 || event.metaKey || event.ctrlKey || event.shiftKey)
      return;
    event.preventDefault();
    navigateTo(href);
  });
}
