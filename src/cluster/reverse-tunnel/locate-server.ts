/** Finds the address at which this machine can reach a server. A server behind NAT may not know that address itself. */
import { lookup } from "node:dns/promises";
import { type Clock, isIp, joinHostPort, raceTimeout } from "#lib/base/index.ts";
import { readJsonResponse } from "#lib/base/schema/index.ts";
import { clusterApiPaths, publicCasSchema, reachableAddress, type ServerAddress } from "#store/cluster/index.ts";
import { raceByPreference } from "./first-preferred.ts";
import type { Endpoint } from "./protocol.ts";
import { serverOnlyTlsOptions } from "./sockets.ts";

export interface LocateServerOptions {
  readonly clock: Clock;
  /** The cluster CA in PEM. */
  readonly ca: string;
  /** The address or name that the node joined through. */
  readonly entry: Endpoint | undefined;
}

const answerMsMax = 4_000;

/**
 * Returns the server with the first address at which it responds under its own name: its advertised address, the last
 * one that worked, its external addresses, or the join entry. Returns `server` unchanged if none works. Never rejects.
 */
export async function locateServer(
  server: ServerAddress,
  { clock, ca, entry }: LocateServerOptions,
): Promise<ServerAddress> {
  const own = server.advertised ?? server;
  const external = (server.externalAddresses ?? []).map((address) => ({ address, port: own.port }));
  const all = [own, server, ...external, ...(entry ? await resolve(clock, entry) : [])];
  const candidates = [...new Map(all.map((each) => [joinHostPort(each.address, each.port), each])).values()];
  if (candidates.length === 1) return server;
  const found = await raceByPreference(clock, candidates, async (each) => (await askName(each, ca)) === server.name);
  return found === undefined ? server : reachableAddress(server, found);
}

/** Resolves the name every time, because home networks use dynamic DNS for addresses that change. */
async function resolve(clock: Clock, { address, port }: Endpoint): Promise<readonly Endpoint[]> {
  if (isIp(address)) return [{ address, port }];
  const result = lookup(address, { all: true }).catch(() => []);
  const found = await raceTimeout(clock, answerMsMax, { result, late: [] });
  return found.slice(0, 8).map((each) => ({ address: each.address, port }));
}

async function askName({ address, port }: Endpoint, ca: string): Promise<string | undefined> {
  try {
    const response = await fetch(`https://${joinHostPort(address, port)}${clusterApiPaths.ca}?format=json`, {
      proxy: false,
      keepalive: false,
      signal: AbortSignal.timeout(answerMsMax),
      tls: {
        ca,
        serverName: serverOnlyTlsOptions.servername,
        checkServerIdentity: serverOnlyTlsOptions.checkServerIdentity,
      },
    });
    return (await readJsonResponse(publicCasSchema, response, address)).server;
  } catch {
    return undefined;
  }
}
