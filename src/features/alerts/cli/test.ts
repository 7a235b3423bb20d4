import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { alertReceivers } from "../api/alert-receiver.ts";
import { awaitTestAlert } from "./await-test.ts";

const syntax = defineCommand("test <name>", "send a test message from the cluster")
  .connected()
  .examples("agent alert test phone");

type Options = OptionsOf<typeof syntax>;

export const alertTestCommand = syntax.runs("non-destructive", testReceiver);

async function testReceiver(io: Io, name: string, options: Options): Promise<number> {
  const { client } = await openSession(io, options);
  const spec = { testRequest: new Date().toISOString() };
  return awaitTestAlert(io, client, await client.patch(alertReceivers, { name }, { spec }, { type: "merge" }));
}
