import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, type Plan } from "#cli/index.ts";
import { alertReceivers } from "../api/alert-receiver.ts";

const syntax = defineCommand("remove <name>", "remove a receiver and its Secret")
  .connected()
  .examples("agent alert remove phone");

type Options = OptionsOf<typeof syntax>;

export const alertRemoveCommand = syntax.plans(planRemoval);

/** If the receiver owns its Secret, the garbage collector then deletes the Secret too. */
async function planRemoval(io: Io, name: string, options: Options): Promise<Plan> {
  const { client } = await openSession(io, options);
  const data = { receiver: name };
  return {
    interaction: "quiet",
    async describe() {
      const { spec } = await client.get(alertReceivers, { name });
      return { text: `This removes the ${spec.format} receiver ${name}.\n`, data };
    },
    async apply(print) {
      await client.delete(alertReceivers, { name });
      print({ text: `receiver ${name} removed\n`, data });
    },
  };
}
