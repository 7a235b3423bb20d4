/** `agent dashboard`: serves the dashboard on 127.0.0.1 and opens it, signed in as the user of the kubeconfig. */
import { once } from "node:events";
import { hostname, userInfo } from "node:os";
import { createInterface } from "node:readline";
import { ApiError } from "#api/index.ts";
import { reviewCurrentUser } from "#api/client/index.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { type LocalServer, startLocalServer } from "../../dashboard/local-server.ts";
import { signInCodeTtlMs } from "../../dashboard/sign-in-store.ts";
import { UsageError } from "../../errors.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";

const syntax = defineCommand(
  "dashboard",
  "open the dashboard in a browser",
  "Open the dashboard in a browser, signed in as the kubeconfig's user. The command serves it on 127.0.0.1 until " +
    "interrupted. The browser never sees the kubeconfig's credentials.",
)
  .option("--port <port>", "port on 127.0.0.1 (default: a free one)")
  .option("--no-open", "only print the link")
  .connected()
  .examples("agent dashboard", "agent dashboard -n shop", "agent dashboard --port 8001 --no-open");

type Options = OptionsOf<typeof syntax>;

export const dashboardCommand = syntax.runs("non-destructive", dashboard);

async function dashboard(io: Io, options: Options): Promise<void> {
  const port = Number(options.port ?? 0);
  if (!Number.isInteger(port) || port < 0 || port > 65_535) {
    throw new UsageError(`--port takes a number up to 65535, not ${options.port}`);
  }
  const session = await openSession(io, options);
  const user = await withProgress(io, `connecting to ${session.server}`, () => checkServer(session));
  await using server = listen(io, session, port);
  // A user who is limited to one namespace usually has it in the kubeconfig.
  const namespace = options.namespace ?? (session.namespace === "default" ? undefined : session.namespace);
  const link = () => server.newLink(namespace);

  io.out(`The dashboard of ${session.server}, as ${user}:\n\n  ${link()}\n\n`);
  io.out(`The link signs in one browser within ${signInCodeTtlMs / 60_000} minutes.\n`);
  const isOpened = options.open !== false && openBrowser(() => server.newOwnLink(namespace));
  if (!isOpened) io.out(`If the browser is on another machine, run this there first:\n\n  ${tunnel(server.port)}\n\n`);
  io.out(`${io.canAsk ? "Enter prints a new link. " : ""}Ctrl-C signs all browsers out.\n`);

  const lines = io.canAsk ? createInterface({ input: process.stdin, terminal: false }) : undefined;
  lines?.on("line", () => io.out(`  ${link()}\n`));
  if (!io.signal.aborted) await once(io.signal, "abort");
  lines?.close();
}

/** Checks that the server has a dashboard, and returns the user name. */
async function checkServer({ client, server }: Session): Promise<string> {
  const review = await reviewCurrentUser(client);
  await client.raw("/ui/", { method: "HEAD" }).catch((error: unknown) => {
    if (!(error instanceof ApiError)) throw error;
    throw new UsageError(
      `${server} serves no dashboard; it is not kubun, or was started with --api-only or "--disable web"`,
    );
  });
  return review.status?.userInfo?.username ?? "";
}

function listen(io: Io, { server, upstream }: Session, port: number): LocalServer {
  const onReuse = () => io.error("A link was used twice. The browser that used it first is signed out now.\n");
  try {
    return startLocalServer({ server, upstream: upstream!, port, onReuse });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "EADDRINUSE" && code !== "EACCES") throw error;
    throw new UsageError(`port ${port} is in use or not allowed; choose another one, or omit --port`);
  }
}

const openers: Partial<Record<NodeJS.Platform, readonly string[]>> = {
  darwin: ["open"],
  win32: ["rundll32", "url.dll,FileProtocolHandler"],
};

/** Returns false if there is no desktop. Under sudo it also returns false, to avoid running a browser as root. */
function openBrowser(link: () => string): boolean {
  const { BROWSER, DISPLAY, WAYLAND_DISPLAY, SUDO_USER } = process.env;
  const ofSystem = openers[process.platform] ?? (DISPLAY || WAYLAND_DISPLAY ? ["xdg-open"] : []);
  const [name = "", ...words] = BROWSER ? [BROWSER] : ofSystem;
  const program = Bun.which(name);
  if (!program || SUDO_USER) return false;
  Bun.spawn([program, ...words, link()], { stdio: ["ignore", "ignore", "ignore"], detached: true }).unref();
  return true;
}

function tunnel(port: number): string {
  const { SUDO_USER, SSH_CONNECTION } = process.env;
  const address = SSH_CONNECTION?.split(" ")[2] ?? hostname();
  return `ssh -N -L ${port}:127.0.0.1:${port} ${SUDO_USER ?? userInfo().username}@${address}`;
}
