export { LogFile, type LogFileOptions } from "./log-file.ts";
export { standardOutput } from "./standard-output.ts";
