/** The platform for Node.js, Bun and Deno, which provide the same modules. */
import timers from "node:timers";
import { httpTransport } from "#apiserver/index.ts";
import { createCa, createKey, type KeyPair, signCertificateRequest } from "#lib/pki/index.ts";
import type { Platform } from "../platform.ts";
import { listenWithTls } from "./https-listener.ts";
import { webPlatformDefaults } from "./web-parts.ts";

// Capture the real timer now, because a test may install fake timers later.
const { setImmediate } = timers;

/** All clusters in a process share one CA. No listener accepts its client certificates. */
let authority: Promise<KeyPair> | undefined;
const sharedCa = () => (authority ??= createCa({ commonName: "kubun simulated", nowMs: Date.now(), validDays: 3650 }));

export const nodePlatform: Platform = {
  ...webPlatformDefaults,
  nextTurn: (callback) => void setImmediate(callback),
  outside: httpTransport,
  listen: async (api, port) => listenWithTls(api, port, await sharedCa()),
  async createCredentials() {
    const ca = await sharedCa();
    const { key: privateKeyPem, publicKey: publicKeyPem } = createKey();
    return {
      rootCa: ca.certificate,
      tokenKeys: { privateKeyPem, publicKeyPem },
      certificateSigner: { sign: (request, options) => signCertificateRequest(ca, request, options) },
    };
  },
};
