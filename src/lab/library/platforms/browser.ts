/** The entry of the package for pages and their workers. */
import { startClusterOn } from "../cluster.ts";
import type { Credentials, Platform } from "../platform.ts";
import type { Cluster, ClusterOptions } from "../types.ts";
import { webParts } from "./web-parts.ts";

export * from "../public.ts";

export const startCluster = (options: ClusterOptions = {}): Promise<Cluster> => startClusterOn(platform, options);

// Browsers delay timers, by up to a minute in a hidden tab, and do not delay messages.
const { port1, port2 } = new MessageChannel();
const waiting: (() => void)[] = [];
port1.addEventListener("message", () => waiting.shift()!());
port1.start();

const platform: Platform = {
  ...webParts,
  createCredentials,
  nextTurn(callback) {
    waiting.push(callback);
    port2.postMessage(undefined);
  },
};

async function createCredentials(): Promise<Credentials> {
  const { subtle } = crypto;
  if (subtle === undefined) throw new Error("a cluster needs WebCrypto; serve the page with HTTPS, or from localhost");
  const { privateKey, publicKey } = await subtle.generateKey({ name: "ECDSA", namedCurve: "P-256" }, true, ["sign"]);
  const privateKeyPem = pemOf("PRIVATE KEY", await subtle.exportKey("pkcs8", privateKey));
  const publicKeyPem = pemOf("PUBLIC KEY", await subtle.exportKey("spki", publicKey));
  return { rootCa: "", tokenKeys: { privateKeyPem, publicKeyPem } };
}

const pemOf = (label: string, der: ArrayBuffer): string =>
  `-----BEGIN ${label}-----\n${new Uint8Array(der).toBase64()}\n-----END ${label}-----\n`;
