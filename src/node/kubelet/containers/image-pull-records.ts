/**
 * Tracks images that were pulled with a pull secret (KEP-2535). Only pods with that secret may use the cached image.
 * Other pods must pull, so that the registry checks their access. Images without a record, such as public or manually
 * loaded ones, are open to all pods.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/images/pullmanager
 */
import * as v from "valibot";
import { KeyedLock } from "#lib/base/index.ts";
import { dictionary, tryDecodeJson } from "#lib/base/schema/index.ts";
import type { ImageService } from "#node/runtime/index.ts";
import type { KubeletHost } from "../host.ts";

export interface ImagePullRecordsOptions {
  readonly host: KubeletHost;
  readonly images: Pick<ImageService, "status" | "list">;
  readonly file: string;
}

const imagePullRecordsSchema = v.object({
  /** UIDs of the pull secrets, by image ID. */
  secrets: dictionary(v.array(v.string())),
  /** References of authenticated pulls in progress. After a crash, their images are treated as private. */
  pulling: v.array(v.string()),
});
type Records = v.InferOutput<typeof imagePullRecordsSchema>;

/** Maximum secrets recorded per image. A pod whose secret was dropped pulls again. */
const secretsMax = 100;

export class ImagePullRecords {
  readonly #options: ImagePullRecordsOptions;
  readonly #writes = new KeyedLock();
  #records: Promise<Records> | undefined;

  constructor(options: ImagePullRecordsOptions) {
    this.#options = options;
  }

  async mayUse(imageId: string, secretUids: readonly string[]): Promise<boolean> {
    const { secrets, pulling } = await this.#load();
    const arriving = await Promise.all(pulling.map((reference) => this.#options.images.status(reference)));
    const allowed = secrets[imageId];
    return allowed ? allowed.some((uid) => secretUids.includes(uid)) : !arriving.some((each) => each?.id === imageId);
  }

  /**
   * Runs `pull`, which returns the image ID, and records who may use the image. `secretUids` is empty for an anonymous
   * pull. `signal` is the one that aborts `pull`.
   */
  async record(
    reference: string,
    secretUids: readonly string[],
    pull: () => Promise<string>,
    signal?: AbortSignal,
  ): Promise<void> {
    const { secrets, pulling } = await this.#load();
    if (secretUids.length === 0) {
      const id = await pull();
      if (!secrets[id]) return;
      delete secrets[id];
      return this.#save();
    }
    const before = await this.#options.images.status(reference);
    const wasOpen = before && (await this.mayUse(before.id, []));
    pulling.push(reference);
    try {
      await this.#save();
      const id = await pull();
      if (wasOpen && id === before.id) return;
      secrets[id] = [...new Set([...secretUids, ...(secrets[id] ?? [])])].slice(0, secretsMax);
    } catch (error) {
      // The image may have arrived just as the pull was aborted. The next pod must then pull it again.
      const after = signal?.aborted ? await this.#options.images.status(reference) : undefined;
      if (after && after.id !== before?.id) secrets[after.id] ??= [];
      throw error;
    } finally {
      pulling.splice(pulling.indexOf(reference), 1);
      await this.#save();
    }
  }

  #load(): Promise<Records> {
    this.#records ??= this.#read();
    this.#records.catch(() => (this.#records = undefined));
    return this.#records;
  }

  async #read(): Promise<Records> {
    const { host, images, file } = this.#options;
    const bytes = await host.readFile(file);
    if (bytes === undefined) return { secrets: {}, pulling: [] };
    const present = await images.list();
    const saved = tryDecodeJson(imagePullRecordsSchema, bytes);
    const interrupted = await Promise.all((saved?.pulling ?? []).map((reference) => images.status(reference)));
    const secrets = present.flatMap(({ id, repoDigests }): [string, string[]][] => {
      // If the file is corrupt, every image from a registry must be verified by pulling again.
      const isUnknown = saved ? interrupted.some((each) => each?.id === id) : repoDigests.length > 0;
      const known = saved?.secrets[id] ?? (isUnknown ? [] : undefined);
      return known ? [[id, [...known]]] : [];
    });
    return { secrets: Object.fromEntries(secrets), pulling: [] };
  }

  #save(): Promise<void> {
    const { host, file } = this.#options;
    return this.#writes.run(file, async () => host.writeFile(file, JSON.stringify(await this.#load()), 0o600));
  }
}
