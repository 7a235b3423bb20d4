/** Requests, live lists, navigation and texts, for the pages of features. */
export { isAllowed, request, requestJson, withQuery } from "./api.ts";
export { clock } from "./clock.ts";
export { composition } from "./composition.ts";
export { pageRefForObjectRef, resourceForKind } from "./discovery.ts";
export { type AsyncResult, resourceListPath, useList, useAsyncResult, useObjects } from "./lists.ts";
export { usageScopeOf, useUsageSamples } from "./measurements.ts";
export { showToast } from "./messages.ts";
export {
  selectedTime,
  navigateTo,
  hrefOf,
  isViewingHistory,
  listPageRefOf,
  navigationGuard,
  namespace,
  replaceRoute,
  route,
} from "./navigation.ts";
export { describeError, language, t } from "./preferences.ts";
export { useProblems } from "./problems.ts";
