/** Simulations of public images. Nothing from the real images runs; these functions do only what the lessons need. */
import type { ClusterOptions, Container, Image } from "#lab/library/public.ts";
import { shellPrograms } from "./programs.ts";
import { captureStdout, runCommand } from "./shell.ts";
import type { ShellStreams } from "./system.ts";

const mebibyte = 1024 * 1024;

/** Runs the container's command. As with busybox, a container without a command exits immediately. */
export const toolboxImage: Image = (container) => {
  answerExec(container);
  container.use({ cpus: 0.001, memoryBytes: mebibyte });
  const log = lineWriter(container);
  return runIn(container, container.command, { input: "", out: log, error: log }).finally(() => log(undefined));
};

/** Each request costs as much CPU time as in a slow application, so that a simple loop triggers an autoscaler. */
const cpuSecondsPerRequest = 0.03;
const meterSeconds = 5;

const nginx: Image = async (container) => {
  const { image, pod, nodeName, log, readFile } = container;
  if (/^(\/bin\/)?(ba)?sh$/.test(container.command[0] ?? "")) return toolboxImage(container);
  answerExec(container);
  log(`This is a simulated ${image}. It listens on port 80.`);
  let requests = 0;
  container.serve(80, ({ method, url }) => {
    const { pathname } = new URL(url);
    const file = readFile(`/usr/share/nginx/html${pathname.replace(/\/$/, "/index.html")}`);
    const page = file ?? (pathname === "/" ? `Welcome to ${image}! I am ${pod.name} on ${nodeName}.\n` : undefined);
    const status = page === undefined ? 404 : 200;
    requests++;
    log(`"${method} ${pathname}" ${status}`);
    return new Response(page ?? "404 Not Found\n", { status, headers: { [servedByHeader]: pod.uid } });
  });
  for (;;) {
    container.use({ cpus: 0.001 + (requests * cpuSecondsPerRequest) / meterSeconds, memoryBytes: 6 * mebibyte });
    requests = 0;
    await container.sleep(meterSeconds * 1000);
  }
};

/** The sample application of the Kubernetes Basics tutorial. Its response names the pod and the image's version. */
const bootcamp: Image = async (container) => {
  const { image, pod, log } = container;
  answerExec(container);
  container.use({ cpus: 0.001, memoryBytes: 10 * mebibyte });
  container.writeFile(
    "server.js",
    "// The playground simulates this application. The real server.js does not run here.\n",
  );
  log(`This is a simulated ${image}. It listens on port 8080.`);
  const page = `Hello Kubernetes bootcamp! | Running on: ${pod.name} | v=${image.endsWith(":v2") ? 2 : 1}\n`;
  let requests = 0;
  container.serve(8080, () => {
    log(`Running On: ${pod.name} | Total Requests: ${++requests}`);
    return new Response(page, { headers: { [servedByHeader]: pod.uid } });
  });
};

/** Response header with the pod's UID, which the diagram uses to show which pod answered. */
export const servedByHeader = "x-simulated-pod";

export const playgroundImages: ClusterOptions["images"] = {
  nginx,
  // The rollback lesson needs a tag that does not exist.
  "nginx:9.99": "missing",
  busybox: toolboxImage,
  alpine: toolboxImage,
  debian: toolboxImage,
  ubuntu: toolboxImage,
  "curlimages/curl": toolboxImage,
  "gcr.io/google-samples/kubernetes-bootcamp": bootcamp,
  // The tutorial rolls back from this tag.
  "gcr.io/google-samples/kubernetes-bootcamp:v10": "missing",
  "docker.io/jocatalin/kubernetes-bootcamp": bootcamp,
  "jocatalin/kubernetes-bootcamp": bootcamp,
};

function answerExec(container: Container): void {
  container.onExec(async (command, input) => {
    let exitCode = 0;
    let stdout = "";
    const stderr = await captureStdout(async (error) => {
      stdout = await captureStdout(async (out) => (exitCode = await runIn(container, command, { input, out, error })));
    });
    return { exitCode, stdout, stderr };
  });
}

const runIn = (container: Container, command: readonly string[], streams: ShellStreams): Promise<number> =>
  runCommand({ ...container, programs: shellPrograms }, command, streams);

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
