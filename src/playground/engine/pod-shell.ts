/**
 * Imitates the interactive shells of `kubectl exec -it POD -- sh` and `kubectl run -it NAME -- sh`. The terminal has no
 * live standard input, so each line that the user types runs as a separate `kubectl exec`.
 */
import type { ShellStreams } from "../shell/index.ts";

/** Runs a kubectl command, and returns its exit code. */
type Kubectl = (args: readonly string[], streams: ShellStreams) => Promise<number>;

export interface PodShell {
  run(
    line: string,
    kubectl: Kubectl,
    streams: ShellStreams,
  ): Promise<{ readonly exitCode: number; readonly isClosed: boolean }>;
}

const interactiveFlag = /^(-it|-ti|-i|-t|--stdin|--tty)$/;

/**
 * @returns the shell; an exit code if it could not be opened; or undefined if the arguments do not ask for an
 *   interactive shell
 */
export async function openPodShell(
  args: readonly string[],
  kubectl: Kubectl,
  streams: ShellStreams,
): Promise<PodShell | number | undefined> {
  const isShell = /^(\/bin\/)?(ba|a)?sh$/.test(args.at(-1) ?? "");
  const isInteractive = streams.input === "" && args.some((word) => interactiveFlag.test(word));
  const end = args.at(-2) === "--" ? -2 : -1;
  const [command, ...words] = args.slice(0, end).filter((word) => !interactiveFlag.test(word) && word !== "--rm");
  if (!isShell || !isInteractive || words.includes("--") || (command !== "exec" && command !== "run")) return undefined;
  const target = command === "exec" ? words : await startPod(words, kubectl, streams);
  if (typeof target === "number") return target;
  const check = (run: Kubectl, { error }: ShellStreams) =>
    run(["exec", ...target, "--", "true"], { input: "", out: error, error });
  const failure = await check(kubectl, streams);
  if (failure !== 0) return failure;
  streams.out('Commands now run in the container. Type "exit" to leave it.\n');
  return {
    async run(line, run, lineStreams) {
      const isExit = /^exit\b/.test(line);
      const exitCode = isExit ? 0 : await run(["exec", ...target, "--", "sh", "-c", line], lineStreams);
      // A failure may mean that the pod is gone.
      const isClosed =
        isExit ||
        (exitCode !== 0 && exitCode !== 130 && (await check(run, { ...lineStreams, error: () => undefined })) !== 0);
      if (isClosed) lineStreams.out("You have left the container.\n");
      if (isClosed && args.includes("--rm")) await run(["delete", ...target, "--now", "--no-wait"], lineStreams);
      return { exitCode, isClosed };
    },
  };
}

/** Starts an idle pod. Returns the arguments that identify it, or an exit code. */
async function startPod(
  flags: readonly string[],
  kubectl: Kubectl,
  streams: ShellStreams,
): Promise<readonly string[] | number> {
  let json = "";
  const out = (text: string) => (json += text);
  const failure = await kubectl(["run", ...flags, "-o", "json", "--", "sh", "-c", "sleep infinity"], {
    ...streams,
    out,
  });
  if (failure !== 0) return failure;
  const { name, namespace } = (JSON.parse(json) as { metadata: { name: string; namespace: string } }).metadata;
  const target = [`pod/${name}`, "-n", namespace];
  const timeout = await kubectl(["wait", ...target, "--for=condition=Ready"], { ...streams, out: () => undefined });
  return timeout === 0 ? target : timeout;
}
