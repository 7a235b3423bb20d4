/** Package entry point for browser pages and web workers. */
import { startClusterOnPlatform } from "#lab/library/cluster.ts";
import type { Platform } from "#lab/library/platform.ts";
import { createTokenKeys } from "#lab/library/platforms/token-keys.ts";
import { webPlatformDefaults } from "#lab/library/platforms/web-parts.ts";
import type { Cluster, ClusterOptions } from "#lab/library/types.ts";
import { simulationComposition } from "./composition.ts";

export * from "#lab/library/public.ts";

export const startCluster = (options: ClusterOptions = {}): Promise<Cluster> =>
  startClusterOnPlatform(platform, simulationComposition, options);

// Use a MessageChannel, because browsers throttle timers (by up to a minute in a hidden tab) but not messages.
const { port1, port2 } = new MessageChannel();
const waiting: (() => void)[] = [];
port1.addEventListener("message", () => waiting.shift()!());
port1.start();

const platform: Platform = {
  ...webPlatformDefaults,
  createCredentials: async () => ({ rootCa: "", tokenKeys: createTokenKeys() }),
  nextTurn(callback) {
    waiting.push(callback);
    port2.postMessage(undefined);
  },
};
