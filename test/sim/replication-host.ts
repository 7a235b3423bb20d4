/** btrfs for simulated machines. A subvolume is a set of files in memory, and a send stream carries them as JSON. */
import { replicationExtension, type ReplicationHost } from "#features/replication/node/index.ts";
import type { SimulationComposition } from "#lab/library/index.ts";
import { canReachPeer } from "#lab/library/machine/context.ts";
import type { BootContext } from "#lab/library/machine/index.ts";
import { equalJson, sleep, untilAborted } from "#lib/base/index.ts";
import type { InMemoryKubeletHost } from "#node/kubelet/index.ts";
import type { KubeletExtensionContext } from "#node/kubelet/public.ts";
import { sendCommand, sendStream } from "../support/btrfs-stream.ts";

type StreamRoute = (request: never, actsFor: (nodeName: string) => boolean, signal: AbortSignal) => Promise<Response>;

/** A file with this content takes a gigabyte to send. */
export const hugeContent = "huge";

export interface ReplicationSetting {
  /** Lets faults interrupt a transfer. */
  readonly transferMs: (directory: string) => number;
  /** Gets each node's latest kubelet. */
  readonly kubelets?: Map<string, KubeletExtensionContext>;
  /** False for a node that declares only what 6773f193d does. */
  readonly isCurrent?: (nodeName: string) => boolean;
}

export function withReplication(
  composition: SimulationComposition,
  { transferMs, kubelets, isCurrent = () => true }: ReplicationSetting,
): SimulationComposition {
  // Simulated nodes have no certificates, so a standby calls its primary's handler directly.
  const streamRoutes = new Map<string, StreamRoute>();
  return {
    ...composition,
    kubeletOptions(boot) {
      const extension = replicationExtension(simulatedHost(boot, streamRoutes, transferMs));
      const routes: typeof extension.routes = (kubelet, router) => {
        kubelets?.set(kubelet.nodeName, kubelet);
        extension.routes!(kubelet, {
          ...router,
          serveToNodes: (_, handle) => streamRoutes.set(kubelet.nodeName, handle),
        });
      };
      const declaredFeatures = () =>
        extension.declaredFeatures!().slice(0, isCurrent(boot.machine.name) ? undefined : 1);
      return {
        extensions: [{ ...extension, routes, declaredFeatures }],
        reachPeer: async (from) => ({ from, tls: { ca: "", cert: "", key: "" } }),
      };
    },
  };
}

function simulatedHost(
  boot: BootContext,
  streamRoutes: ReadonlyMap<string, StreamRoute>,
  transferMs: ReplicationSetting["transferMs"],
): ReplicationHost {
  const { world, machine, surroundings } = boot;
  const disk = boot.host as InMemoryKubeletHost;
  const read = (root: string): Record<string, string> =>
    Object.fromEntries(
      [...disk.files].flatMap(([path, text]) => (path.startsWith(`${root}/`) ? [[path.slice(root.length), text]] : [])),
    );
  const write = (root: string, files: Record<string, string>): void => {
    if (disk.pool.isReadOnly) throw new Error("EROFS: read-only file system");
    void disk.makeDirectory(root, 0o700);
    for (const [path, text] of Object.entries(files)) disk.put(root + path, text);
  };

  return {
    hasBtrfs: () => true,
    flush: async () => undefined,
    hasChanged: async (subvolume, snapshot) => !equalJson(read(subvolume), read(snapshot)),
    ensureSubvolume: (path) => disk.makeDirectory(path, 0o700),
    async seal(from, to) {
      write(to, read(from));
      await disk.removeTree(from);
    },
    // The in-memory host does not rename a filled directory.
    clone: async (from, to) => write(to.replace(".partial/volume", ""), read(from)),
    destroy: (path) => disk.removeTree(path),
    measure: async () => 0,
    send(snapshot, { parent }) {
      const name = snapshot.split("/").at(-1)!;
      const base = parent === undefined ? {} : read(parent);
      const all = read(snapshot);
      const changed = Object.entries(all).filter(([path, text]) => base[path] !== text);
      if (changed.some(([path]) => disk.isDamaged(snapshot + path))) {
        disk.pool.errors++;
        return new Blob([]).stream();
      }
      const kept = Object.keys(all).filter((path) => base[path] === all[path]);
      const data = `<${JSON.stringify({ name, parent: parent?.split("/").at(-1), kept, files: Object.fromEntries(changed) })}>`;
      const clones = changed
        .filter(([, text]) => text === hugeContent)
        .map(() => sendCommand("clone", { path: "all", cloneLength: 2n ** 30n }));
      return new Blob([sendStream(name, sendCommand("write", { path: "all", data }), ...clones)]).stream();
    },
    async fetchStream({ from }, request, signal) {
      const primary = surroundings.machines.find(({ name }) => name === from.nodeName)!;
      const connect = (): void => {
        if (!primary.kubelet || !canReachPeer(machine, primary)) throw new Error("the primary is unreachable");
      };
      connect();
      const response = await streamRoutes.get(from.nodeName)!(
        request as never,
        (name) => name === machine.name,
        signal,
      );
      const bytes = await response.bytes();
      return (async function* () {
        await untilAborted(sleep(world.clock, transferMs(request.directory)), signal);
        connect();
        yield bytes;
      })();
    },
    async receive(directory, chunks) {
      const text = Buffer.concat(await Array.fromAsync(chunks)).toString("latin1");
      const { name, parent, kept, files } = JSON.parse(/<(\{.*\})>/.exec(text)![1]!) as {
        name: string;
        parent?: string;
        kept: string[];
        files: Record<string, string>;
      };
      const base = read(`${directory}/${parent}`);
      if (kept.some((path) => base[path] === undefined)) throw new Error("cannot find parent subvolume");
      write(`${directory}/${name}`, { ...Object.fromEntries(kept.map((path) => [path, base[path]!])), ...files });
    },
  };
}
