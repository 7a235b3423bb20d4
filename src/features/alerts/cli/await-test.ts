import type { Client } from "#api/client/index.ts";
import { findCondition } from "#api/index.ts";
import { awaitObject } from "#cli/connection/index.ts";
import { type Io, UsageError } from "#cli/index.ts";
import { type AlertReceiver, alertReceivers } from "../api/alert-receiver.ts";

const testMsMax = 60_000;

/** Waits for the result of a test message, which the leader sends like a real alert. Returns the exit code. */
export async function awaitTestAlert(io: Io, client: Client, receiver: AlertReceiver): Promise<number> {
  const { name } = receiver.metadata;
  const endMs = performance.now() + testMsMax;
  const isTested = ({ spec, status }: AlertReceiver) => status?.testRequest === spec.testRequest;
  const tested = await awaitObject(io, client, alertReceivers, receiver, {
    activity: "waiting for the cluster to send a test message",
    isDone: (each) => isTested(each) || performance.now() > endMs,
  });
  if (tested === undefined) throw new UsageError(`the receiver ${name} was removed meanwhile`);
  if (!isTested(tested))
    throw new UsageError('the leader has sent no test message within a minute; run "agent status"');
  const ready = findCondition(tested.status?.conditions, "Ready");
  if (ready?.status === "True") {
    io.out(`receiver ${name} has accepted a test message\n`);
    return 0;
  }
  io.error(
    `error: ${ready?.message}. The cluster keeps retrying; fix the URL with "agent alert add ${name} URL", or ` +
      `remove the receiver with "agent alert remove ${name}"\n`,
  );
  return 1;
}
