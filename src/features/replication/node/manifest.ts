/**
 * Names the snapshots that form a standby's copy of one replication. It changes only after the new snapshots are on disk,
 * so an interrupted transfer leaves the previous copy intact.
 */
import * as v from "valibot";
import pLimit from "p-limit";
import { equalJson } from "#lib/base/index.ts";
import { type Infer, tryDecodeJson } from "#lib/base/schema/index.ts";
import type { KubeletExtensionContext } from "#node/kubelet/public.ts";
import { volumeSnapshotSchema } from "../api/index.ts";
import type { ReplicationHost } from "./host.ts";

const manifestSchema = v.object({
  /** That of the oldest snapshot. */
  copyTime: v.string(),
  snapshots: v.array(
    v.object({
      ...volumeSnapshotSchema.entries,
      copyTime: v.optional(v.string()),
      /** An upper bound. */
      sizeBytes: v.number(),
      /** The cluster that has last confirmed the snapshot. */
      clusterId: v.optional(v.string()),
      /** For the directories that are made from the snapshot. */
      label: v.optional(v.object({ claim: v.string(), capacityBytes: v.number() })),
      volumeUid: v.optional(v.string()),
      /** The last such directory. A canceled failover deletes it again. */
      promotedTo: v.optional(v.string()),
    }),
  ),
});

export type ReceivedSnapshot = Infer<typeof manifestSchema>["snapshots"][number] & { readonly copyTime: string };
type Change = (snapshots: readonly ReceivedSnapshot[]) => readonly ReceivedSnapshot[];

export class Manifest {
  readonly #files: KubeletExtensionContext["host"];
  readonly #host: ReplicationHost;
  readonly #directory: string;
  readonly #turn = pLimit(1);
  /** The latest cycle of each directory's listed snapshot and its successor. It is not on disk, so that an idle volume causes no writes. */
  readonly #confirmed = new Map<
    string,
    readonly { readonly snapshot: ReceivedSnapshot; readonly capturedMs: number }[]
  >();
  /** Counts the writes. A snapshot can be deleted as soon as a write has dropped it. */
  version = 0;
  /** The changes that wait for the next write. */
  #batch: { readonly changes: Change[]; readonly written: PromiseWithResolvers<void> } | undefined;

  constructor(files: KubeletExtensionContext["host"], host: ReplicationHost, directory: string) {
    this.#files = files;
    this.#host = host;
    this.#directory = directory;
  }

  /** A damaged manifest counts as no copy, so the next cycle sends everything. */
  async read(): Promise<readonly ReceivedSnapshot[]> {
    const manifest = tryDecodeJson(manifestSchema, await this.#files.readFile(`${this.#directory}/.manifest.json`));
    return (manifest?.snapshots ?? []).map((each) => ({
      ...each,
      copyTime: this.#confirmationOf(each)?.snapshot.copyTime ?? each.copyTime ?? manifest!.copyTime,
    }));
  }

  /** Returns the monotonic time at which the primary last had the snapshot's files, if that was since this kubelet started. */
  capturedMsOf(snapshot: ReceivedSnapshot): number | undefined {
    return this.#confirmationOf(snapshot)?.capturedMs;
  }

  /** Replaces these directories' snapshots in one step. */
  async confirm(snapshots: readonly ReceivedSnapshot[], capturedMs: number): Promise<void> {
    await this.change((listed) => {
      const byDirectory = new Map(listed.map((each) => [each.directory, each]));
      for (const snapshot of snapshots) {
        const old = byDirectory.get(snapshot.directory);
        const kept = (old && this.#confirmationOf(old)) ?? [];
        this.#confirmed.set(snapshot.directory, [{ snapshot, capturedMs }, kept].flat());
        byDirectory.set(snapshot.directory, snapshot);
      }
      return [...byDirectory.values()];
    });
  }

  /** Changes that arrive during a write share the next one, so many volumes cost few flushes. */
  change(change: Change): Promise<void> {
    if (this.#batch) {
      this.#batch.changes.push(change);
      return this.#batch.written.promise;
    }
    const { changes, written } = (this.#batch = { changes: [change], written: Promise.withResolvers<void>() });
    const write = async (): Promise<void> => {
      this.#batch = undefined;
      const listed = await this.read();
      const snapshots = changes.reduce((next, each) => each(next), listed);
      const directories = new Set(snapshots.map(({ directory }) => directory));
      for (const each of this.#confirmed.keys()) if (!directories.has(each)) this.#confirmed.delete(each);
      if (equalJson(listed.map(withoutTime), snapshots.map(withoutTime))) return;
      const [copyTime = ""] = snapshots.map((each) => each.copyTime).toSorted();
      await this.#host.flush(this.#directory);
      await this.#files.writeFile(`${this.#directory}/.manifest.json`, JSON.stringify({ copyTime, snapshots }), 0o600);
      this.version++;
    };
    this.#turn(write).then(written.resolve, written.reject);
    return written.promise;
  }

  #confirmationOf({ directory, generation }: Pick<ReceivedSnapshot, "directory" | "generation">) {
    return this.#confirmed.get(directory)?.find(({ snapshot }) => snapshot.generation === generation);
  }
}

const withoutTime = (snapshot: ReceivedSnapshot) => ({ ...snapshot, copyTime: "" });
