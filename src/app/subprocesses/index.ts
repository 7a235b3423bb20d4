/** What a component in a subprocess uses to reach the agent and the API. */
export { AgentIpcChannel, agentIpcChannel } from "./agent-ipc-channel.ts";
export { type ApiAccess, connectToApi } from "./api-access.host.ts";
export { egressInputOf } from "./egress-input.ts";
export { offlineCache, offlineCacheComponentFor } from "./offline-cache.ts";
export type { AgentMethods, IngressSetup, SubprocessMethods } from "./protocol.ts";
