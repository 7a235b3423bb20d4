/** An in-memory KubeletHost, for tests and simulated nodes. */
import { isWithin } from "#lib/base/index.ts";
import type { MachineUsage } from "./stats/machine-usage.ts";
import type { Disk, NfsShare } from "./storage/storage-host.ts";
import type { DiskSpace, DnsConfig } from "#node/runtime/index.ts";
import type { HttpProbeRequest, HttpProbeResponse, KubeletHost, MachineInfo, VolumeFile } from "./host.ts";

export interface InMemoryKubeletHost extends KubeletHost {
  readonly files: ReadonlyMap<string, string>;
  readonly directories: ReadonlySet<string>;
  /** Volume files, by directory. */
  readonly volumes: ReadonlyMap<string, readonly VolumeFile[]>;
  /** Keyed by mount point. */
  readonly mounts: ReadonlyMap<string, NfsShare | Disk>;
  /** `undefined` removes the file. */
  put(path: string, content: string | undefined): void;
  /**
   * Creates a socket, or replaces an existing socket with a new one that has a different ID. `undefined` removes the
   * socket.
   */
  putSocket(path: string, id: string | undefined): void;
  /** The pool of replicated volumes. It is a directory, so the kubelet can neither resize it nor mount it again. */
  readonly pool: InMemoryPool;
  /** The disk of the ordinary local volumes. Writes do not change it. */
  readonly disk: { roomBytes: number; totalBytes: number };
  /** Makes a file unreadable, and every later copy of it, until it is written again. Nothing notices before it is read. */
  damageFile(path: string): void;
  isDamaged(path: string): boolean;
  /** The usage of a path is zero until it is set. */
  setDiskUsage(path: string, usage: DiskSpace): void;
  /** Handles HTTP probes and hooks. By default, the connection is refused. */
  onHttp: (request: HttpProbeRequest) => HttpProbeResponse | Promise<HttpProbeResponse>;
  onTcp: (target: { readonly host: string; readonly port: number }) => void;
  readonly requests: readonly HttpProbeRequest[];
}

export interface InMemoryPool {
  /** Fails the kubelet's writes to the pool, but not `put`. */
  isReadOnly: boolean;
  /** Writes do not change it. */
  roomBytes: number;
  errors: number;
  writeErrors: number;
}

/** Damage is part of a file's content, so that copies inherit it as snapshots do. */
const damageMark = "[damaged]";

export const testMachine: MachineInfo = {
  machineId: "0123456789abcdef0123456789abcdef",
  systemUuid: "00000000-0000-4000-8000-000000000001",
  bootId: "00000000-0000-4000-8000-000000000002",
  kernelVersion: "6.1.0",
  osImage: "Simulated",
  operatingSystem: "linux",
  architecture: "amd64",
  cpus: 4,
  memoryBytes: 8 * 2 ** 30,
  diskBytes: 100 * 2 ** 30,
  hugePages: [],
  pidsMax: 32768,
};

const testUsage: MachineUsage = {
  atMs: Date.UTC(2026, 0, 1),
  bootedAtMs: Date.UTC(2025, 11, 31),
  cpu: { totalNs: 3_600e9, userNs: 3_000e9, systemNs: 600e9 },
  memory: {
    usageBytes: 3 * 2 ** 30,
    workingSetBytes: 2 ** 30,
    rssBytes: 2 ** 29,
    cacheBytes: 2 ** 31,
    mappedFileBytes: 2 ** 20,
    swapBytes: 0,
    swapTotalBytes: 0,
    pageFaults: 1000,
    majorPageFaults: 10,
  },
  disk: {
    device: "/dev/sda1",
    totalBytes: 100 * 2 ** 30,
    availableBytes: 90 * 2 ** 30,
    usedBytes: 10 * 2 ** 30,
    inodes: 1_000_000,
    inodesFree: 900_000,
  },
  networks: [],
  threads: 100,
  process: { cpuSeconds: 60, residentBytes: 2 ** 27, virtualBytes: 2 ** 30, startedAtMs: Date.UTC(2026, 0, 1) },
  diskNames: new Map([["8:0", "/dev/sda"]]),
};

