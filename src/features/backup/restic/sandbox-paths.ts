/**
 * The host files that are visible in restic's sandbox, besides the directory that it works on. Pure.
 */
import { lookupTable } from "#lib/base/index.ts";
import { type SandboxPath, sandboxSystemPaths } from "#lib/linux/index.ts";

/** Name resolution, users and CA certificates, at their paths in common distributions. */
const networkPaths = `
  /etc/resolv.conf /etc/hosts /etc/host.conf /etc/gai.conf /etc/nsswitch.conf /etc/services /etc/passwd /etc/group
  /etc/ssl/certs /etc/ssl/cert.pem /etc/ssl/ca-bundle.pem /etc/pki/tls/certs /etc/pki/ca-trust /etc/ca-certificates
  /var/lib/ca-certificates`
  .trim()
  .split(/\s+/);

/** Configuration and credential files that each backend reads on its own. `~` is the home directory. */
const backendPaths = lookupTable<readonly string[]>({
  gs: ["~/.config/gcloud"],
  rclone: ["~/.config/rclone", "~/.rclone.conf"],
  s3: ["~/.aws"],
  sftp: ["~/.ssh", "/etc/ssh/ssh_config", "/etc/ssh/ssh_config.d", "/etc/ssh/ssh_known_hosts", "/etc/crypto-policies"],
});

/** Matches environment variables whose values are paths. */
const pathVariable = /_(FILE|CERTIFICATE_PATH)$|^(GOOGLE_APPLICATION_CREDENTIALS|SSH_AUTH_SOCK|SSL_CERT_DIR)$/;

/** Returns the paths that restic needs to reach the repository at `url` with these environment variables. */
export function backendPathsOf(url: string, variables: Readonly<Record<string, string | undefined>>): SandboxPath[] {
  const ofBackend = (backendPaths[url.split(":")[0]] ?? []).map((path) => path.replace("~", variables["HOME"] ?? ""));
  const named = Object.entries(variables).flatMap(([name, value]) =>
    pathVariable.test(name) && value?.startsWith("/") ? [value] : [],
  );
  return [
    ...sandboxSystemPaths,
    ...[...networkPaths, ...ofBackend, ...named].map((path): SandboxPath => ({ path, access: "system" })),
  ];
}
