/** The Docker operations behind `agent local`. */
import { Readable, Writable } from "node:stream";
import type Docker from "dockerode";
import { UsageError } from "#cli/index.ts";
import { untilAborted } from "#lib/base/index.ts";
import {
  awaitProgress,
  dockerErrorMessage,
  ignoreStatusCodes,
  importImage,
  openStream,
} from "#node/runtime/docker/io.ts";
import { connectToUserDocker } from "#cli/commands/index.ts";
import { clusterLabel, type LocalCluster, nodeContainerOptions, prefixedClusterName } from "./plan.ts";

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
    await container.start();
    const logs = await openStream(this.#api, `/containers/${container.id}/logs?`, {
      follow: true,
      stdout: true,
      stderr: true,
    });
    const output = await this.#read(logs, { signal, isEnough: (text) => text.includes(" is ready after ") });
    if (!output.includes(" is ready after ")) throw new UsageError(`node ${number} failed to start:\n${output.trim()}`);
  }

  /** Runs `agent` in the first node and returns its output. */
  async ask(name: string, words: readonly string[], signal: AbortSignal): Promise<string> {
    const options = { Cmd: ["/usr/bin/agent", ...words], AttachStdout: true, AttachStderr: true };
    const exec = await this.#api.getContainer(`${prefixedClusterName(name)}-1`).exec(options);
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

const filtersOf = (name: string | undefined) => ({
  label: [name === undefined ? clusterLabel : `${clusterLabel}=${name}`],
});
