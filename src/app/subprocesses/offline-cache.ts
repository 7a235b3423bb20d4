/**
 * A subprocess's offline cache. Only the agent accesses the key and the files, so the HTTP proxy needs no permissions
 * for them.
 */
import type { World } from "#lib/base/index.ts";
import { type CacheFiles, OfflineCache } from "#node/offline-mode/index.ts";
import { defineComponent, defineComponentSlot, startedComponent } from "../components/component.ts";
import type { AgentIpcChannel } from "./agent-ipc-channel.ts";
import type { SubprocessName } from "./protocol.ts";

export const offlineCache = defineComponentSlot<OfflineCache>("offline-cache");

export function openOfflineCache({ clock }: World, nodeName: string, agent: AgentIpcChannel): OfflineCache {
  const files: CacheFiles = {
    async read(part) {
      const bytes = await agent.call("readCache", part);
      return bytes && (await Bun.zstdDecompress(bytes)).toString();
    },
    write: async (part, text) =>
      agent.call("writeCache", part, text === undefined ? undefined : await Bun.zstdCompress(text, { level: 1 })),
  };
  // The call fails only if the agent has exited, in which case this process is stopping anyway.
  const checkLink = () => void agent.call("checkLink").catch(() => undefined);
  return new OfflineCache({ clock, nodeName, files, checkLink });
}

/** List this component first, so that it stops last and flushes the final changes. */
export const offlineCacheComponentFor = (runsIn: SubprocessName) =>
  defineComponent({
    name: `${runsIn}-offline-cache`,
    runsIn,
    needs: { cache: offlineCache },
    start: ({ cache }) => startedComponent(cache, () => cache.stop()),
    health: (cache) => cache.problem,
  });
