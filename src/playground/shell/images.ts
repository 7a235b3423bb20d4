/** Simulations of public images. Nothing from the real images runs; these functions do only what the lessons need. */
import { dirname } from "node:path/posix";
import type { Container, Image } from "#lab/library/public.ts";
import { pathExists, shellPrograms } from "./programs.ts";
import { captureStdout, runCommand } from "./shell.ts";
import type { ShellHost, ShellProgram } from "./system.ts";

const mebibyte = 1024 * 1024;

type Programs = ShellHost["programs"];

/** Runs the container's command. As with busybox, a container without a command exits immediately. */
export function toolboxImage(container: Container, programs: Programs = {}): Promise<number> {
  const host = { ...container, programs: { ...shellPrograms, ...programs } };
  answerExec(container, host);
  container.use({ cpus: 0.001, memoryBytes: mebibyte });
  const log = lineWriter(container);
  return runCommand(host, container.command, { input: "", out: log, error: log }).finally(() => log(undefined));
}

/** Runs the program `daemon`, unless the container has another command. Flags alone are passed to the daemon. */
function runServer(container: Container, daemon: string, programs: Programs): Promise<number> {
  const [first] = container.command;
  const command = first === undefined || first.startsWith("-") ? [daemon] : container.command;
  return toolboxImage({ ...container, command }, programs);
}

/** Each request costs as much CPU time as in a slow application, so that a simple loop triggers an autoscaler. */
const cpuSecondsPerRequest = 0.03;
const meterSeconds = 5;

/** Answers requests until the container stops. */
async function listen(container: Container, port: number, answer: (request: Request) => Response): Promise<never> {
  let requests = 0;
  // Servers exit with 0 on SIGTERM.
  container.onTerminate(() => undefined);
  container.serve(port, (request) => {
    requests++;
    const response = answer(request);
    response.headers.set(servedByHeader, container.pod.uid);
    return response;
  });
  container.log(`This is a simulated ${container.image}. It listens on port ${port}.`);

  for (;;) {
    container.use({ cpus: 0.001 + (requests * cpuSecondsPerRequest) / meterSeconds, memoryBytes: 6 * mebibyte });
    requests = 0;
    await container.sleep(meterSeconds * 1000);
  }
}

/** Serves the files in `root` on port 80. */
export function webServerImage(daemon: string, root: string): Image {
  return (container) => {
    const { image, pod, nodeName, log } = container;
    const withPage = withImageFile(
      container,
      `${root}/index.html`,
      `Welcome to ${image}! I am ${pod.name} on ${nodeName}.\n`,
    );

    const answer = ({ method, url }: Request) => {
      const { pathname } = new URL(url);
      const page = withPage.readFile(root + pathname.replace(/\/$/, "/index.html"));
      const response = page === undefined ? errorPage(pathname) : new Response(page);
      log(`"${method} ${pathname}" ${response.status}`);
      return response;
    };
    return runServer(withPage, daemon, { [daemon]: () => listen(container, 80, answer) });
  };
}

/** nginx does not list a directory that has no index page. */
const errorPage = (path: string): Response =>
  path === "/" ? new Response("403 Forbidden\n", { status: 403 }) : new Response("404 Not Found\n", { status: 404 });

/** Adds a file that comes with the image, unless a volume hides it. */
function withImageFile(container: Container, path: string, text: string): Container {
  // In a new container, only mounts create directories.
  if (pathExists(container, dirname(path))) return container;
  try {
    container.writeFile(path, text);
    return container;
  } catch {
    // The root file system is read-only.
    return { ...container, readFile: (each) => (each === path ? text : container.readFile(each)) };
  }
}

/** Only opens its port. Its client programs always succeed. */
export function databaseImage(port: number, daemon: string, clients: readonly string[]): Image {
  const client: ShellProgram = ({ error }) => error("This database is simulated, and runs no commands.\n");
  return (container) =>
    runServer(container, daemon, {
      ...Object.fromEntries(clients.map((name) => [name, client])),
      [daemon]: () => listen(container, port, () => new Response()),
    });
}

/** The sample application of the Kubernetes Basics tutorial. Its response names the pod and the image's version. */
export const bootcampImage: Image = (container) => {
  const { image, pod, log } = container;
  container.writeFile(
    "server.js",
    "// The playground simulates this application. The real server.js does not run here.\n",
  );
  const page = `Hello Kubernetes bootcamp! | Running on: ${pod.name} | v=${image.endsWith(":v2") ? 2 : 1}\n`;
  let requests = 0;
  const answer = () => {
    log(`Running On: ${pod.name} | Total Requests: ${++requests}`);
    return new Response(page);
  };
  return runServer(container, "node", { node: () => listen(container, 8080, answer) });
};

/** The sample application of a Korean beginners' course, whose probe exercises depend on its port. */
export const echoImage: Image = (container) => {
  const { image, pod } = container;
  const answer = ({ url }: Request) => {
    const { pathname } = new URL(url);
    return pathname === "/" ? new Response(`Hello from ${pod.name} (${image})\n`) : errorPage(pathname);
  };
  return runServer(container, "node", { node: () => listen(container, 3000, answer) });
};

/** Response header with the pod's UID, which the diagram uses to show which pod answered. */
export const servedByHeader = "x-simulated-pod";

function answerExec(container: Container, host: ShellHost): void {
  container.onExec(async (command, input) => {
    let exitCode = 0;
    let stdout = "";
    const stderr = await captureStdout(async (error) => {
      stdout = await captureStdout(async (out) => (exitCode = await runCommand(host, command, { input, out, error })));
    });
    return { exitCode, stdout, stderr };
  });
}

const lineLengthMax = 16 * 1024;

/** Returns a function that logs complete lines. Calling it with undefined flushes the remainder. */
function lineWriter({ log }: Container): (text: string | undefined) => void {
  let rest = "";
  return (text) => {
    const lines = (rest + (text ?? "")).split("\n");
    rest = lines.pop()!;
    if (rest !== "" && (text === undefined || rest.length > lineLengthMax)) {
      lines.push(rest);
      rest = "";
    }
    for (const line of lines) log(line);
  };
}
