/** Entry point of the hidden command `agent storage-operation`. It loads nothing else of the kubelet. */
export { runStorageOperation } from "./linux/storage/operations.ts";
