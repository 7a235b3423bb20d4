/** Reads the files in the data directory, and those that flags refer to. */
export { diskReservesOf } from "./data-directory/disk-reserves.ts";
export {
  formatKeyFile,
  isKeyFileValid,
  keyFile,
  readEncryptionKeyFile,
  readKeyFileText,
} from "./data-directory/key-file.ts";
export { type NodeFile, readNodeFile } from "./data-directory/node-file.ts";
export { findDetachedProcesses } from "./data-directory/sockets-file.ts";
export { readYamlMap } from "./user-files/config-file.ts";
