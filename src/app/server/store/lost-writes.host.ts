/**
 * Detects that the store starts at a lower revision than it had acknowledged, and reports the loss until the user
 * accepts it. A truncated Raft log looks valid, so the evidence comes from the revisions recorded in `store.json` and
 * in the history file.
 */
import { formatTime } from "#api/index.ts";
import { nodeIdentity } from "../../common/node.ts";
import { defineHostComponent, type ComponentHealthResult, startedComponent } from "../../components/component.ts";
import {
  type DataLossRecord,
  dataLossReportPath,
  readDataLosses,
  recordDataLoss,
} from "../../config/data-directory/loss-report.ts";
import { readNodeFile } from "../../config/data-directory/node-file.ts";
import { readStoreRecord, writeStoreRecord } from "../../config/data-directory/store-record.ts";
import { store } from "./store.ts";

export interface LostWrites {
  /** The store's revision before this run wrote anything. */
  readonly revisionAtStart: number;
  /** Throws if the report cannot be written. The loss is then still reported until the agent stops. */
  record(loss: Pick<DataLossRecord, "acknowledgedRevision" | "objects">): void;
  health(): ComponentHealthResult;
}

/** Must start after `quorum`, when the replica has caught up, and before any component that writes. */
export const lostWrites = defineHostComponent({
  name: "lost-writes",
  runsIn: "agent",
  needs: { identity: nodeIdentity, store },
  start({ world, paths, identity, store: { storage, member } }) {
    const { revision } = storage;
    let unsaved: DataLossRecord | undefined;
    const value: LostWrites = {
      revisionAtStart: revision,
      record(found) {
        world.log.error("the store has lost acknowledged writes", {
          revision,
          acknowledged: found.acknowledgedRevision,
        });
        unsaved = { time: formatTime(world.clock.now()), revision, ...found };
        recordDataLoss(paths, unsaved);
        unsaved = undefined;
      },
      health() {
        const losses = unsaved ? [unsaved] : readDataLosses(paths);
        const report = unsaved
          ? "The report cannot be written; free space and restart the agent"
          : `See ${dataLossReportPath(paths)}`;
        return losses && { code: "StoreLostWrites", detail: [...losses.slice(-3).map(describe), report].join(". ") };
      },
    };
    // A server must start and stop even on a full disk. The old record then remains, and the loss is detected again.
    const tryTo = (write: () => void): void => {
      try {
        write();
      } catch (error) {
        world.log.warn("failed to record the revision of the store", { error });
      }
    };
    const saveRevision = (): void => {
      const node = readNodeFile(paths.node);
      if (node && unsaved === undefined)
        writeStoreRecord(paths, { node, revision: storage.revision, index: member?.status().appliedIndex });
    };
    const acknowledgedRevision = readStoreRecord(paths, identity.cluster)?.revision;
    const hasLost = acknowledgedRevision !== undefined && acknowledgedRevision > revision;
    if (hasLost) tryTo(() => value.record({ acknowledgedRevision, objects: [] }));
    if (hasLost || acknowledgedRevision === undefined) tryTo(saveRevision);
    const unfollow = identity.followServers(() => tryTo(saveRevision));
    return startedComponent(value, () => {
      unfollow();
      tryTo(saveRevision);
    });
  },
  health: (value) => value.health(),
});

const describe = ({ time, revision, acknowledgedRevision }: DataLossRecord): string =>
  `At ${time} the store started at revision ${revision}, but it had reached ${acknowledgedRevision}`;
