/** Builds the flags, environment variables and files that tell restic how to open a repository. Pure. */
import { lookupTable } from "#lib/base/index.ts";
import type { Repository } from "./types.ts";

/** Credentials that are passed as files: a CA certificate in PEM, an SSH private key, and `known_hosts`. */
export const credentialFiles = ["caCertificate", "sshKey", "knownHosts"] as const;

/** Prefixes of the environment variables that each backend reads. No other variables are taken from a Secret. */
const variablePrefixes = lookupTable<readonly string[]>({
  azure: ["AZURE_"],
  b2: ["B2_"],
  gs: ["GOOGLE_"],
  rclone: ["RCLONE_CONFIG_"],
  rest: ["RESTIC_REST_"],
  s3: ["AWS_"],
  sftp: [],
  swift: ["OS_", "ST_"],
});

export const resticBackends = Object.keys(variablePrefixes);

/** Returns the variables that the backend for `url` reads. */
export function backendEnvFor(url: string, all: Readonly<Record<string, string | undefined>>): Record<string, string> {
  const prefixes = variablePrefixes[url.split(":")[0]] ?? [];
  const isRead = (name: string) => prefixes.some((prefix) => name.startsWith(prefix));
  return Object.fromEntries(
    Object.entries(all).flatMap(([name, value]) => (value && isRead(name) ? [[name, value]] : [])),
  );
}

/** Trims the whitespace that restic ignores around a password, which is in base64. */
export const trimPassword = (password: string): string =>
  btoa(atob(password).replaceAll(/^[\t\n\r ]+|(?<![\t\n\r ])[\t\n\r ]+$/g, ""));

export interface ResticInvocation {
  readonly flags: readonly string[];
  readonly variables: Readonly<Record<string, string>>;
  /** Files that the caller must write to the run's directory. */
  readonly files: Readonly<Record<string, string | Uint8Array>>;
}

/** `directory` must be readable only by this process's user. */
export function resticInvocationOf({ url, password, credentials }: Repository, directory: string): ResticInvocation {
  const variables = backendEnvFor(url, credentials);
  const files: Record<string, string | Uint8Array> = { password: Uint8Array.fromBase64(password) };
  for (const name of credentialFiles) if (credentials[name]) files[name] = credentials[name];
  const flags = [`--password-file=${directory}/password`];
  if (files["caCertificate"]) flags.push(`--cacert=${directory}/caCertificate`);
  if (url.startsWith("sftp:")) {
    const command = sshCommandOf(url, directory, files).map((word) => `'${word}'`);
    flags.push(`--option=sftp.command=${command.join(" ")}`);
  }
  return { flags, variables: { ...variables, RESTIC_REPOSITORY: withUser(url, variables) }, files };
}

/** Before 0.16.1, restic reads REST server credentials only from the URL. */
function withUser(url: string, { RESTIC_REST_USERNAME: user, RESTIC_REST_PASSWORD: password }: Record<string, string>) {
  if (user === undefined) return url;
  return url.replace("://", () => `://${encodeURIComponent(user)}:${encodeURIComponent(password ?? "")}@`);
}

/** Accepts `sftp:user@host:/path` and `sftp://user@host:port//path`. Batch mode keeps ssh from prompting. */
function sshCommandOf(url: string, directory: string, files: ResticInvocation["files"]): readonly string[] {
  const [, destination = "", port] = /^sftp:\/\/([^/]+?)(?::(\d+))?\//.exec(url) ?? /^sftp:([^:]+):/.exec(url) ?? [];
  const settings = [
    "BatchMode=yes",
    "ServerAliveInterval=15",
    ...(port ? [`Port=${port}`] : []),
    ...(files["sshKey"] ? [`IdentityFile=${directory}/sshKey`] : []),
    ...(files["knownHosts"] ? [`UserKnownHostsFile=${directory}/knownHosts`] : []),
  ];
  return ["ssh", ...settings.map((each) => `-o${each}`), "-s", "--", destination.replaceAll(/[[\]]/g, ""), "sftp"];
}
