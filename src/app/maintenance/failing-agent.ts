/** Recognizes an agent that exists but cannot start, so that it neither spins nor blocks the commands that repair it. */
import { callAdminSocket } from "../admin-socket/client.ts";
import { isSystemdService } from "../config/data-directory/data-disk.ts";
import { hasSystemd, readServiceProperty, systemctl, unitName } from "../config/systemd.ts";

const answerMsMax = 10_000;

/** Such an agent does not use `member/`, and restarts when its files change. */
export async function isRunningWithoutStore(dataDirectory: string): Promise<boolean> {
  const signal = AbortSignal.timeout(answerMsMax);
  const status = await callAdminSocket({ dataDirectory, signal }, "status").catch(() => undefined);
  const blocked = status?.agent.components.filter(({ state }) => state === "starting") ?? [];
  return blocked.some(({ problems }) => problems?.some(({ code }) => code === "StoreFailed"));
}

/** Returns whether systemd is trying to start the node again after a failure. */
export async function isServiceFailing(dataDirectory: string): Promise<boolean> {
  if (!(await isOtherProcessService(dataDirectory))) return false;
  if ((await readServiceProperty("ActiveState")) !== "activating") return false;
  // There is no process between two attempts.
  return (await readServiceProperty("MainPID")) === "0" || Number(await readServiceProperty("NRestarts")) > 0;
}

/** Leaves a working service alone. Returns whether it stopped the service. Pods keep running. */
export async function stopServiceIfBroken(dataDirectory: string): Promise<boolean> {
  if (!(await isOtherProcessService(dataDirectory))) return false;
  const isBroken = (await isServiceFailing(dataDirectory)) || (await isRunningWithoutStore(dataDirectory));
  if (isBroken) await systemctl("stop", unitName);
  return isBroken;
}

/** Returns whether systemd has started this process by itself, after its predecessor failed. */
export async function isAutomaticRestart(): Promise<boolean> {
  return (await isThisProcessService()) && Number(await readServiceProperty("NRestarts")) > 0;
}

async function isThisProcessService(): Promise<boolean> {
  if (!hasSystemd() || process.env["NOTIFY_SOCKET"] === undefined) return false;
  return Number(await readServiceProperty("MainPID")) === process.pid;
}

const isOtherProcessService = async (dataDirectory: string): Promise<boolean> =>
  hasSystemd() && isSystemdService(dataDirectory) && !(await isThisProcessService());
