/** Starts the clusters to compare: kubun, and Debian's etcd. Both sync every write. */
import { ensureTool } from "#scripts/tools.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { createEtcdStorage } from "#store/etcd/index.ts";
import type { EtcdStorage } from "#store/etcd/index.ts";
import { EtcdProcess } from "#test/etcd/etcd-process.ts";
import { MemberCluster } from "#test/members/member-cluster.ts";

export interface MeasuredMember {
  readonly endpoint: string;
  readonly pid: number;
  /** Sends SIGKILL, and waits for the process to exit. */
  kill(): Promise<void>;
  /** Restarts the member with its existing data, and waits until it responds. */
  start(): Promise<void>;
  /** Runs `load PLAN` inside the leader's process. Undefined for etcd. */
  ask?(line: string): Promise<unknown>;
}

export interface MeasuredCluster extends AsyncDisposable {
  readonly members: readonly MeasuredMember[];
  leader(): Promise<MeasuredMember>;
}

export type StartCluster = (options: { readonly count: number; readonly parent: string }) => Promise<MeasuredCluster>;

export const world = createSystemWorld({ level: "warn" });

export function connectToMembers(...members: readonly MeasuredMember[]): Promise<EtcdStorage> {
  return createEtcdStorage({ world, endpoints: members.map(({ endpoint }) => endpoint) });
}

export const startKubun: StartCluster = (options) => MemberCluster.start(options);

export const startEtcd: StartCluster = async ({ count, parent }) => {
  const [binary, etcdctl] = await Promise.all([ensureTool("etcd"), ensureTool("etcdctl")]);
  const quota = ["--quota-backend-bytes", String(8 * 1024 ** 3)];
  const members = await EtcdProcess.startCluster({ binary, parent, fsync: true, more: quota }, count);
  const measured = members.map((member) => ({
    endpoint: member.endpoint,
    get pid() {
      return member.pid;
    },
    kill: () => member.stop(),
    start: () => member.start(),
  }));
  return {
    members: measured,
    async leader() {
      for (let i = 0; i < 200; i++) {
        for (const member of measured) if (await leads(etcdctl, member.endpoint)) return member;
        await Bun.sleep(20);
      }
      throw new Error("etcd has no leader");
    },
    async [Symbol.asyncDispose]() {
      for (const member of members) await member[Symbol.asyncDispose]();
    },
  };
};

async function leads(etcdctl: string, endpoint: string): Promise<boolean> {
  const command = [etcdctl, "--endpoints", endpoint, "--dial-timeout", "1s", "endpoint", "status", "-w", "json"];
  const child = Bun.spawn(command, { stdin: "ignore", stdout: "pipe", stderr: "ignore" });
  const output = await new Response(child.stdout).text();
  if ((await child.exited) !== 0) return false;
  // Compare the 64-bit IDs as text to avoid losing precision.
  const id = /"member_id":(\d+)/.exec(output)?.[1];
  return id !== undefined && id === /"leader":(\d+)/.exec(output)?.[1];
}
