/** Queries upstream name servers over UDP or TCP, and reads the host's resolv.conf. */
import { readFileSync } from "node:fs";
import { anyAddress, concatBytes, ipFamilyOf, joinHostPort, splitHostPort, type World } from "#lib/base/index.ts";
import type { NameServers } from "./forwarders.ts";
import type { DnsTransport } from "./server.ts";
import { decodeQuestion, isServerFailure, u16 } from "./wire.ts";

/** Treats a missing or unreadable file as empty, as the host's resolver does. */
export function readResolvConf(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

/** Allows time for recursion, and for a retry before a pod's resolver gives up after five seconds. */
const timeoutMs = 2000;
const attemptsMin = 2;
/** Each socket has its own source port, which an attacker must guess in addition to the ID. */
const socketsPerServer = 8;
/**
 * How long an unresponsive server is tried last. The server then regains its position, because it may know names that
 * the other servers do not.
 */
const demotionMs = 10_000;

class RemoteServer {
  readonly host: string;
  readonly port: number;
  sockets: (Promise<UdpClient> | undefined)[] = [];
  demotedUntilMs = -Infinity;

  constructor(address: string) {
    const { host, port = "53" } = splitHostPort(address);
    this.host = host;
    this.port = Number(port);
  }

  /** Queries in flight still receive their answers. */
  dropSockets(): void {
    for (const socket of this.sockets) void socket?.then((client) => client.retire()).catch(() => undefined);
    this.sockets = [];
  }
}

export class RemoteNameServers implements NameServers {
  readonly #world: World;
  readonly #servers: readonly RemoteServer[];
  #isClosed = false;

  /** Each server is an IP address with an optional port. */
  constructor(world: World, servers: readonly string[]) {
    this.#world = world;
    this.#servers = servers.map((each) => new RemoteServer(each));
  }

  /** Tries the next server if one times out or returns REFUSED or SERVFAIL. */
  async query(message: Uint8Array, transport: DnsTransport): Promise<Uint8Array> {
    const nowMs = this.#world.clock.monotonicMs();
    const rank = ({ demotedUntilMs }: RemoteServer) => Number(demotedUntilMs > nowMs);
    const servers = this.#servers.toSorted((a, b) => rank(a) - rank(b));
    let failure: unknown = new Error("no name server is configured");
    let refusal: Uint8Array | undefined;
    for (let attempt = 0; attempt < Math.max(refusal ? 0 : attemptsMin, servers.length); attempt++) {
      const server = servers[attempt % servers.length];
      if (server === undefined || this.#isClosed) break;
      try {
        const answer = transport === "tcp" ? await this.#askTcp(server, message) : await this.#askUdp(server, message);
        if (!isServerFailure(answer)) return answer;
        refusal = answer;
      } catch (error) {
        failure = error;
        this.#demote(server);
      }
    }
    if (refusal === undefined) throw failure;
    return refusal;
  }

  close(): void {
    this.#isClosed = true;
    for (const server of this.#servers) server.dropSockets();
  }

  #demote(server: RemoteServer): void {
    const nowMs = this.#world.clock.monotonicMs();
    if (server.demotedUntilMs > nowMs) return;
    server.demotedUntilMs = nowMs + demotionMs;
    // Drop the sockets, because a connected socket keeps its source address, and the host may no longer have that
    // address.
    server.dropSockets();
  }

  async #askUdp({ host, port, sockets }: RemoteServer, message: Uint8Array): Promise<Uint8Array> {
    const index = Math.floor(this.#world.random.float() * socketsPerServer);
    let client = sockets[index];
    if (client === undefined) {
      client = UdpClient.open(this.#world, host, port);
      sockets[index] = client;
      client.catch(() => (sockets[index] = undefined));
    }
    return (await client).ask(message);
  }

  async #askTcp({ host: server, port }: RemoteServer, message: Uint8Array): Promise<Uint8Array> {
    const world = this.#world;
    const answer = Promise.withResolvers<Uint8Array>();
    const cancel = world.clock.after(timeoutMs, () => answer.reject(new Error(`${server} did not answer over TCP`)));
    let received: Uint8Array = new Uint8Array(0);
    const connecting = Bun.connect({
      hostname: server,
      port,
      socket: {
        open: (socket) => void socket.write(Uint8Array.of(message.length >> 8, message.length & 255, ...message)),
        data: (_socket, bytes) => {
          received = concatBytes([received, bytes]);
          const length = received.length < 2 ? Number.POSITIVE_INFINITY : u16(received, 0);
          if (received.length < 2 + length) return;
          const whole = received.slice(2, 2 + length);
          if (answersQuestion(whole, message)) answer.resolve(whole);
          else answer.reject(new Error(`${server} answered a different question`));
        },
        close: () => answer.reject(new Error(`${server} closed the connection`)),
        error: (_socket, error) => answer.reject(error),
      },
    });
    // The timeout also covers connecting, because a server that drops packets never refuses the connection.
    connecting.catch(answer.reject);
    try {
      return await answer.promise;
    } finally {
      cancel();
      connecting.then(
        (socket) => socket.terminate(),
        () => undefined,
      );
    }
  }
}

interface Pending {
  readonly message: Uint8Array;
  readonly resolve: (answer: Uint8Array) => void;
  readonly reject: (error: Error) => void;
}

/** A connected UDP socket that multiplexes many queries by their IDs. */
class UdpClient {
  readonly #world: World;
  readonly #server: string;
  readonly #pending = new Map<number, Pending>();
  #socket: Bun.udp.ConnectedSocket<"uint8array"> | undefined;
  #isRetired = false;

  private constructor(world: World, server: string) {
    this.#world = world;
    this.#server = server;
  }

  static async open(world: World, server: string, port: number): Promise<UdpClient> {
    const client = new UdpClient(world, server);
    client.#socket = await Bun.udpSocket({
      hostname: anyAddress[ipFamilyOf(server)],
      connect: { hostname: server, port },
      binaryType: "uint8array",
      socket: {
        data: (_socket, bytes) => client.#receive(bytes),
        error: () => client.#fail(new Error(`no DNS server answers on ${joinHostPort(server, port)}`)),
      },
    });
    return client;
  }

  async ask(message: Uint8Array): Promise<Uint8Array> {
    const id = this.#freeId();
    const sent = message.slice();
    sent[0] = id >> 8;
    sent[1] = id & 255;
    const outcome = Promise.withResolvers<Uint8Array>();
    this.#pending.set(id, { message: sent, resolve: outcome.resolve, reject: outcome.reject });
    const cancel = this.#world.clock.after(timeoutMs, () =>
      outcome.reject(new Error(`${this.#server} did not answer within ${timeoutMs} ms`)),
    );
    try {
      this.#socket?.send(sent);
      return await outcome.promise;
    } finally {
      cancel();
      this.#pending.delete(id);
      if (this.#isRetired) this.retire();
    }
  }

  /** Closes the socket once no query is in flight. */
  retire(): void {
    this.#isRetired = true;
    if (this.#pending.size === 0) this.#socket?.close();
  }

  #freeId(): number {
    for (;;) {
      const [high = 0, low = 0] = this.#world.random.bytes(2);
      const id = (high << 8) | low;
      if (!this.#pending.has(id)) return id;
    }
  }

  #receive(bytes: Uint8Array): void {
    const pending = this.#pending.get(u16(bytes, 0));
    // Ignore a late or forged answer, since the real one may still arrive.
    if (pending === undefined || !answersQuestion(bytes, pending.message)) return;
    pending.resolve(bytes.slice());
  }

  /** Handles an ICMP error, which means that nothing is listening on the port. */
  #fail(error: Error): void {
    for (const pending of this.#pending.values()) pending.reject(error);
  }
}

function answersQuestion(answer: Uint8Array, query: Uint8Array): boolean {
  const asked = decodeQuestion(query);
  const answered = decodeQuestion(answer);
  return (
    ((answer[2] ?? 0) & 0x80) !== 0 &&
    answered !== undefined &&
    answered.name === asked?.name &&
    answered.type === asked.type &&
    answered.class === asked.class
  );
}
