/** The recorder of earlier versions of objects. See src/store/history. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { HistoryRecorder, openArchive } from "#store/history/index.ts";
import type { Past, Storage } from "#store/mvcc/index.ts";
import type { StartContext } from "../node.ts";

/** Neither the start of the server nor a write waits for the recorder. Undefined with `--history-age 0`. */
export function startHistory({ config, world, paths, node, parts }: StartContext, storage: Storage): Past | undefined {
  const { historyAgeMs: ageMsMax, historyMebibytes } = config;
  if (ageMsMax === 0) return undefined;
  const limits = { ageMsMax, bytesMax: historyMebibytes * 1024 * 1024 };
  const log = world.log.with({ component: "history" });
  const history = new HistoryRecorder({
    world: { ...world, log },
    storage,
    open() {
      mkdirSync(paths.history, { recursive: true, mode: 0o700 });
      const setup = { path: join(paths.history, "history.db"), cluster: node.cluster.clusterId, limits };
      return openArchive(setup, (why) => log.warn("the history file was damaged; a new one was made", { why }));
    },
  });
  parts.add("history", () => history.close());
  void history.start();
  return history;
}
