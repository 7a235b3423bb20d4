/** `agent run`: creates a single pod, and optionally attaches to it. */
import { undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import type { Draft } from "#api/index.ts";
import type { Container, Pod } from "#api/types/core.v1.ts";
import { parseLabels, parseKeyValueFlag } from "../../arguments/lists.ts";
import { parsePort } from "../../arguments/whole-number.ts";
import { createFlags, createObject, overridesFlag, withOverrides } from "../../changes/create-object.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import { createResultPrinter } from "../../output/result-printer.ts";
import { type CommandDefinition, defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { type FindStartFailure, attachToNewContainer } from "../inspection/new-container.ts";
import { serviceFor } from "./expose.ts";

const syntax = defineCommand("run <name> [arguments...]", "run an image in a single pod")
  .usage("NAME --image IMAGE [flags] [-- ARGUMENT...]")
  .option("--image <name>", "container image")
  .choice("--image-pull-policy <policy>", "Always, IfNotPresent or Never", ["Always", "IfNotPresent", "Never"])
  .option("--port <number>", "port that the container listens on")
  .repeatable("--env <name=value>", "environment variable; repeatable")
  .option("-l, --labels <labels>", "comma-separated labels (default: run=NAME)")
  .repeatable("--annotations <key=value>", "annotation; repeatable")
  .option("--expose", "also create a Service for --port")
  .option("--privileged", "run a privileged container")
  .with(overridesFlag)
  .choice("--restart <policy>", "Always (default), OnFailure or Never", ["Always", "OnFailure", "Never"])
  .option("--command", "use the arguments as the command, instead of passing them to the image's entrypoint")
  .option("-i, --stdin", "pass standard input to the container")
  .option("-t, --tty", "allocate a TTY")
  .option("--attach", "wait for the container and print its output (default with -i)")
  .option("--no-attach", "do not attach")
  .option("--rm", "delete the pod afterwards; needs -i or --attach")
  .option("-q, --quiet", "print only the container's output")
  .with(createFlags)
  .examples("agent run web --image nginx --port 80", "agent run -it --rm shell --image busybox --restart Never -- sh");

type Options = OptionsOf<typeof syntax, "tty" | "quiet">;

export function runCommand(findStartFailure?: FindStartFailure): CommandDefinition {
  return syntax.runs("non-destructive", (io, name, words, options) =>
    run(io, withOverrides(podOf(name, words, options), options), options, findStartFailure),
  );
}

/** Returns the container's exit code if the command is attached to it. */
async function run(io: Io, object: Draft<Pod>, options: Options, findStartFailure?: FindStartFailure): Promise<number> {
  const isAttached = options.attach ?? options.stdin ?? false;
  if (options.tty && !options.stdin) throw new UsageError("-t needs -i; use -it");
  if (!isAttached) {
    if (options.rm) throw new UsageError("--rm needs -i or --attach");
    await createObjects(io, object, options);
    return 0;
  }
  if ((options.dryRun ?? "none") !== "none") throw new UsageError("--dry-run cannot be used with -i or --attach");
  const session = await openSession(io, options);
  const pod = await createObjects({ ...io, out: () => undefined }, object, options, session);
  const { name = "", namespace } = pod.metadata;
  try {
    return await attachToNewContainer(
      io,
      session,
      { pod, container: pod.spec?.containers[0]?.name ?? name },
      options,
      findStartFailure,
    );
  } finally {
    if (options.rm) {
      // Ctrl-C has aborted the first session's requests.
      const { client } = await openSession({ ...io, signal: AbortSignal.timeout(cleanupMs) }, options);
      await undefinedIfNotFound(client.delete(resourceReferences.pods, { name, namespace }));
      if (!options.quiet) io.out(`pod "${name}" deleted from ${namespace} namespace\n`);
      if (options.expose) await undefinedIfNotFound(client.delete(resourceReferences.services, { name, namespace }));
    }
  }
}

const cleanupMs = 10_000;

/** Creates the pod, and its Service for `--expose`. */
async function createObjects(io: Io, object: Draft<Pod>, options: Options, session?: Session): Promise<Draft<Pod>> {
  const { expose, port, labels } = options;
  if (expose && port === undefined) throw new UsageError("--expose needs --port");
  const creation = { command: "run", session, print: await createResultPrinter(io, options) };
  const pod = await createObject(io, options, { ...creation, object });
  if (expose) {
    const service = serviceFor(object, { port });
    if (labels === undefined) delete service.metadata.labels;
    await createObject(io, options, { ...creation, object: service });
  }
  return pod;
}

/** `[REGISTRY/]REPOSITORY[:TAG][@DIGEST]`. The API server accepts any text, and the pod would then never start. */
const imagePattern = /^([\w.:[\]-]+\/)?[a-z\d][a-z\d._/-]*(:\w[\w.-]*)?(@\w+:[\da-f]+)?$/;

function podOf(name: string, words: readonly string[], options: Options): Draft<Pod> {
  const { image, imagePullPolicy, port, stdin, tty, restart: restartPolicy = "Always" } = options;
  if (image === undefined) throw new UsageError(`specify an image: agent run ${name} --image nginx`);
  if (!imagePattern.test(image))
    throw new UsageError(`${JSON.stringify(image)} is not an image name such as nginx:1.29`);
  const annotations = options.annotations.map((text) => parseKeyValueFlag("--annotations", text));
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
    ...(options.privileged && { securityContext: { privileged: true } }),
    resources: {},
  };
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      name,
      labels: options.labels === undefined ? { run: name } : parseLabels("--labels", options.labels),
      ...(annotations.length > 0 && { annotations: Object.fromEntries(annotations) }),
    },
    spec: { containers: [container], restartPolicy, dnsPolicy: "ClusterFirst" },
    status: {},
  };
}
