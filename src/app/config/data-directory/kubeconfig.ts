import { createPrivateKey } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { dumpYaml } from "#api/index.ts";
import { type ClusterExtension, clusterExtensionName } from "#api/kubun/index.ts";
import { joinHostPort } from "#lib/base/index.ts";
import { makeDirectorySync, replaceFileSync } from "#lib/base/io.ts";
import type { KeyPair } from "#lib/pki/index.ts";
import { ConfigError } from "../config-error.ts";
import type { NodeFileCluster } from "./node-file.ts";

export interface KubeconfigOptions {
  readonly server: string;
  /** PEM, as is `client`. */
  readonly ca: string;
  readonly client: KeyPair;
  readonly user: string;
  /** Name of both the cluster and the context. */
  readonly context: string;
  /** Each gets a context named `<context>-<name>`, because kubectl does not fail over between servers. */
  readonly others?: readonly OtherServer[];
  /** Lets kubun's commands fail over between the servers. */
  readonly extension?: ClusterExtension;
}

export interface OtherServer {
  readonly name: string;
  readonly server: string;
}

export function formatKubeconfig(options: KubeconfigOptions): string {
  const base64 = (text: string) => Buffer.from(text).toString("base64");
  const { context, user, server, others = [], extension } = options;
  const { floatingServer = server } = extension ?? {};
  const floating = floatingServer === server ? [] : [{ name: "floating", server: floatingServer }];
  // kubectl rejects duplicate context names, and a server's name can also be a `--tls-san`.
  const byName = new Map([...floating, ...others].map((each) => [`${context}-${each.name}`, each.server]));
  const servers = [{ name: context, server }, ...Array.from(byName, ([name, url]) => ({ name, server: url }))];
  return dumpYaml({
    apiVersion: "v1",
    kind: "Config",
    clusters: servers.map((each) => ({
      name: each.name,
      cluster: {
        server: each.server,
        "certificate-authority-data": base64(options.ca),
        ...(extension && { extensions: [{ name: clusterExtensionName, extension: { ...extension } }] }),
      },
    })),
    users: [
      {
        name: user,
        user: {
          "client-certificate-data": base64(options.client.certificate),
          "client-key-data": base64(sec1(options.client.key)),
        },
      },
    ],
    contexts: servers.map(({ name }) => ({ name, context: { cluster: name, user } })),
    "current-context": context,
  });
}

export const serverUrl = (host: string, port: number): string => `https://${joinHostPort(host, port)}`;

export const clusterExtensionOf = ({ clusterId, apiAddress }: NodeFileCluster): ClusterExtension => ({
  id: clusterId,
  ...(apiAddress && { floatingServer: serverUrl(apiAddress.address, apiAddress.port) }),
});

/** Converts the key to SEC 1 (`BEGIN EC PRIVATE KEY`), because some Java clients cannot read EC keys in PKCS #8. */
function sec1(key: string): string {
  return createPrivateKey(key).export({ type: "sec1", format: "pem" }).toString();
}

/** Atomically replaces the file if its content differs. Only the owner can read it. */
export function writeKubeconfig(path: string, text: string): void {
  try {
    if (existsSync(path) && readFileSync(path, "utf8") === text) return;
    makeDirectorySync(dirname(path), 0o777);
    replaceFileSync(path, text);
  } catch (error) {
    throw new ConfigError(`failed to write the kubeconfig: ${(error as Error).message}; see --write-kubeconfig`, {
      cause: error,
    });
  }
}
