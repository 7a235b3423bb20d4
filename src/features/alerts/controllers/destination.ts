/** Resolves where a receiver's messages are sent. */
import { type Client, resourceReferences } from "#api/client/index.ts";
import { isIp } from "#lib/base/index.ts";
import { type AlertReceiver, alertSecretNamespace } from "../api/alert-receiver.ts";

export interface AlertDestination {
  /** Without user and password, which are in `authorization`. */
  readonly url: string;
  readonly authorization?: string;
  /** Set if the URL's host is a Service, because a server cannot resolve Service names through DNS. */
  readonly clusterIp?: string;
}

const alertmanagerPath = "/api/v2/alerts";

/** Reads from the watch cache, which works without a leader. A `problem` never contains any part of the URL. */
export async function findAlertDestination(
  client: Client,
  { spec: { format, secretName } }: AlertReceiver,
  clusterDomain: string,
): Promise<AlertDestination | { readonly problem: string }> {
  const named = (namespace: string, name: string) => ({
    namespace,
    fieldSelector: `metadata.name=${name}`,
    resourceVersion: "0",
  });
  const [secret] = (await client.list(resourceReferences.secrets, named(alertSecretNamespace, secretName))).items;
  const what = `the Secret ${alertSecretNamespace}/${secretName}`;
  if (secret === undefined) return { problem: `${what} does not exist` };
  const url = URL.parse(new TextDecoder().decode(Uint8Array.fromBase64(secret.data?.["url"] ?? "")));
  if (url === null || !/^https?:$/.test(url.protocol)) return { problem: `${what} has no HTTP URL in its key url` };
  const path = url.pathname.replace(/\/$/, "");
  if (format === "alertmanager") url.pathname = path.endsWith(alertmanagerPath) ? path : path + alertmanagerPath;
  const hasUser = url.username !== "" || url.password !== "";
  const credentials = hasUser && { authorization: `Basic ${btoa(unescaped(`${url.username}:${url.password}`))}` };
  url.username = "";
  url.password = "";
  const [name = "", namespace = "", ...rest] = url.hostname.split(".");
  if (!["svc", `svc.${clusterDomain}`].includes(rest.join("."))) return { url: url.href, ...credentials };
  const [service] = (await client.list(resourceReferences.services, named(namespace, name))).items;
  const clusterIp = service?.spec?.clusterIP ?? "";
  if (!isIp(clusterIp)) return { problem: "the Service in the URL does not exist or has no ClusterIP" };
  return { url: url.href, ...credentials, clusterIp };
}

/** Percent-decodes to a binary string, with one character per byte. */
const unescaped = (text: string): string =>
  text.replaceAll(/%([\da-f]{2})/gi, (_whole, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
