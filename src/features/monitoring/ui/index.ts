/** The parts from which the applications and alerts features build their pages. Import them only from lazy modules. */
export { isPartOf, kindAndName, type MonitoringSubject, workloadOf } from "./model/subject.ts";
export { Monitoring } from "./monitoring.tsx";
export { RangePicker, useSelectedRange } from "./range-picker.tsx";
export { HistoryPlaceholder, statusCodeOf } from "./shared.tsx";
export { entryKeyOf, entrySearchText, rangeAround, TimelineList, useTimeline } from "./timeline.tsx";
