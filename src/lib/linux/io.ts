/** System calls that Bun and Node do not expose. */
export * from "./calls.ts";
export * from "./cgroups.ts";
export { confineProcess } from "./confine.ts";
export { type DiskSpace, measureDiskUsage } from "./disk-usage.ts";
export { fileSystemTypeOf } from "./file-system-type.ts";
export { findHostProgram, hostSearchPath } from "./host-programs.ts";
export { irreversibleRestrictions, resetProcess, resetScheduling } from "./inheritance.ts";
export { watchDirectory } from "./inotify.ts";
export * from "./mounts.ts";
export * from "./namespaces.ts";
export { notifySystemd } from "./notify-service.ts";
export { joinMulticastGroup, PacketSocket } from "./packet-socket.ts";
export { Pinger } from "./ping.ts";
export { setOomScoreAdj } from "./out-of-memory.ts";
export * from "./processes.ts";
export { readDirectoryBatch } from "./read-directory.ts";
export {
  throwIfMounted,
  removeTree,
  removeTreeDurablySync,
  removeTreeExceptMounts,
  removeTreeSync,
  removeUnmounted,
  removeUnmountedSync,
} from "./remove-tree.ts";
export { posixSpawn } from "./posix-spawn.ts";
export { enterSandbox } from "./sandbox.ts";
export * from "./sockets.ts";
export * from "./system-call.ts";
export { elicitChallengeAcks } from "./tcp-challenge.ts";
export { unmapUnusedCode } from "./unused-code.ts";
export * from "./user-namespace.ts";
export { hideArgument } from "./hide-argument.ts";
