/** The watch and the identity that both alert senders use. */
import { createInformer, type Informer } from "#api/client/index.ts";
import { defineComponent, startedComponent } from "#app/components/index.ts";
import type { NodeConfig } from "#app/config/index.ts";
import { apiServer, systemUser } from "#app/server/index.ts";
import { type AlertReceiver, alertReceivers } from "../api/alert-receiver.ts";

export const alertUser = systemUser("system:alerts");

export const hasAlerts = ({ disabled, isApiOnly }: NodeConfig): boolean => !disabled.has("controllers") && !isApiOnly;

/**
 * Watches AlertReceivers. While the cluster has no receiver, this watch is the only alerting work that a server does.
 */
export const receiverWatch = defineComponent({
  name: "alert-receivers",
  runsIn: "agent",
  needs: { apiServer },
  start({ world, config, apiServer }) {
    const client = apiServer.clientFor({ user: alertUser, userAgent: "agent" });
    const receivers = createInformer({ world, client, resource: alertReceivers });
    if (hasAlerts(config)) receivers.start();
    return startedComponent<Informer<AlertReceiver>>(receivers, () => receivers.stop());
  },
});
