/** Sets up a server's audit log: the file or stdout, the webhook, and the policy file. */
import { readFile } from "node:fs/promises";
import { decodeText, repeat, type World } from "#lib/base/index.ts";
import { AuditLog } from "./audit-log.ts";
import { type AuditBackendOptions, BufferedBackend } from "./buffered-backend.ts";
import { defaultAuditPolicy } from "./default-policy.ts";
import { type AuditPolicy, auditPolicyConfigKind } from "./policy.ts";
import { auditRedactedResources } from "./secrets.ts";
import { type SendAuditBatch, auditWebhookOutput } from "./webhook-output.ts";
import { LogFile, type LogFileOptions, standardOutput } from "#lib/log-file/index.ts";

export interface AuditSettings {
  /** If unset, the default policy applies. */
  readonly policyFile: string | undefined;
  /** If unset, no file is written. The path `-` means stdout. */
  readonly log: (Omit<LogFileOptions, "log"> & AuditBackendOptions) | undefined;
  readonly webhook:
    (AuditBackendOptions & { readonly send: SendAuditBatch; readonly initialBackoffMs: number }) | undefined;
  /** Usernames of cluster components, for the default policy. */
  readonly parts: readonly string[];
}

/** `close` flushes buffered events. */
export interface OpenAuditLog {
  readonly log: AuditLog;
  close(): Promise<void>;
}

const policyIntervalMs = 5_000;

/** Rejects if the policy is not valid or the file cannot be written. */
export async function openAuditLog(world: World, settings: AuditSettings): Promise<OpenAuditLog | undefined> {
  const { policyFile, log: file, webhook, parts } = settings;
  if (file === undefined && webhook === undefined) return undefined;
  const text = policyFile === undefined ? undefined : decodeText(await readFile(policyFile), policyFile);
  const backends: BufferedBackend[] = [];
  if (file !== undefined) backends.push(new BufferedBackend(world, await openOutput(world, file), file));
  if (webhook !== undefined) {
    const output = auditWebhookOutput(world, webhook.send, webhook.initialBackoffMs);
    backends.push(new BufferedBackend(world, output, webhook));
  }
  const policy = text === undefined ? defaultAuditPolicy(parts) : readPolicy(world, text);
  const log = new AuditLog({ world, backends, policy, logsRefusals: text === undefined });
  const stop =
    policyFile === undefined ? () => {} : followPolicy(world, policyFile, text!, (next) => (log.policy = next));
  return {
    log,
    async close() {
      stop();
      await log.close();
    },
  };
}

function readPolicy({ log }: Pick<World, "log">, text: string): AuditPolicy {
  const policy = auditPolicyConfigKind.parse(text);
  const resources = auditRedactedResources(policy);
  if (resources.length > 0) {
    log.warn(
      "the audit policy requests bodies that may contain secrets; logging these requests at the Metadata level",
      {
        resources: resources.map((key) => key.replace(/^\//, "")).join(", "),
      },
    );
  }
  return policy;
}

async function openOutput({ log }: World, file: LogFileOptions | Omit<LogFileOptions, "log">) {
  if (file.path === "-") return standardOutput;
  const output = new LogFile({ ...file, log });
  await output.open();
  return output;
}

/** Reloads the policy when the file changes. An invalid policy is ignored and reported once. */
function followPolicy(
  world: World,
  path: string,
  current: string,
  onPolicy: (policy: AuditPolicy) => void,
): () => void {
  const { clock, log } = world;
  let seen = current;
  let problem = "";
  return repeat(clock, policyIntervalMs, async () => {
    try {
      const text = decodeText(await readFile(path), path);
      if (text === seen) return;
      seen = text;
      onPolicy(readPolicy(world, text));
      problem = "";
      log.info("reloaded the audit policy", { path });
    } catch (error) {
      const { message } = error as Error;
      if (message !== problem)
        log.error("failed to reload the audit policy, keeping the previous one", { path, error });
      problem = message;
    }
  });
}
