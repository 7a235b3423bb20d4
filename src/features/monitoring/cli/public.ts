export { describeExit, describeMissingLogs } from "./log-records.ts";
