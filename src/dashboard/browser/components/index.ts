/** The components that the pages of features are built from. */
export type { FeaturePage } from "../shell/feature-page.ts";
export {
  Age,
  Button,
  Card,
  CopyableCommand,
  EmptyState,
  DescriptionList,
  ErrorNotice,
  FormField,
  FilterInput,
  formatDateTime,
  lazy,
  Loading,
  Notice,
  ObjectLink,
  Page,
  Select,
  StatusBadge,
} from "./basics.tsx";
export { showConfirmation, runWithToast, useAsyncAction } from "./dialogs.tsx";
export { Icon, statusToneIcons } from "./icon.tsx";
export { EventReason, useFilteredRows } from "./object-tables.tsx";
export { ProblemList } from "./problems.tsx";
export { type Column, Table } from "./table.tsx";
export type { ChartMark } from "./chart.tsx";
export { LogText } from "./log-text.tsx";
export { Chart } from "./usage.tsx";
