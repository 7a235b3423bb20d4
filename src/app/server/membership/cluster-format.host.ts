/** Follows the cluster format in the store, and reports this server's formats in its record. */
import { FailureTracker } from "#api/problems/index.ts";
import { OnDemandTask, watchRecord } from "#cluster/upgrade/index.ts";
import { clusterFormat, clusterFormats, sleep } from "#lib/base/index.ts";
import {
  clusterFormatKey,
  nodePrefix,
  nodePrefixEnd,
  ownNodeFormats,
  putClusterFormatOp,
  readClusterFormat,
  readNodeRecord,
  recordNodeFormats,
} from "#store/cluster/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { adoptClusterFormat } from "../../common/cluster-format.host.ts";
import { nodeIdentity } from "../../common/node.ts";
import { subprocesses } from "../../common/subprocesses.host.ts";
import { defineHostComponent, startedComponent } from "../../components/component.ts";
import { isOnProbation } from "../../probation/probation-protocol.ts";
import { store } from "../store/store.ts";

const retryMs = 1_000;

/** Must be listed before `registration`, because a store without node records counts as a new cluster. */
export const clusterFormatWatch = defineHostComponent({
  name: "cluster-format",
  runsIn: "agent",
  needs: { identity: nodeIdentity, store, subprocesses },
  async start({ world, config, identity, store: { storage }, subprocesses }) {
    const adopt = async (): Promise<void> =>
      adoptClusterFormat({ identity, subprocesses }, (await readClusterFormat(storage)).format);
    const adoptAndReport = async (): Promise<void> => {
      await adopt();
      const record = await readNodeRecord(storage, config.nodeName);
      if (record && !(await recordNodeFormats(storage, record, ownNodeFormats({ isOnProbation })))) work.start();
    };
    if (identity.cluster.clusterInit && clusterFormat() > clusterFormats.min) await storeFormatOfNewCluster(storage);
    await adopt();

    const failure = new FailureTracker(world.clock, "switch to the cluster's format");
    const work = new OnDemandTask(world, () =>
      failure.track(adoptAndReport()).catch(async (error: unknown) => {
        world.log.debug("failed to switch to the cluster's format, retrying", { error });
        await sleep(world.clock, retryMs);
        work.start();
      }),
    );
    const cancel = watchRecord(world, storage, { key: clusterFormatKey, onChange: async () => work.start() });
    return startedComponent(failure, () => {
      cancel();
      work.stop();
    });
  },
  health: ({ problem }) => problem,
});

async function storeFormatOfNewCluster(storage: Storage): Promise<void> {
  const { count } = await storage.range({ key: nodePrefix, rangeEnd: nodePrefixEnd, countOnly: true });
  if (count > 0) return;
  await storage.txn({
    compare: [{ key: clusterFormatKey, target: "modRevision", result: "=", value: 0 }],
    success: [putClusterFormatOp(clusterFormat())],
    failure: [],
  });
}
