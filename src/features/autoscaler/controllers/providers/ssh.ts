/**
 * The `ssh` provider, for a fixed list of machines with `agent` installed. It uses Wake-on-LAN and runs commands over
 * SSH.
 */
import { createSocket } from "node:dgram";
import { join } from "node:path";
import type { PoolMachine } from "../input.ts";
import type { MachineProvider } from "../provider.ts";
import {
  joinArguments,
  type ProviderSettings,
  failIfVolumesScript,
  runProviderCommand,
  startScript,
  stopScript,
} from "./join.ts";

const remote = { agent: ["agent"], directory: "/var/lib/kubun-pool" };
const removeScript = failIfVolumesScript(remote) + stopScript(remote);
const retryMs = 3_000;
const wakePort = 9;

export function sshProvider(settings: ProviderSettings): MachineProvider {
  /** Sends the script on stdin, so that the token never appears in process arguments. */
  function ssh({ pool, machine }: PoolMachine, script: string, signal: AbortSignal): Promise<void> {
    const { user, keyFile } = pool.spec.provider.ssh!;
    const options = ["BatchMode=yes", "ConnectTimeout=5", "LogLevel=ERROR", "StrictHostKeyChecking=accept-new"];
    const command = [
      "ssh",
      "-i",
      join(settings.directory, keyFile),
      "-l",
      user,
      ...[...options, `UserKnownHostsFile=${join(settings.directory, "known_hosts")}`].flatMap((each) => ["-o", each]),
      "--",
      machine.host!,
      user === "root" ? "sh -e" : "sudo -n sh -e",
    ];
    return runProviderCommand(command, { input: script, signal });
  }

  const macOf = ({ pool, machine }: PoolMachine): string | undefined =>
    pool.spec.provider.ssh!.machines.find(({ host }) => host === machine.host)?.mac;

  const answers = (poolMachine: PoolMachine, signal: AbortSignal): Promise<boolean> =>
    ssh(poolMachine, "true", signal).then(
      () => true,
      () => false,
    );

  return {
    async create(poolMachine, token, signal) {
      const mac = macOf(poolMachine);
      while (mac !== undefined && !(await answers(poolMachine, signal))) {
        signal.throwIfAborted();
        await wake(mac);
        await Bun.sleep(retryMs);
      }
      // The machine may still have an earlier node's files, which could not be removed at the time.
      await ssh(poolMachine, removeScript + startScript(remote, joinArguments(settings, poolMachine), token), signal);
    },
    async delete(poolMachine, signal) {
      // The machine is off or broken. Deleting its Node revokes its access.
      if (!(await answers(poolMachine, signal))) return signal.throwIfAborted();
      const powerOff = macOf(poolMachine) ? "\nsetsid sh -c 'sleep 1; poweroff' >/dev/null 2>&1 </dev/null &" : "";
      await ssh(poolMachine, removeScript + powerOff, signal);
    },
  };
}

/** Broadcasts a Wake-on-LAN magic packet: six 0xff bytes, then the MAC address sixteen times. */
async function wake(mac: string): Promise<void> {
  const packet = Buffer.from("ff".repeat(6) + mac.replaceAll(":", "").repeat(16), "hex");
  const socket = createSocket("udp4");
  await new Promise<void>((resolve, reject) => {
    socket.on("error", reject).bind(() => {
      socket.setBroadcast(true);
      socket.send(packet, wakePort, "255.255.255.255", (error) => (error ? reject(error) : resolve()));
    });
  }).finally(() => socket.close());
}
