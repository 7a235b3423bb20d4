/** The components that the pages of features are built from. */
export type { FeaturePage } from "../shell/feature-page.ts";
export {
  Age,
  Button,
  Card,
  Command,
  Empty,
  Facts,
  Failure,
  Field,
  Filter,
  formatMoment,
  lazy,
  Loading,
  Notice,
  ObjectLink,
  Page,
  Status,
} from "./basics.tsx";
export { ask, attempt, useWork } from "./dialogs.tsx";
export { Icon, toneIcons } from "./icon.tsx";
export { useFiltered } from "./object-tables.tsx";
export { ProblemList } from "./problems.tsx";
export { type Column, Table } from "./table.tsx";
