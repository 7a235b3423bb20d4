export { repairFromMirror } from "./mirrored-file.ts";
export { Quarantine } from "./quarantine.ts";
