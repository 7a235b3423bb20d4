export { sha256OfFile } from "./file-digest.ts";
export { repairFromMirror } from "./mirrored-file.ts";
export { Quarantine } from "./quarantine.ts";
