/** etcd's Lease service. */
import { RpcError, streamMethod, unaryMethod } from "#lib/grpc/index.ts";
import type { GrpcMethod } from "#lib/grpc/index.ts";
import { StorageError } from "#store/mvcc/index.ts";
import { etcdError, rpcErrorOf } from "../errors.ts";
import type { ResponseHeaderFactory } from "./kv.ts";
import {
  Empty,
  HeaderOnly,
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseIdRequest,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from "../messages.ts";
import type { ReadOnlyKeys } from "./read-only.ts";
import type { EtcdApiOptions } from "./types.ts";

/** About 285 years, the same limit as in etcd. */
const ttlSecondsMax = 9_000_000_000;

export function leaseMethods(
  { storage }: Pick<EtcdApiOptions, "storage">,
  header: ResponseHeaderFactory,
  readOnly: ReadOnlyKeys,
): [string, GrpcMethod][] {
  /** Header for calls that bypass the log. A write's response instead carries the revision at which it was applied. */
  const head = () => header(storage.revision);

  const keepAlive = async (id: bigint): Promise<number> => {
    const number = leaseNumber(id);
    if (number === undefined) return 0;
    try {
      return (await storage.leaseKeepAlive(number)).ttlSeconds;
    } catch (error) {
      // The stream serves many leases, so it must not fail. A TTL of zero means that the lease is gone.
      if (error instanceof StorageError && error.type === "LeaseNotFound") return 0;
      throw rpcErrorOf(error);
    }
  };

  /** Rejects if the lease holds read-only keys, because revoking a lease deletes its keys. */
  const refuseIfReadOnly = async (lease: number): Promise<void> => {
    for (const prefix of readOnly.prefixes) {
      const { kvs } = await storage.range({ key: prefix, rangeEnd: prefixEnd(prefix), keysOnly: true });
      if (kvs.some((kv) => kv.lease === lease)) readOnly.refuseIf(prefix);
    }
  };

  return [
    [
      "/etcdserverpb.Lease/LeaseGrant",
      unaryMethod(LeaseGrantRequest, LeaseGrantResponse, async ({ id, ttl }) => {
        if (ttl > ttlSecondsMax) throw etcdError("leaseTtlTooLarge");
        const wanted = id === 0n ? undefined : leaseNumber(id);
        if (id !== 0n && wanted === undefined) {
          throw new RpcError("InvalidArgument", "etcdserver: a lease ID must lie between 1 and 2^53-1 here");
        }
        try {
          const granted = await storage.leaseGrant({
            ttlSeconds: ttl,
            ...(wanted === undefined ? {} : { id: wanted }),
          });
          return { header: header(granted.revision), id: BigInt(granted.id), ttl: granted.ttlSeconds };
        } catch (error) {
          throw rpcErrorOf(error);
        }
      }),
    ],
    [
      "/etcdserverpb.Lease/LeaseRevoke",
      unaryMethod(LeaseIdRequest, HeaderOnly, async ({ id }) => {
        const number = leaseNumber(id);
        if (number === undefined) throw etcdError("leaseNotFound");
        try {
          await refuseIfReadOnly(number);
          const { revision } = await storage.leaseRevoke(number);
          return { header: header(revision) };
        } catch (error) {
          throw rpcErrorOf(error);
        }
      }),
    ],
    [
      "/etcdserverpb.Lease/LeaseKeepAlive",
      streamMethod(LeaseIdRequest, LeaseKeepAliveResponse, (call) => ({
        onMessage: async ({ id }) => {
          const ttl = await keepAlive(id);
          call.send({ header: head(), id, ttl });
        },
        onEnd: () => call.end(),
        onDrained: () => {},
        onClosed: () => {},
      })),
    ],
    [
      "/etcdserverpb.Lease/LeaseTimeToLive",
      unaryMethod(LeaseTimeToLiveRequest, LeaseTimeToLiveResponse, async ({ id, keys }) => {
        if (storage.leaseTimeToLive === undefined) throw unknownLeases();
        const number = leaseNumber(id);
        const lease = number === undefined ? undefined : await storage.leaseTimeToLive(number);
        if (lease === undefined) return { header: head(), id, ttl: -1 };
        return {
          header: head(),
          id,
          ttl: Math.max(0, Math.floor(lease.ttlSeconds)),
          grantedTtl: lease.grantedTtlSeconds,
          keys: keys ? lease.keys : [],
        };
      }),
    ],
    [
      "/etcdserverpb.Lease/LeaseLeases",
      unaryMethod(Empty, LeaseLeasesResponse, async () => {
        if (storage.leases === undefined) throw unknownLeases();
        const ids = [...(await storage.leases())].sort((left, right) => left - right);
        return { header: head(), leases: ids.map((id) => ({ id: BigInt(id) })) };
      }),
    ],
  ];
}

/** Returns undefined for an ID outside the supported range. */
function leaseNumber(id: bigint): number | undefined {
  return id > 0n && id <= BigInt(Number.MAX_SAFE_INTEGER) ? Number(id) : undefined;
}

function unknownLeases(): RpcError {
  return new RpcError("Unimplemented", "this datastore does not list leases");
}

/** Returns the smallest key greater than all keys with this prefix. */
export function prefixEnd(prefix: string): string {
  for (let i = prefix.length - 1; i >= 0; i--) {
    const code = prefix.charCodeAt(i);
    if (code < 0xff) return prefix.slice(0, i) + String.fromCharCode(code + 1);
  }
  return "\0";
}
