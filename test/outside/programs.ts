/** Starts the real programs behind outside services, on loopback. */
import { chmodSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { once } from "node:events";
import { join } from "node:path";
import { AwsClient } from "aws4fetch";
import { mustRun } from "#scripts/run.ts";
import { cachedCondaBinary, cachedTool, debianArchitecture } from "#scripts/tools.ts";
import { eventually } from "../support/eventually.ts";
import { freePort } from "../support/free-ports.ts";
import { testDirectory } from "../support/test-directory.ts";

/** Resolves once the program accepts connections. */
export async function startProgram(command: readonly string[], port: number, env: Record<string, string> = {}) {
  const logPath = join(testDirectory(), "log");
  const output = openSync(logPath, "a");
  const child = Bun.spawn([...command], { env: { PATH: process.env.PATH, ...env }, stdout: output, stderr: output });
  const log = () => readFileSync(logPath, "utf8");
  await eventually(`${command.join(" ")} listens`, async () => {
    const socket = connect(port, "127.0.0.1");
    await once(socket, "connect").catch(() => Promise.reject(new Error(log())));
    return socket.destroy();
  });
  return {
    port,
    log,
    origin: `http://127.0.0.1:${port}`,
    async [Symbol.asyncDispose]() {
      child.kill("SIGKILL");
      await child.exited;
    },
  };
}

/** For programs that refuse to run as root, or need a system user then. */
export const asNobody = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"];

/** Returns a prefix for a command that sees this content in a file of the system. Needs root. */
export function withFile(path: string, content: string): readonly string[] {
  const own = join(testDirectory(), "file");
  writeFileSync(own, content, { mode: 0o644 });
  return ["unshare", "--mount", "sh", "-c", `mount --bind ${own} ${path} && exec "$@"`, "sh"];
}

export function sharedDirectory(): string {
  const directory = testDirectory();
  chmodSync(directory, 0o777);
  return directory;
}

export const s3Keys = { accessKeyId: "backup-key", secretAccessKey: "backup-secret" };

/** With `certificates`, a directory with `public.crt` and `private.key`, it speaks TLS. */
export async function startMinio(certificates = testDirectory()) {
  const port = freePort();
  const flags = ["--quiet", `--address=127.0.0.1:${port}`, `--certs-dir=${certificates}`];
  const program = await startProgram([cachedCondaBinary("minio-server")!, "server", ...flags, testDirectory()], port, {
    HOME: testDirectory(),
    MINIO_ROOT_USER: s3Keys.accessKeyId,
    MINIO_ROOT_PASSWORD: s3Keys.secretAccessKey,
    MINIO_BROWSER: "off",
    MINIO_UPDATE: "off",
  });
  const client = new AwsClient({ ...s3Keys, service: "s3", retries: 0 });
  /** Repeats the request until the server has started. */
  const request = (url: string, init: RequestInit = {}) =>
    eventually(`${url} answers`, async () => {
      const signed = await client.sign(url, init);
      const response = await fetch(signed, { proxy: false, tls: { rejectUnauthorized: false } });
      return response.ok ? response : Promise.reject(new Error(await response.text()));
    });
  return { ...program, request };
}

/** Serves SFTP as the user `nobody`. Needs root. */
export async function startSshd() {
  const directory = sharedDirectory();
  for (const key of ["host", "user"])
    await mustRun([...asNobody, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", join(directory, key)]);
  const port = freePort();
  const settings = [
    `ListenAddress 127.0.0.1:${port}`,
    `AuthorizedKeysFile ${directory}/user.pub`,
    "StrictModes no",
    "PidFile none",
  ];
  writeFileSync(join(directory, "config"), [...settings, "Subsystem sftp internal-sftp"].join("\n"));
  const sshd = cachedTool("sshd")!;
  const user = [...withFile("/etc/passwd", "sftp:*:65534:65534::/:/bin/sh\n"), ...asNobody];
  const command = [...user, sshd, "-D", "-e", "-f", join(directory, "config"), "-h", join(directory, "host")];
  const program = await startProgram(command, port, { LD_LIBRARY_PATH: join(sshd, "../../lib", debianArchitecture) });
  const read = (name: string) => readFileSync(join(directory, name), "utf8");
  const credentials = { sshKey: read("user"), knownHosts: `[127.0.0.1]:${port} ${read("host.pub")}` };
  return { ...program, origin: `sftp://sftp@127.0.0.1:${port}`, credentials };
}

export function startNtfy(settings: Record<string, string> = {}) {
  const port = freePort();
  const listen = "NTFY_CERT_FILE" in settings ? "NTFY_LISTEN_HTTPS" : "NTFY_LISTEN_HTTP";
  const env = { NTFY_LISTEN_HTTP: `127.0.0.1:${freePort()}`, [listen]: `127.0.0.1:${port}`, ...settings };
  return startProgram([cachedCondaBinary("ntfy")!, "serve"], port, env);
}

/** Needs root. */
export function startAlertmanager(address = `127.0.0.1:${freePort()}`) {
  const directory = testDirectory();
  writeFileSync(join(directory, "config.yml"), "{ route: { receiver: none }, receivers: [{ name: none }] }");
  const flags = [`--config.file=${directory}/config.yml`, `--storage.path=${directory}`, "--cluster.listen-address="];
  // Debian's build reads its templates from /usr/share.
  const script = 'mount --bind "${0%/bin/*}/share" /usr/share && exec "$0" "$@"';
  const command = ["unshare", "--mount", "sh", "-c", script, cachedTool("alertmanager")!, ...flags];
  return startProgram([...command, `--web.listen-address=${address}`], Number(address.split(":")[1]));
}
