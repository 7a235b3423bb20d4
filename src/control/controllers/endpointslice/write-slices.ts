/** Writes the changes of a plan for EndpointSlices. */
import { type Client, resourceReferences } from "#api/client/index.ts";
import { deleteObject } from "../shared/writes.ts";
import type { SlicePlan } from "./slices.ts";

const { endpointSlices } = resourceReferences;

/** `onWritten` gets the version of each slice that is created or changed. */
export async function writeSlices(
  client: Client,
  { create, update, remove }: SlicePlan,
  onWritten: (resourceVersion: string | undefined) => void,
): Promise<void> {
  const writes = [
    ...create.map((each) => client.create(endpointSlices, each)),
    ...update.map((each) => client.update(endpointSlices, each)),
  ];
  await Promise.all([
    ...writes.map(async (each) => onWritten((await each).metadata.resourceVersion)),
    ...remove.map((each) => deleteObject(client, endpointSlices, each)),
  ]);
}
