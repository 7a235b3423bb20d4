/** `agent image login` gives Docker, Podman and skopeo the kubeconfig's credentials for the cluster's registry. */
import { homedir } from "node:os";
import { join } from "node:path";
import { ignoreAlreadyExists, resourceReferences } from "#api/client/index.ts";
import { openSession, type Session } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, UsageError } from "#cli/index.ts";
import { replaceFileSync, runProgram } from "#lib/base/io.ts";
import { localRegistry } from "#node/runtime/images/index.ts";
import { clusterImages, isReason } from "#api/index.ts";
import { publishLocalRegistryHosting } from "./announce-registry.ts";

const syntax = defineCommand("login", "set up docker push and podman push for the cluster")
  .option("--certs-dir <dir>", "where to write the certificates (default: where Docker and Podman look)")
  .connected()
  .examples("sudo agent image login && docker push 127.0.0.1:6443/shop:1");

type Options = OptionsOf<typeof syntax>;

export const imageLoginCommand = syntax.runs("non-destructive", login);

const tokenDays = 30;

async function login(io: Io, options: Options): Promise<void> {
  const session = await openSession(io, options);
  const { ca, cert, key, impersonation } = session.credentials;
  if (impersonation) throw new UsageError('Docker cannot impersonate a user; use a kubeconfig without "as"');
  const { host } = new URL(session.server);
  await session.client.raw("/v2/");
  const isClusterWide = await session.client.list(clusterImages, { limit: 1 }).then(
    () => true,
    (error: unknown) => (isReason(error, "Forbidden") ? false : Promise.reject(error)),
  );
  const image = isClusterWide && options.namespace === undefined ? "shop:1" : `ns/${session.namespace}/shop:1`;
  const isRoot = process.getuid?.() === 0;
  const ofUser = [join(homedir(), ".config/containers/certs.d"), join(homedir(), ".docker/certs.d")];
  const directories = options.certsDir === undefined ? (isRoot ? ["/etc/docker/certs.d"] : ofUser) : [options.certsDir];
  for (const directory of directories) {
    // Windows file names cannot contain colons, so Docker omits them there.
    const own = join(directory, process.platform === "win32" ? host.replace(":", "") : host);
    for (const [name, text] of Object.entries({ "ca.crt": ca, "client.cert": cert, "client.key": key })) {
      if (text) replaceFileSync(join(own, name), text);
    }
    io.out(`wrote the certificates to ${own}\n`);
  }
  if (!isRoot && process.platform === "linux" && options.certsDir === undefined) {
    io.out("A rootful Docker daemon reads /etc/docker/certs.d; run this command with sudo to configure it.\n");
  }
  if (!cert)
    io.out(`Your kubeconfig uses a token. Enter it as the password for: docker login --username token ${host}\n`);
  if (cert && /^(127\.|localhost:|\[::1])/.test(host) && Bun.which("docker")) {
    if (isClusterWide) await loginDocker(io, session, host);
    else
      io.out(
        `Docker sends no certificate to ${host}; use another address of the server, or "agent image load -n ${session.namespace}".\n`,
      );
  }
  await publishLocalRegistryHosting(session, host);
  io.out(
    `\nNext:\n  docker tag shop:1 ${host}/${image}\n  docker push ${host}/${image}    # pods can then use ${localRegistry}/${image}\n`,
  );
}

/**
 * Docker sends no client certificate to a loopback registry, so Docker is given a token for a push-only ServiceAccount
 * instead.
 */
async function loginDocker(io: Io, { client }: Session, host: string): Promise<void> {
  const account = { namespace: "kube-system", name: "image-pusher" };
  const role = { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "kubun:image-pusher" };
  const binding = { metadata: { name: role.name }, roleRef: role, subjects: [{ kind: "ServiceAccount", ...account }] };
  await ignoreAlreadyExists(client.create(resourceReferences.serviceAccounts, { metadata: account }));
  await ignoreAlreadyExists(client.create(resourceReferences.clusterRoleBindings, binding));
  const body = JSON.stringify({ spec: { expirationSeconds: tokenDays * 86_400 } });
  const path = `/api/v1/namespaces/${account.namespace}/serviceaccounts/${account.name}/token`;
  const { status } = (await (await client.raw(path, { method: "POST", body })).json()) as { status: { token: string } };
  const command = ["docker", "login", "--username", "token", "--password-stdin", host];
  // A credential helper may prompt for a passphrase.
  const timeoutMs = 5 * 60_000;
  await runProgram(command, { input: status.token, timeoutMs, stdout: "ignore", stderr: "inherit" }).catch(() => {
    throw new UsageError('"docker login" failed; see its output above');
  });
  io.out(`Docker is logged in as the ServiceAccount ${account.namespace}/${account.name} for ${tokenDays} days.\n`);
}
