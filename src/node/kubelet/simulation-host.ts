import { join } from "node:path/posix";
import type { KubeletHost } from "./host.ts";
import type { StorageHost } from "./storage/storage-host.ts";

const grpcServing = 1;
const nothing = async (): Promise<undefined> => undefined;

/**
 * Returns the host for a kubelet with simulated containers. This host mounts nothing. It writes only under `directory`
 * (the kubelet's own) and to host paths that an administrator restores. Every path that a pod specifies is treated as
 * present.
 *
 * All network probes and hooks succeed, because a simulated container does not listen, and its address may belong to a
 * real machine on the user's network. Volume ownership is left unchanged, because only root could change it and no
 * process reads the files.
 */
export const createSimulatedKubeletHost = (host: KubeletHost, directory: string): KubeletHost => ({
  ...host,
  storage: storageForSimulation(host, directory),
  httpGet: async () => ({ status: 200, body: "" }),
  connectTcp: nothing,
  checkGrpc: async () => grpcServing,
  writeVolume: (path, files) => host.writeVolume(path, files, {}),
  writtenBytes: async () => 0,
  listeners: undefined,
  deletedFileUsage: async () => [],
  setGroup: nothing,
  mountTmpfs: async () => false,
  prepareHostPath: nothing,
  resolveBelow: async (root, relative) => join(root, relative),
  fileSystem: () => host.fileSystem(directory),
});

/**
 * Local volumes are real directories, so that backups work. Their size is 0, because setting a quota would modify the
 * real file system.
 */
const storageForSimulation = ({ storage, fileSystem }: KubeletHost, directory: string): StorageHost => ({
  ...storage,
  bind: nothing,
  shareMounts: nothing,
  tracePath: async (realPath) => ({ realPath, symlinks: [], isUserWritable: false }),
  fileIdOf: nothing,
  fileSystemOf: nothing,
  mountNfs: nothing,
  mountCifs: nothing,
  mountOptionsOf: async () => [],
  isBlockDevice: async () => false,
  mountDisk: nothing,
  growDisk: nothing,
  remoteUsage: () => fileSystem(directory),
  findBrokenMounts: async () => [],
  mountIdleVolumes: nothing,
  openPool: async () => false,
  poolState: () => ({ freeBytes: Infinity, isReadOnly: false, errors: 0, writeErrors: 0 }),
  diskRoom: (path) => ({ ...storage.diskRoom(path), roomBytes: Infinity }),
  scrubPool: async () => true,
  prepareLocal: (path, of) => storage.prepareLocal(path, { ...of, sizeBytes: 0 }),
  copyLocal: ({ directories, writers, isSnapshotOnly }, watch) =>
    storage.copyLocal(
      {
        isSnapshotOnly,
        directories: directories.map((dir) => ({ ...dir, sizeBytes: 0 })),
        writers: { ...writers, podUids: [] },
      },
      watch,
    ),
  receiveLocal: (receipt, signal) => storage.receiveLocal({ ...receipt, sizeBytes: 0 }, signal),
  beginFill: (fill) => storage.beginFill({ ...fill, capacityBytes: 0 }),
  endFill: (fill) => storage.endFill({ ...fill, capacityBytes: 0 }),
  removeLeftovers: (paths) => storage.removeLeftovers(paths, []),
});
