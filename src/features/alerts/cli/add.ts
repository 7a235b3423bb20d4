import { undefinedIfNotFound } from "#api/client/index.ts";
import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, type Plan, UsageError } from "#cli/index.ts";
import type { KubeObject } from "#api/index.ts";
import { readUserText } from "#lib/base/io.ts";
import { alertReceivers } from "../api/alert-receiver.ts";
import { awaitTestAlert } from "./await-test.ts";
import { guessAlertFormat, saveReceiver, type SendJson } from "../api/save-receiver.ts";

const syntax = defineCommand(
  "add <name> [url]",
  "add or update a receiver",
  "Notify a webhook when the problems of agent status start and are resolved. The URL is stored in a Secret. The " +
    "cluster immediately sends a test message.",
)
  .option("--url-file <file>", "read the URL from a file, to keep it out of the shell history")
  .choice("--format <format>", "ntfy, slack, alertmanager or heartbeat (default: guessed from the URL)", [
    "ntfy",
    "slack",
    "alertmanager",
    "heartbeat",
  ])
  .choice("--min-severity <level>", "warning or critical (default: warning)", ["warning", "critical"])
  .connected()
  .examples(
    "agent alert add phone https://ntfy.sh/a-topic-that-is-hard-to-guess",
    "agent alert add team --url-file slack-url --min-severity critical",
    "agent alert add monitoring http://alertmanager.monitoring.svc:9093",
    "agent alert add alive https://hc-ping.com/UUID --format heartbeat",
  );

type Options = OptionsOf<typeof syntax>;

export const alertAddCommand = syntax.plans(planReceiver);

async function planReceiver(io: Io, name: string, word: string | undefined, options: Options): Promise<Plan> {
  const url = readUrl(word, options.urlFile);
  const { client } = await openSession(io, options);
  const present = await undefinedIfNotFound(client.get(alertReceivers, { name }));
  const format = options.format ?? guessAlertFormat(url) ?? present?.spec.format;
  if (format === undefined)
    throw new UsageError("cannot guess the format from the URL; add --format ntfy, slack, alertmanager or heartbeat");
  const { minSeverity = present?.spec.minSeverity } = options;
  const send: SendJson = async (path, { method, contentType, body }) => {
    const response = await client.raw(path, {
      method,
      headers: { "content-type": contentType },
      body: JSON.stringify(body),
    });
    return (await response.json()) as KubeObject;
  };
  const data = { receiver: name, format, replaces: present !== undefined };
  return {
    interaction: "quiet",
    describe: () => ({ text: `This ${present ? "replaces the URL of" : "adds"} the receiver ${name}.\n`, data }),
    async apply(print) {
      const testRequest = new Date().toISOString();
      const receiver = await saveReceiver(send, { name, url, format, minSeverity, testRequest }, present);
      print({ text: `receiver ${name} ${present ? "changed" : "added"}\n`, data });
      return awaitTestAlert(io, client, receiver);
    },
  };
}

function readUrl(word: string | undefined, file: string | undefined): URL {
  if ((word === undefined) === (file === undefined))
    throw new UsageError("specify either the webhook URL or --url-file");
  const url = URL.parse((word ?? readUserText(file!)).trim());
  if (url === null || !/^https?:$/.test(url.protocol))
    throw new UsageError("the URL must begin with https:// or http://");
  return url;
}
