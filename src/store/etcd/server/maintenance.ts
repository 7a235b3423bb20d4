/** etcd's Maintenance service. Unsupported methods return an error that names the alternative. */
import { sleep } from "#lib/base/index.ts";
import { RpcError, streamMethod, unaryMethod } from "#lib/grpc/index.ts";
import type { MessageOf, GrpcMethod, ServerCall, StreamHandler } from "#lib/grpc/index.ts";
import type { KeyValue } from "#store/mvcc/index.ts";
import { rpcErrorOf } from "../errors.ts";
import type { ResponseHeaderFactory } from "./kv.ts";
import {
  alarmActions,
  AlarmRequest,
  AlarmResponse,
  Empty,
  HashKvRequest,
  HashKvResponse,
  HashResponse,
  HeaderOnly,
  SnapshotResponse,
  StatusResponse,
} from "../messages.ts";
import { createSha256 } from "../snapshot/sha256.ts";
import { planSnapshot, readSnapshotContents } from "../snapshot/snapshot-writer.ts";
import type { SnapshotContents } from "../snapshot/snapshot-writer.ts";
import type { EtcdApiOptions } from "./types.ts";

/** The etcd version that this server reports. Clients use it for feature detection. */
export const etcdVersion = "3.5.30";
const noSpaceAlarm = 1;
/** Maximum snapshot bytes queued for the client. */
const snapshotQueueBytes = 1024 * 1024;
/** Number of keys hashed before yielding to the event loop. */
const hashedPerTurn = 5_000;

export function maintenanceMethods(
  { world, storage, status }: EtcdApiOptions,
  header: ResponseHeaderFactory,
): [string, GrpcMethod][] {
  const head = () => header(storage.revision);

  /**
   * Hashes the keys at `revision`, or the current keys for 0. The header carries the revision at the time of the read.
   */
  const hash = async (revision: number) => {
    try {
      const response = await storage.range({ key: "\0", rangeEnd: "\0", revision });
      const turn = () => sleep(world.clock, 0);
      return {
        header: header(response.revision),
        hash: await hashOf(response.kvs, turn),
        hashRevision: revision || response.revision,
      };
    } catch (error) {
      throw rpcErrorOf(error);
    }
  };

  const contents = async (): Promise<SnapshotContents> => {
    const { raftTerm, raftAppliedIndex } = status();
    return { ...(await readSnapshotContents(storage)), raftTerm, raftIndex: raftAppliedIndex };
  };

  return [
    [
      "/etcdserverpb.Maintenance/Status",
      unaryMethod(Empty, StatusResponse, () => {
        const now = status();
        return {
          header: head(),
          version: etcdVersion,
          dbSize: now.dbSizeBytes,
          dbSizeInUse: now.dbSizeInUseBytes,
          leader: now.leader,
          raftIndex: now.raftIndex,
          raftTerm: BigInt(now.raftTerm),
          raftAppliedIndex: now.raftAppliedIndex,
          isLearner: now.isLearner,
          errors: [
            ...(now.leader === 0n ? ["etcdserver: no leader"] : []),
            ...(now.isOutOfSpace ? [`memberID:${now.memberId} alarm:NOSPACE `] : []),
          ],
        };
      }),
    ],
    [
      "/etcdserverpb.Maintenance/Alarm",
      unaryMethod(AlarmRequest, AlarmResponse, ({ action }) => {
        if (alarmActions[action] === "activate") {
          throw new RpcError(
            "Unimplemented",
            "alarms cannot be raised manually: writes are rejected automatically when the disk is full",
          );
        }
        const { isOutOfSpace, memberId } = status();
        return { header: head(), alarms: isOutOfSpace ? [{ memberId, alarm: noSpaceAlarm }] : [] };
      }),
    ],
    ["/etcdserverpb.Maintenance/Hash", unaryMethod(Empty, HashResponse, () => hash(0))],
    [
      "/etcdserverpb.Maintenance/HashKV",
      unaryMethod(HashKvRequest, HashKvResponse, async ({ revision }) => {
        const result = await hash(Math.max(0, revision));
        return { ...result, compactRevision: status().compactRevision };
      }),
    ],
    [
      "/etcdserverpb.Maintenance/Snapshot",
      streamMethod(Empty, SnapshotResponse, (call) => new SnapshotStream(call, contents, header)),
    ],
    // Space is reclaimed continuously, so there is nothing to do.
    ["/etcdserverpb.Maintenance/Defragment", unaryMethod(Empty, HeaderOnly, () => ({ header: head() }))],
    unimplementedMethod(
      "/etcdserverpb.Maintenance/MoveLeader",
      "leadership is transferred automatically when the leader leaves or fails",
    ),
    unimplementedMethod("/etcdserverpb.Maintenance/Downgrade", "this datastore does not support etcd downgrades"),
  ];
}

