/** Opens a server's audit log according to its flags. */
import { loadKubeconfig } from "#api/client/io.ts";
import { type AuditSettings, openAuditLog } from "#apiserver/index.ts";
import type { ControllerSet } from "#control/controllers/index.ts";
import type { World } from "#lib/base/index.ts";
import { defineHostComponent, startedComponent } from "../../components/component.ts";
import { ConfigError } from "../../config/config-error.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { controllerUser } from "./identities.ts";
import { serverComposition } from "../composition.ts";

/** The value is undefined if the audit log is off. */
export const auditLog = defineHostComponent({
  name: "audit-log",
  runsIn: "agent",
  needs: { composition: serverComposition },
  async start({ world, config, composition }) {
    const opened = await openNodeAuditLog(world, config, composition.controllers);
    return startedComponent(opened?.log, () => opened?.close());
  },
});

/** Returns undefined if auditing is off. Rejects with `ConfigError`. */
export async function openNodeAuditLog(
  world: World,
  config: NodeConfig,
  controllers: ControllerSet,
): ReturnType<typeof openAuditLog> {
  const { auditPolicyFile: policyFile, auditLogPath: path } = config;
  const webhook = await webhookOf(config);
  try {
    return await openAuditLog(world, { policyFile, log: logOf(config), webhook, parts: ownUsers(controllers) });
  } catch (error) {
    const advice = 'choose another --audit-log-path, or set it to "off"';
    throw new ConfigError(`the audit log ${path} cannot be written: ${(error as Error).message}; ${advice}`, {
      cause: error,
    });
  }
}

const dayMs = 24 * 60 * 60 * 1000;
/** Failed writes are retried, because the file system may recover. */
const fileRetryMs = 1_000;
const webhookTimeoutMs = 30_000;
const webhookCallsMax = 8;

function logOf(config: NodeConfig): AuditSettings["log"] {
  if (config.auditLogPath === undefined) return undefined;
  const throttle = { perSecond: config.auditLogThrottleRate, burst: config.auditLogThrottleBurst };
  const truncate = { eventSizeMax: config.auditLogEventSize, batchSizeMax: config.auditLogWriteSize };
  return {
    path: config.auditLogPath,
    bytesMax: config.auditLogMebibytes * 1024 * 1024,
    ageMaxMs: config.auditLogDays * dayMs,
    backupsMax: config.auditLogBackups,
    compresses: config.auditLogCompress === "true",
    mode: config.auditLogMode,
    batch: {
      bufferSize: config.auditLogBufferSize,
      sizeMax: config.auditLogBatchSize,
      waitMs: config.auditLogBatchWaitMs,
      throttle: config.auditLogThrottles === "true" ? throttle : undefined,
      parallelMax: 1,
    },
    retryMs: fileRetryMs,
    truncate: config.auditLogTruncates === "true" ? truncate : undefined,
  };
}

async function webhookOf(config: NodeConfig): Promise<AuditSettings["webhook"]> {
  if (config.auditWebhookConfigFile === undefined) return undefined;
  const throttle = { perSecond: config.auditWebhookThrottleRate, burst: config.auditWebhookThrottleBurst };
  const truncate = { eventSizeMax: config.auditWebhookEventSize, batchSizeMax: config.auditWebhookCallSize };
  return {
    send: await webhookCall(config.auditWebhookConfigFile),
    initialBackoffMs: config.auditWebhookBackoffMs,
    mode: config.auditWebhookMode,
    batch: {
      bufferSize: config.auditWebhookBufferSize,
      sizeMax: config.auditWebhookBatchSize,
      waitMs: config.auditWebhookBatchWaitMs,
      throttle: config.auditWebhookThrottles === "true" ? throttle : undefined,
      parallelMax: webhookCallsMax,
    },
    truncate: config.auditWebhookTruncates === "true" ? truncate : undefined,
  };
}

/** Returns a function that posts to the kubeconfig's server URL, without appending a path. */
async function webhookCall(path: string): Promise<(body: string) => Promise<void>> {
  const { connection, transport } = await loadKubeconfig(path).catch((error: unknown) => {
    throw new ConfigError(`--audit-webhook-config-file ${path}: ${(error as Error).message}`, { cause: error });
  });
  return async (body) => {
    const headers = { "content-type": "application/json" };
    const signal = AbortSignal.timeout(webhookTimeoutMs);
    const response = await transport(new Request(connection.server, { method: "POST", headers, body, signal }));
    await response.arrayBuffer();
    if (!response.ok) throw new Error(`${connection.server} answered ${response.status}`);
  };
}

const ownUsers = (controllers: ControllerSet): readonly string[] => [
  "system:kube-controller-manager",
  "system:kube-scheduler",
  "system:kube-proxy",
  "system:dns",
  "system:alerts",
  ...[...controllers.permissions().keys()].map((name) => controllerUser(name).username),
];
