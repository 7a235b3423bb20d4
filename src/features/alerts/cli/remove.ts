import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { alertReceivers } from "../api/alert-receiver.ts";

const syntax = defineCommand("remove <name>", "remove a receiver and its Secret")
  .connected()
  .examples("agent alert remove phone");

type Options = OptionsOf<typeof syntax>;

export const alertRemoveCommand = syntax.runs(removeReceiver);

/** If the receiver owns its Secret, the garbage collector then deletes the Secret too. */
async function removeReceiver(io: Io, name: string, options: Options): Promise<void> {
  const { client } = await openSession(io, options);
  await client.delete(alertReceivers, { name });
  io.out(`receiver ${name} removed\n`);
}
