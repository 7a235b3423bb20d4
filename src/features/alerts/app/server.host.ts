/**
 * Code shared by the two alert senders, and the sender that every server runs for times when the store has no leader.
 * The leader's sender is in leader.host.ts.
 */
import { existsSync, readFileSync } from "node:fs";
import * as v from "valibot";
import type { Informer } from "#api/client/index.ts";
import { nodeIdentity } from "#app/common/index.ts";
import { defineHostComponent, startedComponent } from "#app/components/index.ts";
import { apiServer, hostExtensions } from "#app/server/index.ts";
import { joinHostPort } from "#lib/base/index.ts";
import { describeRefusal, fetchOutside, removeDurablySync, replaceFileSync } from "#lib/base/io.ts";
import { decodeJson, dictionary, opaqueObject } from "#lib/base/schema/index.ts";
import type { AlertReceiver } from "../api/alert-receiver.ts";
import type { PostAlert, SentAlerts } from "../controllers/index.ts";
import { alertUser, hasAlerts, receiverWatch } from "./receivers.ts";

const sentAlertsSchema = dictionary(v.array(opaqueObject<SentAlerts[string][number]>()));

export const leaderlessAlerts = defineHostComponent({
  name: "leaderless-alerts",
  runsIn: "agent",
  isEnabled: hasAlerts,
  needs: { apiServer, identity: nodeIdentity, receivers: receiverWatch, extensions: hostExtensions },
  onError: "restart",
  condition: ({ receivers }, signal) => waitForFirstReceiver(receivers, signal),
  async start({ world, config: { nodeName, clusterDomain }, paths, apiServer, identity, receivers, extensions }) {
    const { startLeaderlessAlertSender } = await import("../controllers/index.ts");
    const sender = startLeaderlessAlertSender({
      world,
      catalog: extensions.problemCatalog,
      client: apiServer.clientFor({ user: alertUser, userAgent: "agent" }),
      receivers,
      post: postAlert,
      clusterId: identity.cluster.clusterId,
      clusterDomain,
      nodeName,
      sent: existsSync(paths.alerts) ? decodeJson(sentAlertsSchema, readFileSync(paths.alerts), paths.alerts) : {},
      save: (sent) =>
        Object.keys(sent).length === 0
          ? removeDurablySync(paths.alerts)
          : replaceFileSync(paths.alerts, JSON.stringify(sent)),
    });
    return startedComponent(sender, () => sender.stop());
  },
  health: (sender) => sender.problem(),
});

/** Resolves when the cluster has a receiver, or when `signal` aborts. */
export async function waitForFirstReceiver(receivers: Informer<AlertReceiver>, signal: AbortSignal): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const unsubscribe = receivers.subscribe(() => resolve());
  signal.addEventListener("abort", () => resolve());
  await promise;
  unsubscribe();
}

const postMsMax = 8_000;

export const postAlert: PostAlert = async ({ url: text, authorization, clusterIp }, { headers, body }) => {
  const url = new URL(text);
  const { host, hostname, port, protocol } = url;
  if (clusterIp !== undefined) url.host = joinHostPort(clusterIp, port || (protocol === "https:" ? 443 : 80));
  const response = await fetchOutside(url, {
    ...(body !== "" && { method: "POST", body }),
    headers: { ...headers, ...(authorization && { Authorization: authorization }), ...(clusterIp && { Host: host }) },
    signal: AbortSignal.timeout(postMsMax),
    ...(clusterIp !== undefined && { proxy: false, tls: { serverName: hostname } }),
  }).catch(({ name, code }: Error & { readonly code?: unknown }) => {
    // Do not pass on the original error message, which may contain the secret URL.
    const cause = name === "TimeoutError" ? `no answer within ${postMsMax / 1000} s` : String(code ?? name);
    throw new Error(`the receiver cannot be reached (${cause})`);
  });
  if (response.ok) return response.body?.cancel();
  const secrets = `${url.pathname}${url.search} ${authorization ?? ""}`.match(/[\w.~-]{4,}/g) ?? [];
  throw new Error(`the receiver returned status ${await describeRefusal(response, secrets)}`);
};
