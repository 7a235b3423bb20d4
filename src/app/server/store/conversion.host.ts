/** Converts a store of data format 1 or 2 before anything reads it. See `src/app/conversion`. */
import { completedOneShot, defineHostComponent, startedComponent } from "../../components/component.ts";
import { conversionPathsOf, readConversionState } from "../../conversion/state.ts";
import { beginStoreConversion, readConversionRecord } from "../../conversion/store-record.ts";
import { listUnconvertedWorkers } from "../../conversion/workers.ts";
import { encryption } from "./encryption.host.ts";
import { quorum } from "./quorum.ts";
import { store } from "./store.ts";

const loadSteps = () => import("../../conversion/store.ts");

/** Without this, a server could not read the records in an external etcd. */
export const recordConversion = defineHostComponent({
  name: "record-conversion",
  runsIn: "agent",
  isEnabled: ({ datastore }) => datastore !== undefined,
  needs: { store },
  async start({ paths, store: { storage } }, { waitsFor }) {
    const from = readConversionState(paths)?.from;
    if (from === undefined) return completedOneShot;
    waitsFor("etcd, to convert the cluster's records");
    const { keepDatastore, convertRecords } = await loadSteps();
    await keepDatastore(storage, conversionPathsOf(paths.conversion).datastore);
    const conversion = await beginStoreConversion(storage, from);
    if (conversion) await convertRecords(conversion);
    return completedOneShot;
  },
});

export const objectConversion = defineHostComponent({
  name: "object-conversion",
  runsIn: "agent",
  needs: { store, quorum, encryption },
  async start({ world, paths, store: { storage }, encryption }, { waitsFor }) {
    const from = (await readConversionRecord(storage, true)).record?.from ?? readConversionState(paths)?.from;
    if (from === undefined) return startedComponent(undefined);
    waitsFor(`the conversion of the objects from data format ${from}`);
    const conversion = await beginStoreConversion(encryption.storage, from);
    if (conversion) await (await loadSteps()).convertObjects(world, conversion);
    return startedComponent(storage);
  },
  async health(storage) {
    const workers = storage ? await listUnconvertedWorkers(storage) : [];
    return workers.length === 0 ? undefined : { code: "WorkersNotConverted", detail: workers.join(", ") };
  },
});
