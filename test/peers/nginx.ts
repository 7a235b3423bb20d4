/** Debian's nginx as a peer of the HTTP proxy, and as a backend. */
import { chmodSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { cachedTool } from "#scripts/tools.ts";
import { eventually } from "../support/eventually.ts";
import { testDirectory } from "../support/test-directory.ts";

const binary = cachedTool("nginx");
const streamModule = cachedTool("nginx-stream");

export const noNginx = !(binary && streamModule) && "nginx could not be fetched";

export interface NginxOptions {
  /** nginx is ready when this port accepts connections. */
  readonly port: number;
  /** The contents of the `http` block. */
  readonly http: string;
  readonly stream?: string | undefined;
  /** Files that the configuration refers to by key. */
  readonly files?: Readonly<Record<string, string>>;
}

export async function startNginx({ port, http, stream, files = {} }: NginxOptions): Promise<AsyncDisposable> {
  const directory = testDirectory();
  chmodSync(directory, 0o755);
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
  const settings = `
    load_module ${streamModule};
    daemon off; master_process off; pid nginx.pid; error_log stderr emerg; events {}
    http { access_log off; ${temporary.join(" ")} ${http} }
    stream { ${stream ?? ""} }`;
  for (const [name, text] of Object.entries({ ...files, "nginx.conf": settings }))
    writeFileSync(join(directory, name), text);
  return serve([binary!, "-p", directory, "-c", "nginx.conf", "-e", "stderr"], port);
}

/** Starts a process, and waits until it listens on the port. */
export async function serve(command: readonly string[], port: number): Promise<AsyncDisposable> {
  const child = Bun.spawn([...command], { stdout: "ignore", stderr: "inherit" });
  const accepts = () =>
    new Promise<boolean>((resolve) => {
      const socket = connect(port, "127.0.0.1", () => resolve(socket.destroy().destroyed));
      socket.on("error", () => resolve(child.exitCode !== null));
    });
  await eventually(`${command[0]} listens`, accepts, 60_000, 10);
  if (child.exitCode !== null) throw new Error(`${command[0]} has ended with code ${child.exitCode}`);
  return {
    [Symbol.asyncDispose]: async () => {
      child.kill("SIGKILL");
      await child.exited;
    },
  };
}
