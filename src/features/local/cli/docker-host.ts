/** The Docker operations behind `agent local`. */
import { Readable, Writable } from "node:stream";
import type Docker from "dockerode";
import { UsageError } from "#cli/index.ts";
import { formatUserCommand } from "#cli/output/index.ts";
import { untilAborted } from "#lib/base/index.ts";
import {
  awaitProgress,
  dockerErrorMessage,
  ignoreStatusCodes,
  importImage,
  openStream,
} from "#node/runtime/docker/io.ts";
import { connectToUserDocker } from "#cli/commands/index.ts";
import {
  clusterLabel,
  type LocalCluster,
  nodeContainerOptions,
  nodeRestartPolicy,
  prefixedClusterName,
} from "./plan.ts";

/** Docker's status code for a container that is already in the requested state. */
const notModified = 304;
const operationMsMax = 5 * 60_000;

type AwaitReady = (signal: AbortSignal) => Promise<void>;

export class DockerHost {
  readonly #api: Docker;

  private constructor(api: Docker) {
    this.#api = api;
  }

  /** Throws UsageError if no daemon responds. */
  static async connect(): Promise<DockerHost> {
    return new DockerHost(await connectToUserDocker());
  }

  /** Lists the nodes of one cluster, or of all clusters if `name` is omitted. */
  nodes(name?: string): Promise<Docker.ContainerInfo[]> {
    return this.#api.listContainers({ all: true, filters: filtersOf(name) });
  }

  /** A cluster whose containers were removed by hand still has its data. */
  async has(name: string): Promise<boolean> {
    const { containers, volumes, networks } = await this.#partsOf(name);
    return containers.length + volumes.length + networks.length > 0;
  }

