/** Requests, live lists, navigation and texts, for the pages of features. */
export { metadataListType, request, requestJson, withQuery } from "./api.ts";
export { clock } from "./clock.ts";
export { composition, type DeletedObject } from "./composition.ts";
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
  navigateAfterSaving,
  namespace,
  replaceRoute,
  route,
} from "./navigation.ts";
export { describeError, language, t } from "./preferences.ts";
export { useProblems } from "./problems.ts";
export { deployPermission, kubunPermission, mayDo, permissionFor } from "./permissions.ts";
export { useUnsavedWork } from "./unsaved.ts";
export { transport } from "./transport.ts";
