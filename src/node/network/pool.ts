/**
 * Pod IP address management. Each reservation is a small file that is created exclusively, so a crash can never assign
 * an address twice.
 *
 * A crash between creating and writing the file leaves an empty file, which blocks the address until `retain` removes
 * the file.
 *
 * Addresses are assigned round robin, so a released address stays unused for as long as possible. Rules and connections
 * may still refer to that address.
 *
 * With dual stack, a pod has the same offset in both CIDRs, and the reservation file is named after the pod's first
 * address.
 */
import * as v from "valibot";
import {
  addressAt,
  anyAddress,
  type Cidr,
  cidrSize,
  formatCidr,
  formatVersions,
  isIp,
  isLoopbackIp,
  parseIp,
} from "#lib/base/index.ts";
import { existsSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { discardMirror, readMirroredFile, withoutMirrorSuffix, writeMirror } from "#lib/base/io.ts";
import { decodeVersionedJson, type Infer, opaqueObject, SchemaError } from "#lib/base/schema/index.ts";
import { removeTreeSync } from "#lib/linux/io.ts";
import type { AttachRequest } from "./types.ts";

type HostPort = AttachRequest["portMappings"][number] & {
  /**
   * A host process was using the port on a loopback address when the pod started, so the host port does not apply to
   * loopback.
   */
  readonly skipsLoopback?: true;
};

const ipReservationSchema = v.object({
  sandboxId: v.string(),
  /** One address per pod CIDR of the node. */
  addresses: v.array(v.string()),
  portMappings: v.array(opaqueObject<HostPort>()),
  /** The pod's namespace. */
  namespace: v.optional(v.string()),
  /** The namespace in which the DNS server resolves this pod's short names. */
  dnsNamespace: v.optional(v.string()),
});
export type IpReservation = Infer<typeof ipReservationSchema>;

/** Skips the network address and the gateway. */
const firstOffset = 2;
/** Maximum number of addresses used from a CIDR. */
const sizeMax = 65_536n;

export class AddressPool {
  readonly #directory: string;
  readonly #ranges: readonly Cidr[];
  /** Number of addresses available to pods. */
  readonly #count: number;
  /** Keyed by the first address. */
  readonly #byAddress = new Map<string, IpReservation>();
  readonly #bySandbox = new Map<string, IpReservation>();
  /** Index at which the search for a free address starts. */
  #next = 0;

  constructor(directory: string, ranges: readonly Cidr[]) {
    this.#directory = directory;
    this.#ranges = ranges;
    const size = ranges.map(cidrSize).reduce((least, each) => (each < least ? each : least), sizeMax);
    // The last two addresses are reserved for the connectivity probe.
    this.#count = Number(size) - firstOffset - 2;
  }

  /**
   * Loads the reservations of earlier runs. If the CIDR has changed, addresses outside the new CIDR stay reserved until
   * they are released.
   */
  load(): void {
    mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
    this.#byAddress.clear();
    this.#bySandbox.clear();
    let newestMs = -1;
    for (const file of readdirSync(this.#directory)) {
      const name = withoutMirrorSuffix(file);
      const address = parseIp(name);
      if (address === undefined || this.#byAddress.has(name)) continue;
      const path = join(this.#directory, name);
      this.#remember(readReservation(path, name));
      const { mtimeMs } = statSync(path, { throwIfNoEntry: false }) ?? { mtimeMs: -1 };
      const index = Number(address.value - this.#ranges[0]!.value) - firstOffset;
      if (mtimeMs <= newestMs || index < 0 || index >= this.#count) continue;
      newestMs = mtimeMs;
      this.#next = index + 1;
    }
  }

  get(sandboxId: string): IpReservation | undefined {
    return this.#bySandbox.get(sandboxId);
  }

  list(): Iterable<IpReservation> {
    return this.#byAddress.values();
  }

  /** Idempotent: a sandbox that already has an address keeps it. A new one gets none of the `avoided` addresses. */
  reserve(
    request: Pick<IpReservation, "sandboxId" | "portMappings" | "namespace"> &
      Pick<AttachRequest, "preferredIp" | "dockerDns">,
    avoided: ReadonlySet<string> = new Set(),
  ): IpReservation {
    const { sandboxId, portMappings, namespace, dockerDns } = request;
    const existing = this.#bySandbox.get(sandboxId);
    if (existing !== undefined) return existing;
    const isFree = (address: string) => !this.#byAddress.has(address) && !avoided.has(address);
    const { preferredIp = "" } = request;
    const index = (isFree(preferredIp) ? this.#indexOf(preferredIp) : undefined) ?? this.#nextFree(isFree);
    const addresses = this.#ranges.map((range) => addressAt(range, firstOffset + index));
    const reservation = {
      sandboxId,
      addresses,
      portMappings,
      ...(namespace && { namespace }),
      ...(dockerDns && { dnsNamespace: dockerDns.namespace }),
    };
    writeFileSync(this.#path(reservation), encode(reservation), { flag: "wx" });
    writeMirror(this.#path(reservation), encode(reservation));
    this.#next = index + 1;
    this.#remember(reservation);
    return reservation;
  }

  release(reservation: IpReservation): void {
    discardMirror(this.#path(reservation));
    rmSync(this.#path(reservation), { force: true });
    this.#byAddress.delete(reservation.addresses[0]!);
    if (this.#bySandbox.get(reservation.sandboxId) === reservation) this.#bySandbox.delete(reservation.sandboxId);
  }

  /** Removes all reservations, including their files. */
  clear(): void {
    this.#byAddress.clear();
    this.#bySandbox.clear();
    removeTreeSync(this.#directory);
  }

  #remember(reservation: IpReservation): void {
    this.#byAddress.set(reservation.addresses[0]!, reservation);
    if (reservation.sandboxId !== "") this.#bySandbox.set(reservation.sandboxId, reservation);
  }

  #indexOf(text: string): number | undefined {
    const address = parseIp(text);
    if (address === undefined) return undefined;
    const index = Number(address.value - this.#ranges[0]!.value) - firstOffset;
    return index >= 0 && index < this.#count ? index : undefined;
  }

  #nextFree(isFree: (address: string) => boolean): number {
    for (let step = 0; step < this.#count; step++) {
      const index = (this.#next + step) % this.#count;
      if (isFree(addressAt(this.#ranges[0]!, firstOffset + index))) return index;
    }
    throw new Error(
      `no free pod address in ${this.#ranges.map(formatCidr).join()}: all ${this.#byAddress.size} are in use; ` +
        "delete pods or give the node a larger pod CIDR",
    );
  }

  #path({ addresses }: IpReservation): string {
    return join(this.#directory, addresses[0]!);
  }
}

/** Returns the directory of the reservation files, within the pod network's directory. */
export const poolDirectoryOf = (networkDirectory: string): string => join(networkDirectory, "addresses");

/**
 * Returns the namespaces of the pod with this first address. Another process may call this. The file exists before
 * the pod can send a packet, and a pod can send only from its own address.
 */
export function readDnsClient(networkDirectory: string, address: string): Partial<IpReservation> {
  try {
    return readReservation(join(poolDirectoryOf(networkDirectory), address), address);
  } catch {
    // The client is not a pod of this node, or the file is from a newer version.
    return {};
  }
}

function readRecords(networkDirectory: string): readonly Partial<IpReservation>[] {
  const directory = poolDirectoryOf(networkDirectory);
  const addresses = existsSync(directory) ? readdirSync(directory).filter(isIp) : [];
  return addresses.map((address) => readDnsClient(networkDirectory, address));
}

/** Returns the host ports that this node's pods have on other addresses than loopback. Another process may call this. */
export function readHostPorts(networkDirectory: string, protocol: HostPort["protocol"]) {
  return readRecords(networkDirectory).flatMap(({ namespace, portMappings = [] }) => {
    if (namespace === undefined) return [];
    return portMappings
      .filter((each) => each.protocol === protocol && !isLoopbackIp(each.hostIp))
      .map(({ hostIp, hostPort }) => ({ address: hostIp || anyAddress.IPv6, port: hostPort, namespace }));
  });
}

/**
 * Tells `readDnsClient` about a pod whose address a CNI plugin has assigned. Call it for every such pod: a record
 * stays until `forgetDnsClient` removes it, or the next pod with that address replaces it.
 */
export function recordDnsClient(
  networkDirectory: string,
  { sandboxId, namespace, dockerDns }: Pick<AttachRequest, "sandboxId" | "dockerDns"> & { readonly namespace: string },
  addresses: readonly string[],
): void {
  const [address] = addresses;
  if (address === undefined) return;
  const directory = poolDirectoryOf(networkDirectory);
  discardMirror(join(directory, address));
  const reservation: IpReservation = {
    sandboxId,
    addresses,
    portMappings: [],
    namespace,
    ...(dockerDns && { dnsNamespace: dockerDns.namespace }),
  };
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  writeFileSync(join(directory, address), encode(reservation));
}

export function forgetDnsClient(networkDirectory: string, sandboxId: string): void {
  for (const { addresses } of readRecords(networkDirectory).filter((each) => each.sandboxId === sandboxId))
    rmSync(join(poolDirectoryOf(networkDirectory), addresses![0]!), { force: true });
}

const encode = (reservation: IpReservation): string =>
  JSON.stringify({ version: formatVersions.addressRecord.writes, ...reservation });

function readReservation(path: string, address: string): IpReservation {
  try {
    const { sandboxId, addresses, portMappings, namespace, dnsNamespace } = decodeVersionedJson(
      "addressRecord",
      ipReservationSchema,
      readMirroredFile(path) ?? "",
      path,
    );
    return {
      sandboxId,
      addresses,
      portMappings,
      ...(namespace && { namespace }),
      ...(dnsNamespace && { dnsNamespace }),
    };
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error;
    // An empty file left by a crash. See the file header.
    return { sandboxId: "", addresses: [address], portMappings: [] };
  }
}