export function createInMemoryKubeletHost(
  options: { readonly machine?: MachineInfo; readonly dns?: DnsConfig } = {},
): InMemoryKubeletHost {
  const files = new Map<string, string>();
  const directories = new Set<string>();
  const volumes = new Map<string, readonly VolumeFile[]>();
  const mounts = new Map<string, NfsShare | Disk>();
  const requests: HttpProbeRequest[] = [];
  const sockets = new Map<string, string>();
  const watchers = new Map<() => void, string>();
  const diskUsages = new Map<string, DiskSpace>();
  const text = (content: Uint8Array | string) =>
    typeof content === "string" ? content : new TextDecoder().decode(content);
  const refused = (target: string) => new Error(`dial tcp ${target}: connect: connection refused`);
  const notify = (path: string) => {
    for (const [onChange, directory] of watchers) if (isWithin(path, directory)) onChange();
  };
  const pool: InMemoryPool = { isReadOnly: false, roomBytes: Infinity, errors: 0, writeErrors: 0 };
  let poolRoot: string | undefined;
  const throwIfReadOnly = (path: string): void => {
    if (pool.isReadOnly && poolRoot && isWithin(path, poolRoot))
      throw new Error(`EROFS: read-only file system, '${path}'`);
  };
  const damagedFilesIn = (root: string) =>
    [...files.keys()].filter((path) => isWithin(path, root) && host.isDamaged(path));
  const put = async (path: string, content: Uint8Array | string) => {
    throwIfReadOnly(path);
    files.set(path, text(content));
  };

  const host: InMemoryKubeletHost = {
    mounts,
    storage: {
      makeMountPoint: async (path) => void directories.add(path),
      async removeMountPoint(path) {
        mounts.delete(path);
        await host.removeTree(path);
      },
      bind: async (_source, target) => void directories.add(target),
      shareMounts: async () => undefined,
      mountCifs: async (share, target) => void mounts.set(target, share),
      mountNfs: async (share, target) => void mounts.set(target, share),
      mountOptionsOf: async () => [],
      isBlockDevice: async (path) => path.startsWith("/dev/"),
      mountDisk: async (disk, target) => void mounts.set(target, disk),
      growDisk: async () => undefined,
      async openPool({ root }) {
        poolRoot = root;
        return false;
      },
      poolState: () => ({ ...pool, freeBytes: pool.roomBytes }),
      resizePool: async () => undefined,
      remountPool: async () => undefined,
      async scrubPool({ root }) {
        throwIfReadOnly(root);
        const { length } = damagedFilesIn(root);
        pool.errors += length;
        return length === 0;
      },
      async findDamage(_, { subvolume, suspects }) {
        if (!directories.has(subvolume) && (await host.list(subvolume)).length === 0) return undefined;
        return damagedFilesIn(subvolume)
          .map((path) => ({ path: path.slice(subvolume.length + 1), offset: 0 }))
          .filter(({ path }) => suspects?.some((each) => each.path === path) ?? true);
      },
      tracePath: async (realPath) => ({ realPath, symlinks: [], isUserWritable: false }),
      isStandIn: async () => false,
      fileIdOf: async () => undefined,
      fileSystemOf: async () => undefined,
      listHostPath: (path) => host.list(path),
      findMountSource: async () => ({ isDeleted: false, candidates: [] }),
      findBrokenMounts: async () => [],
      remoteUsage: async () => testUsage.disk,
      async prepareLocal(path, { mayCreate }) {
        const isNew = !directories.has(path);
        if (isNew && !mayCreate) return undefined;
        directories.add(path);
        return { isNew };
      },
      async copyLocal({ directories: dirs }) {
        for (const { from, to } of dirs) {
          throwIfReadOnly(to);
          directories.add(to);
          const found = [...files].filter(([path]) => isWithin(path, from));
          for (const [path, content] of found) files.set(to + path.slice(from.length), content);
        }
      },
      mountIdleVolumes: async () => undefined,
      fingerprintOf: async () => undefined,
      beginFill: async ({ path }) => (directories.has(path) ? undefined : `${path}.partial`),
      endFill: async ({ path }) => void directories.add(path),
      measureTree: async (path) => diskUsages.get(path) ?? { bytes: 0 },
      inspectHostPaths: async ({ paths }) =>
        paths.map((path) => ({ type: directories.has(path) ? "Directory" : "Missing" })),
      beginHostPathRestore: async () => ({ state: "kept" }),
      commitHostPathRestore: async () => "kept",
      discardHostPathRestore: async () => undefined,
      async receiveLocal({ to, isLast }) {
        if (isLast) directories.add(to);
      },
      startArchiver() {
        throw new Error("the volumes of a simulated node have no files");
      },
      sendLocal: () => new Blob([]).stream(),
      removeLocal: (path) => host.removeTree(path),
      awaitFreedSpace: async () => undefined,
      diskRoom: () => ({ ...host.disk, fileSystem: "disk" }),
      async removeLeftovers(paths) {
        for (const path of paths) await host.removeTree(path);
      },
    },
    files,
    directories,
    volumes,
    requests,
    put(path, content) {
      if (content === undefined) files.delete(path);
      else files.set(path, content);
      notify(path);
    },
    putSocket(path, id) {
      if (id === undefined) sockets.delete(path);
      else sockets.set(path, id);
      notify(path);
    },
    pool,
    disk: { roomBytes: Infinity, totalBytes: testMachine.diskBytes },
    damageFile(path) {
      if (!files.has(path)) throw new Error(`${path} does not exist`);
      files.set(path, damageMark + files.get(path)!);
    },
    isDamaged: (path) => files.get(path)?.startsWith(damageMark) ?? false,
    setDiskUsage: (path, usage) => void diskUsages.set(path, usage),
    writtenBytes: async () => 0,
    deletedFileUsage: async () => [],
    diskUsage: async (path) => diskUsages.get(path) ?? { bytes: 0, inodes: 0 },
    onHttp: ({ url }) => {
      throw refused(new URL(url).host);
    },
    onTcp: ({ host: name, port }) => {
      throw refused(`${name}:${port}`);
    },
    async readFile(path, maxBytes, from) {
      if (host.isDamaged(path)) {
        pool.errors++;
        throw new Error(`EIO: i/o error, read '${path}'`);
      }
      const content = files.get(path);
      const bytes = content === undefined ? undefined : new TextEncoder().encode(content);
      return from === "end" && maxBytes ? bytes?.subarray(-maxBytes) : bytes?.subarray(0, maxBytes);
    },
    writeFile: put,
    writeFileInPlace: put,
    async makeDirectory(path) {
      if (!directories.has(path)) throwIfReadOnly(path);
      directories.add(path);
    },
    async list(path) {
      const all = [...files.keys(), ...directories, ...volumes.keys()];
      const names = all.filter((each) => each.startsWith(`${path}/`)).map((each) => each.slice(path.length + 1));
      return [...new Set(names.map((each) => each.split("/")[0]))];
    },
    async sockets(path) {
      const there = [...sockets].filter(([each]) => isWithin(each, path));
      return new Map(there.map(([each, id]) => [each.slice(path.length + 1), id]));
    },
    watch(path, onChange) {
      watchers.set(onChange, path);
      return () => void watchers.delete(onChange);
    },
    async open(root, relative) {
      const path = `${root}/${relative}`;
      const content = files.get(path);
      if (content !== undefined) return { type: "file", size: content.length, content: new Response(content).body! };
      const names = await host.list(path.replace(/\/$/, ""));
      return names.length === 0 ? undefined : { type: "directory", names };
    },
    async link(path, target) {
      files.set(path, `→ ${target}`);
    },
    async removeLinks(directory, { prefix, target }) {
      for (const [path, content] of files) {
        if (path.startsWith(`${directory}/${prefix}`) && content.startsWith(`→ ${target}`)) files.delete(path);
      }
    },
    async removeTree(path) {
      throwIfReadOnly(path);
      for (const map of [files, volumes]) for (const key of map.keys()) if (isWithin(key, path)) map.delete(key);
      for (const key of directories) if (isWithin(key, path)) directories.delete(key);
    },
    async mountTmpfs(path) {
      directories.add(path);
      return true;
    },
    async writeVolume(directory, content) {
      volumes.set(directory, content);
    },
    setGroup: async () => undefined,
    async resolveBelow(root, relative) {
      return `${root}/${relative}`;
    },
    prepareHostPath: async () => undefined,
    resolvConf: async () => options.dns ?? { servers: ["192.0.2.53"], searches: [], options: [] },
    machine: async () => options.machine ?? testMachine,
    usage: async () => testUsage,
    fileSystem: async () => testUsage.disk,
    async httpGet(request) {
      requests.push(request);
      return host.onHttp(request);
    },
    async connectTcp(target) {
      host.onTcp(target);
    },
    async checkGrpc({ host: name, port }) {
      throw refused(`${name}:${port}`);
    },
  };
  return host;
}
