/**
 * Runs one member for tests and benchmarks that kill it: `bun member-main.ts SETUP`, with the setup as JSON. Prints
 * `ready` when it serves the etcd API. Then replies to each input line (`status`, `lag`, `load PLAN` or `block MS`)
 * with a line of JSON. Exits when its input closes.
 */
import { errorMessage } from "#lib/base/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { serveEtcd } from "#store/etcd/index.ts";
import { createFileDisk, createPeerTransport, openMember, startConsensusThread } from "#store/member/index.ts";
import type { Member, MemberOrigin, PeerTls } from "#store/member/index.ts";
import { etcdStatus } from "../etcd/status.ts";

export interface MemberSetup {
  readonly directory: string;
  readonly origin: MemberOrigin;
  readonly tls: PeerTls;
  readonly peerPort: number;
  readonly apiPort: number;
  readonly snapshotLogBytes?: number;
  /** Whether consensus runs on its own thread. */
  readonly isThreaded: boolean;
}

if (import.meta.main) await serve(JSON.parse(process.argv[2]!));

async function serve(setup: MemberSetup): Promise<void> {
  const world = createSystemWorld({ level: "warn" });
  const { directory, origin, tls, peerPort, apiPort, snapshotLogBytes } = setup;
  const listen = { hostname: "127.0.0.1", port: peerPort };
  const peers = { ...origin, listen, tls };
  const consensus = setup.isThreaded ? await startConsensusThread({ directory, logLevel: "warn", peers }) : undefined;
  const member = await openMember({
    world,
    disk: createFileDisk(),
    directory,
    origin,
    ...(consensus === undefined ? { peers: createPeerTransport({ world, ...peers }) } : { consensus }),
    onFatal: (error) => {
      console.error(error);
      process.exit(70);
    },
    ...(snapshotLogBytes === undefined ? {} : { snapshotLogBytes }),
  });
  const api = { address: "127.0.0.1", port: apiPort, tls: undefined, readOnlyPrefixes: [] };
  const server = await serveEtcd({ world, storage: member.storage, status: () => etcdStatus, ...api });
  console.log("ready");
  for await (const line of console) {
    if (line === "status") console.log(JSON.stringify(member.status()));
    else if (line === "followers") console.log(JSON.stringify(await member.followers().catch(errorMessage)));
    else if (line === "lag") console.log(JSON.stringify(await member.consensusLag()));
    else if (line.startsWith("load ")) console.log(JSON.stringify(await load(member, line.slice(5))));
    else if (line.startsWith("block ")) console.log(JSON.stringify(block(Number(line.slice(6)))));
  }
  await server.close();
  await member.close();
  process.exit(0);
}

/** Runs a benchmark inside the process, without a connection. */
async function load(member: Member, plan: string): Promise<unknown> {
  const { runLoad } = await import("../../bench/store/load.ts");
  return runLoad(member.storage, JSON.parse(plan));
}

/** Blocks the event loop, like a large list or a garbage collection, but longer. */
function block(ms: number): number {
  const end = performance.now() + ms;
  while (performance.now() < end);
  return ms;
}
