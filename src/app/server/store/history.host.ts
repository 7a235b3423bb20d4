/** Records earlier versions of objects. See src/store/history. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { makeDirectorySync, renameDurablySync } from "#lib/base/io.ts";
import { HistoryRecorder, openArchive } from "#store/history/index.ts";
import { nodeIdentity } from "../../common/node.ts";
import {
  defineHostComponent,
  completedOneShot,
  type StartedComponent,
  startedComponent,
} from "../../components/component.ts";
import { firstUnusedPath } from "../../config/data-directory/free-name.ts";
import { lostObjectsMax } from "../../config/data-directory/loss-report.ts";
import { lostWrites } from "./lost-writes.host.ts";
import { store } from "./store.ts";

/** Neither server startup nor writes wait for the recorder. The value is undefined with `--history-retention 0`. */
export const history = defineHostComponent({
  name: "history",
  runsIn: "agent",
  needs: { identity: nodeIdentity, store, lostWrites },
  start({ world, config, paths, identity, store, lostWrites }): StartedComponent<HistoryRecorder | undefined> {
    const { historyAgeMs: ageMsMax, historyMebibytes } = config;
    if (ageMsMax === 0) return completedOneShot;
    const limits = { ageMsMax, bytesMax: historyMebibytes * 1024 * 1024 };
    const path = join(paths.history, "history.db");
    const recorder = new HistoryRecorder({
      world,
      storage: store.storage,
      revisionAtStart: lostWrites.revisionAtStart,
      async onLostWrites(archive, { revision: acknowledgedRevision }) {
        const objects = await archive.changedAfter({ revision: lostWrites.revisionAtStart, limit: lostObjectsMax });
        lostWrites.record({ acknowledgedRevision, objects });
        await archive.close();
        const kept = firstUnusedPath(join(paths.lostWrites, "history"), ".db");
        for (const suffix of ["-wal", ""])
          if (existsSync(path + suffix)) renameDurablySync(path + suffix, kept + suffix);
      },
      open(onDamage, knownDamage) {
        makeDirectorySync(paths.history);
        return openArchive({ path, cluster: identity.cluster.clusterId, limits, knownDamage }, onDamage);
      },
    });
    void recorder.start();
    return startedComponent(recorder, () => recorder.close());
  },
  health(recorder) {
    const { failure, recentLoss } = recorder ?? {};
    if (failure !== undefined) return { code: "HistoryNotRecorded", detail: failure };
    return recentLoss === undefined ? undefined : { code: "HistoryLost", detail: recentLoss };
  },
});