/** Returns a handler that fails with Unimplemented. `sentence` tells the user what to do instead. */
export function unimplementedMethod(path: string, sentence: string): [string, GrpcMethod] {
  return [
    path,
    unaryMethod(Empty, Empty, () => {
      throw new RpcError("Unimplemented", sentence);
    }),
  ];
}

/** The hash is comparable among kubun members only: etcd's hash covers its file format. */
async function hashOf(kvs: readonly KeyValue[], turn: () => Promise<void>): Promise<number> {
  let hash = 0x811c9dc5;
  const add = (byte: number): void => {
    hash = Math.imul(hash ^ byte, 0x01000193);
  };
  const addNumber = (value: number): void => {
    for (let rest = value; rest > 0; rest = Math.floor(rest / 256)) add(rest & 0xff);
    add(0);
  };
  for (const [i, kv] of kvs.entries()) {
    if (i > 0 && i % hashedPerTurn === 0) await turn();
    for (let at = 0; at < kv.key.length; at++) add(kv.key.charCodeAt(at));
    for (const number of [kv.createRevision, kv.modRevision, kv.version, kv.lease, kv.value.length]) addNumber(number);
    for (const byte of kv.value) add(byte);
  }
  return hash >>> 0;
}

class SnapshotStream implements StreamHandler<unknown> {
  readonly #call: ServerCall<MessageOf<typeof SnapshotResponse>>;
  readonly #contents: () => Promise<SnapshotContents>;
  readonly #header: ResponseHeaderFactory;
  /** The revision of the snapshot, once it has been read. */
  #revision = 0;
  readonly #sha256 = createSha256();
  #hasStarted = false;
  #chunks: Iterator<Uint8Array> | undefined;
  #remainingBytes = 0;
  #isClosed = false;

  constructor(
    call: ServerCall<MessageOf<typeof SnapshotResponse>>,
    contents: () => Promise<SnapshotContents>,
    header: ResponseHeaderFactory,
  ) {
    this.#call = call;
    this.#contents = contents;
    this.#header = header;
  }

  async onMessage(): Promise<void> {
    if (this.#hasStarted) return;
    this.#hasStarted = true;
    try {
      const contents = await this.#contents();
      const file = planSnapshot(contents);
      this.#revision = contents.revision;
      if (this.#isClosed) return;
      this.#remainingBytes = file.sizeBytes;
      this.#chunks = file.chunks()[Symbol.iterator]();
    } catch (error) {
      throw rpcErrorOf(error);
    }
    this.#pump();
  }

  onEnd(): void {}

  onDrained(): void {
    this.#pump();
  }

  onClosed(): void {
    this.#isClosed = true;
    this.#chunks = undefined;
  }

  #pump(): void {
    while (this.#chunks !== undefined && this.#call.queuedBytes < snapshotQueueBytes) {
      const next = this.#chunks.next();
      if (next.done === true) return this.#finish();
      this.#sha256.update(next.value);
      this.#remainingBytes -= next.value.length;
      this.#send(next.value);
    }
  }

  /** Appends the checksum. etcdctl detects its presence from the file size. */
  #finish(): void {
    this.#chunks = undefined;
    this.#send(this.#sha256.digest());
    this.#call.end();
  }

  #send(blob: Uint8Array): void {
    this.#call.send({ header: this.#header(this.#revision), remainingBytes: this.#remainingBytes, blob });
  }
}
