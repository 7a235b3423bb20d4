/** The in-process clients that a server's components use to call its API server. */
import type { Client, RequestMetrics } from "#api/client/index.ts";
import { createLocalClient } from "#api/client/io.ts";
import type { ApiServer, UserInfo } from "#apiserver/index.ts";
import type { LeaderKey } from "#store/mvcc/index.ts";
import { defineHostFunction } from "../../components/on-host.ts";
import { userAgentOf } from "../../config/version.ts";

export interface LocalCaller {
  readonly user: UserInfo;
  readonly userAgent: string;
  readonly leaderKey?: LeaderKey;
  readonly metrics?: RequestMetrics;
}

/** Returns an in-process API client. Components call it through `apiServer.clientFor`. */
export const localClient = defineHostFunction((apiServer: Pick<ApiServer, "handle">, as: LocalCaller): Client =>
  createLocalClient({
    transport: (request) => apiServer.handle(request, as.user, as.leaderKey),
    userAgent: userAgentOf(as.userAgent),
    metrics: as.metrics,
  }),
);
