/** Requests, live lists, navigation and texts, for the pages of features. */
export { isAllowed, request, requestJson, withQuery } from "./api.ts";
export { clock } from "./clock.ts";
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
} from "./navigation.ts";
export { t } from "./preferences.ts";
export { useProblems } from "./problems.ts";
