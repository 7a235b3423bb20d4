/** Adds or changes a receiver, for `agent alert add` and the dashboard. */
import { isReason, type KubeObject } from "#api/index.ts";
import { type AlertFormat, type AlertReceiver, alertSecretNamespace } from "./alert-receiver.ts";

/** Rejects with ApiError. The dashboard has no `Client`, which needs the definitions of all kinds. */
export type SendJson = (
  path: string,
  request: { readonly method: string; readonly contentType: string; readonly body: object },
) => Promise<KubeObject>;

interface ReceiverSettings extends Pick<AlertReceiver["spec"], "format" | "minSeverity" | "testRequest"> {
  readonly name: string;
  readonly url: URL;
}

const receiverType = { apiVersion: "kubun.dev/v1alpha1", kind: "AlertReceiver" };
const receivers = `/apis/${receiverType.apiVersion}/alertreceivers`;
const secrets = `/api/v1/namespaces/${alertSecretNamespace}/secrets`;

/** Stores the URL in a Secret that the receiver owns. Without `present`, it rejects if the name is taken. */
export async function saveReceiver(
  send: SendJson,
  { name, url, ...settings }: ReceiverSettings,
  present?: AlertReceiver,
): Promise<AlertReceiver> {
  const create = (path: string, body: object) => send(path, { method: "POST", contentType: "application/json", body });
  const patch = (path: string, body: object) =>
    send(path, { method: "PATCH", contentType: "application/merge-patch+json", body });
  const receiverWith = (secretName: string) => ({
    ...receiverType,
    metadata: { name },
    spec: { ...settings, secretName },
  });
  const data = { url: btoa(url.href) };
  // Validate first, so that a rejected name leaves no Secret behind.
  if (present === undefined) await create(`${receivers}?dryRun=All`, receiverWith("checked"));
  const changed =
    present &&
    (await patch(`${secrets}/${present.spec.secretName}`, { data }).catch((error: unknown) => {
      if (isReason(error, "NotFound")) return undefined;
      throw error;
    }));
  const secret = changed ?? (await create(secrets, { metadata: { generateName: "alert-" }, data }));
  const wanted = receiverWith(secret.metadata.name!);
  const receiver = await (present ? patch(`${receivers}/${name}`, wanted) : create(receivers, wanted));
  if (changed === undefined) {
    const ownerReferences = [{ ...receiverType, name, uid: receiver.metadata.uid }];
    await patch(`${secrets}/${secret.metadata.name}`, { metadata: { ownerReferences } });
  }
  return receiver as AlertReceiver;
}

export function guessAlertFormat({ hostname, port, pathname }: URL): AlertFormat | undefined {
  if (hostname === "hooks.slack.com") return "slack";
  if (hostname === "hc-ping.com" || /^\/(api\/push|ping)\/./.test(pathname)) return "heartbeat";
  if (port === "9093" || hostname.includes("alertmanager") || pathname.endsWith("/api/v2/alerts"))
    return "alertmanager";
  return hostname.includes("ntfy") ? "ntfy" : undefined;
}
