export { convertBackedUpObjects, convertSnapshotTag, hasOnlyUserPassword, holdsPassword } from "./backups.ts";
export { readConvertedSnapshot } from "./snapshot.ts";
export { convertObject } from "./values.ts";
