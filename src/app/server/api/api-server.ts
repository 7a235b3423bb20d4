/** The API server component. Until `apiListeners` has started, only in-process clients can reach it. */
import type { Client } from "#api/client/index.ts";
import { resources } from "#api/index.ts";
import { type ApiServer, createApiServer } from "#apiserver/index.ts";
import { leaderKeyName } from "#store/cluster/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { nodeClient } from "../../common/node.ts";
import { defineComponent, startedComponent, type StartedComponent } from "../../components/component.ts";
import { isDnsSubjectToPolicies } from "../../config/features.ts";
import { admissionSettings } from "./admission.ts";
import { nodeUser } from "./identities.ts";
import { type LocalCaller, localClient } from "./local-client.host.ts";
import { apiServerNeeds } from "./api-server-needs.ts";
import { apiServerHostOptions } from "./api-server.host.ts";
import type { Feature, NodeConfig } from "../../config/node-config.ts";

export interface LocalApiServer extends ApiServer {
  /** Returns an in-process client. Its requests go through authorization and admission like any others. */
  clientFor(caller: LocalCaller): Client;
}

export const apiServer = defineComponent({
  name: "api-server",
  runsIn: "agent",
  needs: { ...apiServerNeeds, apiServerHostOptions, localClient },
  async start(context): Promise<StartedComponent<LocalApiServer>> {
    const { world, config, addresses, store, history, encryption, audit, access } = context;
    const { additions, controllers } = context.composition;
    const server: ApiServer = await createApiServer({
      ...context.apiServerHostOptions(context, () => server),
      world,
      access,
      audit,
      storage: encryption.storage,
      isEncrypted: encryption.isEncrypted,
      history: history && encryption.history(history),
      resources,
      additions,
      serviceCidr: config.serviceCidr,
      nodePortRange: config.nodePorts,
      externalIpRanges: config.externalIpRanges,
      webPorts: [config.httpPort, config.httpsPort],
      clusterDns: {
        domain: config.clusterDomain,
        address: config.dnsAddress,
        isSubjectToPolicies: isDnsSubjectToPolicies(config),
      },
      advertise: { addresses: [addresses.advertise], port: config.apiPort },
      isOneOfSeveral: true,
      controllerRules: controllers.permissions(config.isApiOnly ? controllers.alwaysOn : undefined),
      isPlain: config.isApiOnly,
      admission: admissionSettings(config),
      defaultTolerationSeconds: {
        notReady: config.notReadyTolerationSeconds,
        unreachable: config.unreachableTolerationSeconds,
      },
      checks: encryption.checks,
      components: componentStatuses(config, store.storage),
    });
    await using stack = new AsyncDisposableStack();
    stack.defer(() => server.close());
    await server.ready;
    const clientFor = (caller: LocalCaller) => context.localClient(server, caller);
    return startedComponent(Object.assign(server, { clientFor }), stack.move());
  },
  health: (server) => server.storeProblem(),
});

export const clientOfServer = defineComponent({
  name: "node-client",
  runsIn: "agent",
  needs: { apiServer },
  provides: nodeClient,
  start: ({ config, apiServer }) =>
    startedComponent(apiServer.clientFor({ user: nodeUser(config.nodeName), userAgent: "kubelet" })),
});

/** Scheduler and controller manager health for the ComponentStatus API. Both run on the leader. */
function componentStatuses({ disabled }: NodeConfig, storage: Storage) {
  const check = (feature: Feature) => async (): Promise<string | undefined> => {
    if (disabled.has(feature)) return `this server runs without the ${feature}`;
    // The read is linearizable, so it also fails while Raft has no leader.
    const { kvs } = await storage.range({ key: leaderKeyName, keysOnly: true });
    return kvs.length > 0 ? undefined : "no server is the leader";
  };
  return [
    { name: "scheduler", check: check("scheduler") },
    { name: "controller-manager", check: check("controllers") },
  ];
}
