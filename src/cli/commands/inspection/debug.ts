/** `agent debug`: starts a debugging container in a running pod, in a copy of a pod, or on a node. */
import { resourceReferences } from "#api/client/index.ts";
import { allContainersOf } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { resolveTargetPod } from "../../arguments/pod-target.ts";
import { debugCopyOfPod, debugContainer, type DebugFlags, nodeDebugPod } from "../../changes/debug-pods.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import { formatUserCommand } from "../../output/text.ts";
import { type CommandDefinition, defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { type FindStartFailure, attachToNewContainer } from "./new-container.ts";

const syntax = defineCommand(
  "debug <pod> [command...]",
  "start a debugging container in a pod or on a node",
  "Start a debugging container in a running pod, in a copy of a pod, or on a node. A node's files are mounted at /host.",
)
  .usage("[flags] POD|node/NAME [-- COMMAND [ARGUMENT...]]")
  .option("--image <name>", "image for the debugging container")
  .choice("--image-pull-policy <policy>", "Always, IfNotPresent or Never", ["Always", "IfNotPresent", "Never"])
  .option("-c, --container <name>", "name of the new container, or of the container to change in the copy")
  .option("--target <container>", "share this container's process namespace")
  .option("-i, --stdin", "pass standard input to the container")
  .option("-t, --tty", "allocate a TTY")
  .option("--attach", "wait for the container and attach to it (default with -i)")
  .option("--no-attach", "do not attach")
  .repeatable("--env <name=value>", "environment variable; repeatable")
  .option("--arguments-only", "pass the command as arguments to the image's entrypoint")
  .choice("--profile <name>", "general (default), baseline, restricted, netadmin or sysadmin", [
    "general",
    "baseline",
    "restricted",
    "netadmin",
    "sysadmin",
  ])
  .option("--copy-to <name>", "create a copy of the pod; with --image or -c, it has no labels and probes")
  .repeatable("--set-image <container=image>", "change a container's image in the copy; * for all containers")
  .option("--same-node", "run the copy on the same node as the pod")
  .option("--share-processes", "share one process namespace between the copy's containers (default)")
  .option("--no-share-processes", "do not share a process namespace")
  .option("-q, --quiet", "print only the container's output")
  .kubectlConnected()
  .examples(
    "agent debug -it web-1 --image busybox --target web",
    "agent debug -it web-1 --copy-to web-copy -c web -- sh",
    "agent debug -it node/n1 --image busybox",
  );

type Options = OptionsOf<typeof syntax, keyof DebugFlags>;

export function debugCommand(findStartFailure?: FindStartFailure): CommandDefinition {
  return syntax.runs("non-destructive", (io, target, command, options) =>
    debug(io, target, command, options, findStartFailure),
  );
}

const { pods, nodes } = resourceReferences;
const asKubectl = { fieldManager: "kubectl" };

interface Started {
  readonly pod: Pod;
  /** Absent if the copy only changes images. */
  readonly container?: string;
}

async function debug(
  io: Io,
  target: string,
  command: readonly string[],
  options: Options,
  findStartFailure: FindStartFailure | undefined,
): Promise<number> {
  const { image, copyTo, container: named, setImage } = options;
  if (image === undefined && !(copyTo && (named !== undefined || setImage.length > 0))) {
    throw new UsageError("specify an image: agent debug -it web-1 --image busybox");
  }
  if (copyTo === undefined && setImage.length > 0) throw new UsageError("--set-image needs --copy-to");
  if (copyTo !== undefined && options.target)
    throw new UsageError("a copy already shares its process namespace; omit --target");
  if (options.tty && !options.stdin) throw new UsageError("-t needs -i; use -it");
  const session = await openSession(io, options);
  const node = /^(?:no|nodes?)\/(.+)$/.exec(target)?.[1];
  const { pod, container } =
    node === undefined
      ? await startInPod(io, session, await resolveTargetPod(io, session, target), command, options)
      : await startOnNode(io, session, node, command, options);
  const { name = "" } = pod.metadata;
  if (node !== undefined || copyTo !== undefined) {
    if (io.interactive)
      io.error(
        `The pod is kept until you run: ${formatUserCommand(`agent delete pod ${name} -n ${session.namespace}`)}\n`,
      );
  }
  if (container === undefined || !(options.attach ?? options.stdin)) return 0;
  return attachToNewContainer(io, session, { pod, container }, options, findStartFailure);
}

const suffix = () => crypto.randomUUID().slice(0, 5);

async function startInPod(
  io: Io,
  { client }: Session,
  pod: Pod,
  command: readonly string[],
  options: Options,
): Promise<Started> {
  const { copyTo, target: targetContainerName, image } = options;
  const { name = "", namespace } = pod.metadata;
  const container = options.container ?? (image === undefined ? undefined : `debugger-${suffix()}`);
  if (container !== options.container && !options.quiet) io.error(`Defaulting debug container name to ${container}.\n`);
  const added = container === undefined ? undefined : debugContainer(container, command, options);
  if (copyTo !== undefined)
    return { pod: await client.create(pods, debugCopyOfPod(pod, copyTo, added, options), asKubectl), container };
  if (allContainersOf(pod.spec).some((each) => each.name === container)) {
    throw new UsageError(`pod ${name} has a container ${container} already; use "agent attach" to connect to it`);
  }
  const patch = { spec: { ephemeralContainers: [{ ...added, targetContainerName }] } };
  const write = { type: "strategic", subresource: "ephemeralcontainers" } as const;
  return { pod: await client.patch(pods, { name, namespace }, patch, write), container };
}

async function startOnNode(
  io: Io,
  session: Session,
  node: string,
  command: readonly string[],
  options: Options,
): Promise<Started> {
  const { container = "debugger" } = options;
  if (options.copyTo ?? options.target) throw new UsageError("--copy-to and --target are for pods, not for nodes");
  await session.client.get(nodes, { name: node }); // throws NotFound
  const metadata = {
    name: `node-debugger-${node.slice(0, 40).replace(/\W+$/, "")}-${suffix()}`,
    namespace: session.namespace,
  };
  if (!options.quiet) io.out(`Creating debugging pod ${metadata.name} with container ${container} on node ${node}.\n`);
  const pod = nodeDebugPod(node, metadata, debugContainer(container, command, options), options);
  return { pod: await session.client.create(pods, pod, asKubectl), container };
}
