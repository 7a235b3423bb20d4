/** Asks the host's name servers, over UDP or TCP. */
import { readFileSync, statSync } from "node:fs";
import { anyAddress, concatBytes, familyOf, joinHostPort, type World } from "#lib/base/index.ts";
import { nameServers } from "./resolv-conf.ts";
import type { Transport, Upstream } from "./server.ts";
import { decodeQuestion, u16 } from "./wire.ts";

export interface HostUpstreamOptions {
  readonly world: World;
  /** `resolvConf` is the path of `/etc/resolv.conf`, which is read again when it changes. */
  readonly resolvConf: string;
  /** `skip` has the addresses of this DNS server itself: questions to them would come back. */
  readonly skip: ReadonlySet<string>;
  /** The default is the name servers in `resolvConf`. */
  readonly servers?: readonly string[];
  readonly port?: number;
}

/** A name server may have to ask distant servers itself. The resolvers of pods give up after five seconds. */
const timeoutMs = 2000;
const attemptsMax = 2;
/** Each socket has its own source port, which a forged answer must guess in addition to the id. */
const socketsPerServer = 8;
const checkFileMs = 5000;

export class HostUpstream implements Upstream {
  readonly #options: HostUpstreamOptions;
  /** The key consists of server and number. */
  readonly #sockets = new Map<string, Promise<UdpAsker>>();
  #servers: readonly string[] = [];
  #checkedMs = -Infinity;
  #fileMs = -1;

  constructor(options: HostUpstreamOptions) {
    this.#options = options;
  }

  async query(message: Uint8Array, transport: Transport): Promise<Uint8Array> {
    const servers = this.#currentServers();
    if (servers.length === 0) throw new Error("this host has no name servers");
    let failure: unknown;
    for (let attempt = 0; attempt < Math.max(attemptsMax, servers.length); attempt++) {
      const server = servers[attempt % servers.length] ?? "";
      try {
        return transport === "tcp" ? await this.#askTcp(server, message) : await this.#askUdp(server, message);
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  close(): void {
    for (const socket of this.#sockets.values()) {
      void socket.then((asker) => asker.close()).catch(() => undefined);
    }
    this.#sockets.clear();
  }

  #currentServers(): readonly string[] {
    const { servers, world, resolvConf, skip } = this.#options;
    if (servers !== undefined) return servers;
    const nowMs = world.clock.monotonicMs();
    if (nowMs - this.#checkedMs < checkFileMs) return this.#servers;
    this.#checkedMs = nowMs;
    try {
      const { mtimeMs } = statSync(resolvConf);
      if (mtimeMs !== this.#fileMs) this.#servers = nameServers(readFileSync(resolvConf, "utf8"), skip);
      this.#fileMs = mtimeMs;
    } catch (error) {
      world.log.warn("cannot read the host's name servers", { file: resolvConf, error });
      this.#servers = [];
    }
    return this.#servers;
  }

  async #askUdp(server: string, message: Uint8Array): Promise<Uint8Array> {
    const { world, port = 53 } = this.#options;
    const key = `${server}/${Math.floor(world.random.float() * socketsPerServer)}`;
    let asker = this.#sockets.get(key);
    if (asker === undefined) {
      asker = UdpAsker.open(world, server, port);
      this.#sockets.set(key, asker);
      asker.catch(() => this.#sockets.delete(key));
    }
    return (await asker).ask(message);
  }

  async #askTcp(server: string, message: Uint8Array): Promise<Uint8Array> {
    const { world, port = 53 } = this.#options;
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
          else answer.reject(new Error(`${server} answered another question`));
        },
        close: () => answer.reject(new Error(`${server} closed the connection`)),
        error: (_socket, error) => answer.reject(error),
      },
    });
    // The time limit also ends the wait for a connection: a server that drops packets never refuses one.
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

/** A `UdpAsker` is one connected UDP socket with many questions under way. */
class UdpAsker {
  readonly #world: World;
  readonly #server: string;
  readonly #pending = new Map<number, Pending>();
  #socket: Bun.udp.ConnectedSocket<"uint8array"> | undefined;

  private constructor(world: World, server: string) {
    this.#world = world;
    this.#server = server;
  }

  static async open(world: World, server: string, port: number): Promise<UdpAsker> {
    const asker = new UdpAsker(world, server);
    asker.#socket = await Bun.udpSocket({
      hostname: anyAddress[familyOf(server)],
      connect: { hostname: server, port },
      binaryType: "uint8array",
      socket: {
        data: (_socket, bytes) => asker.#receive(bytes),
        error: () => asker.#fail(new Error(`no DNS server answers on ${joinHostPort(server, port)}`)),
      },
    });
    return asker;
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
    }
  }

  close(): void {
    this.#socket?.close();
    this.#fail(new Error("closed"));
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
    // A late or forged answer is ignored. The right one may still arrive.
    if (pending === undefined || !answersQuestion(bytes, pending.message)) return;
    pending.resolve(bytes.slice());
  }

  /** `#fail` is called for an ICMP error: no program listens on the port. */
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
