export { convertBackedUpObjects, convertSnapshotTag, hasOnlyUserPassword } from "./backups.ts";
export { readConvertedSnapshot } from "./snapshot.ts";
export { convertObject } from "./values.ts";
