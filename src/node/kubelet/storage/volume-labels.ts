/** The label beside a volume's directory says whose files these are, and how old, without asking the cluster. */
import { dirname } from "node:path/posix";
import { equalJson, KeyedLock } from "#lib/base/index.ts";
import type { KubeletHost } from "../host.ts";
import {
  localParentsOf,
  parseVolumeMetadata,
  siblingPath,
  type VolumeMetadata,
  volumeMetadataBytesMax,
} from "./local-directories.ts";

export interface VolumeLabelsOptions {
  readonly host: KubeletHost;
  /** The kubelet's state directory. */
  readonly directory: string;
}

/** Each method takes the path of the volume's directory. */
export class VolumeLabels {
  readonly #options: VolumeLabelsOptions;
  readonly #locks = new KeyedLock();

  constructor(options: VolumeLabelsOptions) {
    this.#options = options;
  }

  async read(path: string): Promise<VolumeMetadata> {
    return parseVolumeMetadata(await this.#options.host.readFile(siblingPath(path, "label"), volumeMetadataBytesMax));
  }

  /** The label does not change while `action` runs. */
  hold<T>(path: string, action: (label: VolumeMetadata) => Promise<T>): Promise<T> {
    return this.#locks.run(path, async () => action(await this.read(path)));
  }

  change(path: string, nextOf: (label: VolumeMetadata) => VolumeMetadata | Promise<VolumeMetadata>): Promise<void> {
    return this.hold(path, async (label) => {
      const next = await nextOf(label);
      if (!equalJson(label, next))
        await this.#options.host.writeFile(siblingPath(path, "label"), JSON.stringify(next), 0o600);
    });
  }

  /** Returns the claims that the directories were last mounted for, as `namespace/name`. Skips paths of other kinds. */
  async claimsOf(paths: readonly string[]): Promise<readonly string[]> {
    const parents = localParentsOf(this.#options.directory, "localVolumes");
    const labels = paths.filter((path) => parents.includes(dirname(path))).map((path) => this.read(path));
    return (await Promise.all(labels)).flatMap(({ claim }) => claim ?? []);
  }
}
