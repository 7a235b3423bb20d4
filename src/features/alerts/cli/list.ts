import { findCondition, formatAge } from "#api/index.ts";
import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { formatData, formatTable, isDataFormat } from "#cli/output/index.ts";
import { alertReceivers } from "../api/alert-receiver.ts";

const syntax = defineCommand("list", "list the receivers, without their URLs")
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent alert list");

type Options = OptionsOf<typeof syntax>;

export const alertListCommand = syntax.runs("non-destructive", listReceivers);

async function listReceivers(io: Io, options: Options): Promise<void> {
  const { client } = await openSession(io, options);
  const { items } = await client.list(alertReceivers);
  if (isDataFormat(options.output)) return io.out(formatData(items, options.output));
  if (items.length === 0) return io.error('No receivers. Add one with "agent alert add NAME URL".\n');
  const rows = items.map(({ metadata, spec, status }) => {
    const ready = findCondition(status?.conditions, "Ready");
    const state = ready?.status === "True" ? "works" : (ready?.message ?? "not tried yet");
    if (spec.format === "heartbeat") return [metadata.name, spec.format, "-", "-", "-", state];
    return [
      metadata.name,
      spec.format,
      spec.minSeverity ?? "warning",
      String(status?.alerts?.length ?? 0),
      status?.lastSentTime ? `${formatAge(status.lastSentTime, Date.now())} ago` : "never",
      state,
    ];
  });
  io.out(formatTable(["NAME", "FORMAT", "MIN SEVERITY", "FIRING", "LAST SENT", "STATE"], rows));
}
