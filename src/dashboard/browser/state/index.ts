/** Requests, live lists, navigation and texts, for the pages of features. */
export { request, requestJson, withQuery } from "./api.ts";
export { clock } from "./clock.ts";
export { type Loaded, pathOf, useList, useLoaded, useObjects } from "./lists.ts";
export { subjectOf, useMeasurements } from "./measurements.ts";
export { tell } from "./messages.ts";
export { at, go, hrefOf, isPast, listOf, mayLeave, namespace } from "./navigation.ts";
export { t } from "./preferences.ts";
export { useProblems } from "./problems.ts";
