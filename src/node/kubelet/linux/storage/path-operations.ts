/**
 * The calls on paths that pods and PersistentVolumes specify. The first parameter of each is the path, whose mount
 * decides whether the call runs in the kubelet or in a child process.
 */
import { readFileSystem } from "../machine-usage.ts";
import { fileIdOf, fileSystemOf } from "./identities.ts";
import { tracePath } from "./symlinks.ts";
import { isBlockDevice, listDirectory, prepareHostPath, resolveBeneath, setVolumeOwnership } from "./volume-files.ts";
import { isStandIn } from "./volume-identity.ts";

export const pathOperations = {
  usage: readFileSystem,
  fileIdOf,
  fileSystemOf,
  isBlockDevice,
  isStandIn: async (path: string) => isStandIn(path),
  list: listDirectory,
  prepareHostPath,
  resolveBelow: resolveBeneath,
  setGroup: setVolumeOwnership,
  tracePath: async (path: string) => tracePath(path),
};

export type PathOperations = typeof pathOperations;
