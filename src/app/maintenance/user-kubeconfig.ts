import { existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { issueCertificate } from "#lib/pki/index.ts";
import { ConfigError } from "../config/config-error.ts";
import { clusterExtensionOf, formatKubeconfig, serverUrl } from "../config/data-directory/kubeconfig.ts";
import { readNodeFile } from "../config/data-directory/node-file.ts";
import { dataPaths } from "../config/data-directory/paths.ts";

const validDays = 365;

/** Signs a client certificate with the CA in the data directory, for `agent kubeconfig`. */
export async function issueKubeconfig(options: {
  readonly dataDirectory: string;
  readonly user: string;
  readonly groups: readonly string[];
  readonly server?: string | undefined;
}): Promise<string> {
  const paths = dataPaths(resolve(options.dataDirectory));
  const node = readNodeFile(paths.node);
  const keyFile = join(paths.pki, "ca.key");
  if (node?.cluster.role === "worker") throw new ConfigError("a worker cannot sign certificates; run this on a server");
  if (!node || !existsSync(keyFile)) {
    throw new ConfigError(`${paths.root} holds no cluster; run this as root on a server, or pass --data-dir`);
  }
  const ca = { key: readFileSync(keyFile, "utf8"), certificate: readFileSync(join(paths.pki, "ca.crt"), "utf8") };
  const client = await issueCertificate(ca, {
    commonName: options.user,
    organizations: options.groups,
    usages: ["client"],
    nowMs: Date.now(),
    validDays,
  });
  const [best, ...further] = (node.publicHosts ?? []).map((host) => ({
    name: host,
    server: serverUrl(host, node.apiPort),
  }));
  const extension = clusterExtensionOf(node.cluster);
  const own = { name: node.nodeName, server: best?.server ?? node.server };
  const server = options.server ?? extension.floatingServer ?? own.server;
  const ofOthers = node.cluster.servers
    .filter(({ name }) => name !== node.nodeName)
    .map(({ name, address, port, externalAddresses }) => ({
      name,
      server: serverUrl(externalAddresses?.[0] ?? address, port),
    }));
  const others = [...(server === own.server ? [] : [own]), ...further, ...ofOthers];
  return formatKubeconfig({
    server,
    others,
    extension,
    ca: ca.certificate,
    client,
    user: options.user,
    context: "kubun",
  });
}
