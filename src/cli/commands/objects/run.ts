/** `agent run`: creates a single pod, and optionally attaches to it. */
import { undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import type { Container, Pod } from "#api/types/core.v1.ts";
import { parseLabels, parseKeyValueFlag } from "../../arguments/lists.ts";
import { parsePort } from "../../arguments/whole-number.ts";
import { createFlags, createObject } from "../../changes/create-object.ts";
import { openSession } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import { type CommandDefinition, defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { type FindStartFailure, attachToNewContainer } from "../inspection/new-container.ts";

const syntax = defineCommand("run <name> [arguments...]", "run an image in a single pod")
  .usage("NAME --image IMAGE [flags] [-- ARGUMENT...]")
  .option("--image <name>", "container image")
  .choice("--image-pull-policy <policy>", "Always, IfNotPresent or Never", ["Always", "IfNotPresent", "Never"])
  .option("--port <number>", "port that the container listens on")
  .repeatable("--env <name=value>", "environment variable; repeatable")
  .option("-l, --labels <labels>", "comma-separated labels (default: run=NAME)")
  .choice("--restart <policy>", "Always (default), OnFailure or Never", ["Always", "OnFailure", "Never"])
  .option("--command", "use the arguments as the command, instead of passing them to the image's entrypoint")
  .option("-i, --stdin", "pass standard input to the container")
  .option("-t, --tty", "allocate a TTY")
  .option("--attach", "wait for the container and print its output (default with -i)")
  .option("--rm", "delete the pod afterwards; needs -i or --attach")
  .option("-q, --quiet", "print only the container's output")
  .with(createFlags)
  .examples("agent run web --image nginx --port 80", "agent run -it --rm shell --image busybox --restart Never -- sh");

type Options = OptionsOf<typeof syntax, "tty" | "quiet">;

export function runCommand(findStartFailure?: FindStartFailure): CommandDefinition {
  return syntax.runs((io, name, words, options) => run(io, podOf(name, words, options), options, findStartFailure));
}

/** Returns the container's exit code if the command is attached to it. */
async function run(io: Io, object: Pod, options: Options, findStartFailure?: FindStartFailure): Promise<number> {
  const isAttached = options.attach ?? options.stdin ?? false;
  if (options.tty && !options.stdin) throw new UsageError("-t needs -i; use -it");
  if (!isAttached) {
    if (options.rm) throw new UsageError("--rm needs -i or --attach");
    await createObject(io, options, { object, command: "run" });
    return 0;
  }
  if ((options.dryRun ?? "none") !== "none") throw new UsageError("--dry-run cannot be used with -i or --attach");
  const session = await openSession(io, options);
  const pod = await createObject({ ...io, out: () => undefined }, options, { object, command: "run", session });
  const { name = "", namespace } = pod.metadata;
  try {
    return await attachToNewContainer(io, session, { pod, container: name }, options, findStartFailure);
  } finally {
    if (options.rm) {
      // Ctrl-C has aborted the first session's requests.
      const { client } = await openSession({ ...io, signal: AbortSignal.timeout(cleanupMs) }, options);
      await undefinedIfNotFound(client.delete(resourceReferences.pods, { name, namespace }));
      if (!options.quiet) io.out(`pod "${name}" deleted from ${namespace} namespace\n`);
    }
  }
}

const cleanupMs = 10_000;

function podOf(name: string, words: readonly string[], options: Options): Pod {
  const { image, imagePullPolicy, port, stdin, tty, restart: restartPolicy = "Always" } = options;
  if (image === undefined) throw new UsageError(`specify an image: agent run ${name} --image nginx`);
  const env = options.env.map((text) => parseKeyValueFlag("--env", text)).map(([key, value]) => ({ name: key, value }));
  const container: Container = {
    name,
    image,
    ...(imagePullPolicy && { imagePullPolicy }),
    ...(words.length > 0 && { [options.command ? "command" : "args"]: [...words] }),
    ...(port !== undefined && { ports: [{ containerPort: parsePort("--port", port) }] }),
    ...(env.length > 0 && { env }),
    ...(stdin && { stdin, stdinOnce: true }),
    ...(tty && { tty }),
    resources: {},
  };
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, labels: options.labels === undefined ? { run: name } : parseLabels("--labels", options.labels) },
    spec: { containers: [container], restartPolicy, dnsPolicy: "ClusterFirst" },
    status: {},
  };
}