  async #partsOf(name: string) {
    const filters = filtersOf(name);
    const [containers, { Volumes }, networks] = await Promise.all([
      this.nodes(name),
      this.#api.listVolumes({ filters }),
      this.#api.listNetworks({ filters }),
    ]);
    return { containers, volumes: Volumes ?? [], networks };
  }

  importImage(image: string, rootfsTar: AsyncIterable<Uint8Array>): Promise<void> {
    return importImage(this.#api, image, rootfsTar);
  }

  async buildImage(image: string, contextTar: AsyncIterable<Uint8Array>): Promise<void> {
    await awaitProgress(this.#api, await this.#api.buildImage(Readable.from(contextTar), { t: image }));
  }

  /** Pulls the image unless it is present. Throws UsageError on failure. */
  async ensureImage(image: string): Promise<string> {
    if (await this.hasImage(image)) return image;
    try {
      await awaitProgress(this.#api, await this.#api.pull(image));
    } catch (error) {
      const remedy = 'fetch it with "docker pull" or "docker load", or specify another with --image';
      throw new UsageError(`the image ${image} cannot be pulled: ${dockerErrorMessage(error)}; ${remedy}`, {
        cause: error,
      });
    }
    return image;
  }

  async hasImage(image: string): Promise<boolean> {
    return (await ignoreStatusCodes([404], this.#api.getImage(image).inspect())) !== undefined;
  }

  /**
   * Returns the subnet. Docker allows static addresses only in an explicit subnet, so this first creates a temporary
   * network to find a free subnet.
   */
  async createNetwork(name: string): Promise<string> {
    const options = { Name: prefixedClusterName(name), CheckDuplicate: true, Labels: { [clusterLabel]: name } };
    const probe = await this.#api.createNetwork(options);
    const { IPAM } = await probe.inspect();
    await probe.remove();
    const Subnet = IPAM!.Config!.find((each) => each["Subnet"]?.includes("."))!["Subnet"]!;
    await this.#api.createNetwork({ ...options, IPAM: { Driver: "default", Config: [{ Subnet }] } });
    return Subnet;
  }

  /** Waits until the node is ready. If the node exits first, throws an error with the node's output. */
  async startNode(
    cluster: LocalCluster,
    number: number,
    { token, signal }: { token?: string; signal: AbortSignal },
  ): Promise<void> {
    const container = await this.#api.createContainer(nodeContainerOptions(cluster, number, token));
    const awaitReady = await this.#launch(container);
    await awaitReady(signal);
  }

  /** Starts the stopped nodes, and waits until they are ready. */
  async start(name: string, interrupt: AbortSignal): Promise<void> {
    const signal = withDeadline(interrupt);
    const waits: AwaitReady[] = [];
    for (const { Id, State } of await this.#requireNodes(name)) {
      const container = this.#api.getContainer(Id);
      if (State !== "running") waits.push(await this.#launch(container));
      await container.update({ RestartPolicy: nodeRestartPolicy });
    }

    // A server needs a quorum to become ready, so wait only after all nodes have started.
    for (const awaitReady of waits) await awaitReady(signal);
  }

  /** Stops the pods gracefully, and then the nodes. */
  async stop(name: string, interrupt: AbortSignal): Promise<void> {
    const signal = withDeadline(interrupt);
    const nodes = await this.#requireNodes(name);
    await Promise.all(nodes.map((node) => this.#stopNode(node, signal)));
  }

  async #stopNode({ Id, State }: Docker.ContainerInfo, signal: AbortSignal): Promise<void> {
    const container = this.#api.getContainer(Id);
    if (State === "running") {
      // Docker would restart the container when the agent exits.
      await container.update({ RestartPolicy: { Name: "no" } });
      // This command dies with the container, so its exit code means nothing.
      const exec = await container.exec(agentExecOptions(["stop"]));
      await this.#read(await exec.start({}), { signal });
    }
    await ignoreStatusCodes([notModified], container.stop());
  }

  /** Node 1 comes first, so that a port conflict starts no other node. Throws UsageError if there are no nodes. */
  async #requireNodes(name: string): Promise<Docker.ContainerInfo[]> {
    const nodes = await this.nodes(name);
    if (nodes.length > 0) return nodes.sort((a, b) => a.Names.join().localeCompare(b.Names.join()));
    throw new UsageError(
      `there is no cluster ${name}; "${formatUserCommand("agent local list")}" shows those that exist, ` +
        `and "${formatUserCommand("agent local create")}" creates one`,
    );
  }

  async #launch(container: Docker.Container): Promise<AwaitReady> {
    // Skip the log of earlier runs. For a new container, FinishedAt is in the year 1.
    const { Config, State } = await container.inspect();
    const since = (Math.max(0, Date.parse(State.FinishedAt)) / 1000).toFixed(3);
    await ignoreStatusCodes([notModified], container.start());

    return async (signal) => {
      const options = { since, follow: true, stdout: true, stderr: true };
      const logs = await openStream(this.#api, `/containers/${container.id}/logs?`, options);

      const isReady = (text: string) => text.includes(" is ready after ");
      const output = await this.#read(logs, { signal, isEnough: isReady });
      if (!isReady(output)) throw new UsageError(`the node ${Config.Hostname} failed to start:\n${output.trim()}`);
    };
  }

  /** Runs `agent` in the first node and returns its output. */
  async ask(name: string, words: readonly string[], signal: AbortSignal): Promise<string> {
    const exec = await this.#api.getContainer(`${prefixedClusterName(name)}-1`).exec(agentExecOptions(words));
    let errors = "";
    const output = await this.#read(await exec.start({}), { signal, onError: (text) => (errors += text) });
    if ((await exec.inspect()).ExitCode)
      throw new UsageError(`"agent ${words.join(" ")}" failed in the node: ${errors.trim()}`);
    return output;
  }

  /** Reads a multiplexed Docker stream. Without `onError`, the result includes stderr. */
  #read(
    stream: NodeJS.ReadableStream & { destroy(): void },
    {
      signal,
      isEnough,
      onError,
    }: { signal: AbortSignal; isEnough?: (text: string) => boolean; onError?: (text: string) => void },
  ): Promise<string> {
    const { promise, resolve, reject } = Promise.withResolvers<string>();
    let text = "";
    const sink = (take: (more: string) => unknown) =>
      new Writable({
        write: (chunk: Buffer, _, done) => {
          take(chunk.toString());
          done();
        },
      });
    const take = (more: string) => {
      text += more;
      if (isEnough?.(text)) resolve(text);
    };
    this.#api.modem.demuxStream(stream, sink(take), sink(onError ?? take));
    stream.on("end", () => resolve(text)).on("error", reject);
    return untilAborted(promise, signal).finally(() => stream.destroy()) as Promise<string>;
  }

  /** Removes the nodes with all of their data. */
  async remove(name: string): Promise<void> {
    const { containers, volumes, networks } = await this.#partsOf(name);
    await Promise.all(
      containers.map(({ Id }) => ignoreStatusCodes([404], this.#api.getContainer(Id).remove({ force: true }))),
    );
    await Promise.all([
      ...volumes.map(({ Name }) => ignoreStatusCodes([404], this.#api.getVolume(Name).remove())),
      ...networks.map(({ Id }) => ignoreStatusCodes([404], this.#api.getNetwork(Id).remove())),
    ]);
  }
}

/** Limits the time to start or stop a cluster. */
export const withDeadline = (signal: AbortSignal): AbortSignal =>
  AbortSignal.any([signal, AbortSignal.timeout(operationMsMax)]);

export const isPortConflict = (message: string): boolean =>
  /already (allocated|in use)/.test(message) && /bind/i.test(message);

const agentExecOptions = (words: readonly string[]) => ({
  Cmd: ["/usr/bin/agent", ...words],
  AttachStdout: true,
  AttachStderr: true,
});

const filtersOf = (name: string | undefined) => ({
  label: [name === undefined ? clusterLabel : `${clusterLabel}=${name}`],
});
