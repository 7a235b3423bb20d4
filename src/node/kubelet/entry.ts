/** Entry point of the hidden command `agent volume`. It loads nothing else of the kubelet. */
export { runOperation } from "./linux/storage/operations.ts";
