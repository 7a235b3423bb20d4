/**
 * Serves the API calls of a user-written controller. Its code may come from a link, so it runs in a sandbox and its
 * messages are untrusted.
 */
import { createInformerSet, discoverResources, type InformerSet, type ResourceReference } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { Cluster } from "#lab/library/public.ts";
import { errorMessage, isJsonObject, TokenBucket, type World } from "#lib/base/index.ts";

export interface UserScriptOptions {
  readonly cluster: Cluster;
  readonly world: World;
  /** The number of lines in the user's file. */
  readonly lineCount: number;
  readonly print: (line: string) => void;
  readonly send: (message: unknown) => void;
  /** Called when the script must be terminated. */
  readonly stop: () => void;
}

const rate = { perSecond: 100, burst: 1_000 };
const lineLengthMax = 2_000;

export class UserScript {
  readonly #options: UserScriptOptions;
  readonly #informers: InformerSet;
  readonly #allowance: TokenBucket;
  #watchesLeft = 20;

  constructor(options: UserScriptOptions) {
    const { cluster, world } = options;
    this.#options = options;
    this.#informers = createInformerSet({ client: cluster.client, world });
    this.#allowance = new TokenBucket(rate, world.clock.monotonicMs());
  }

  async receive(message: unknown): Promise<void> {
    const { world, print, send, stop } = this.#options;
    if (!this.#allowance.take(world.clock.monotonicMs())) {
      print(`The script was stopped because it made more than ${rate.perSecond} calls per second.`);
      return stop();
    }
    const { id, method, argument } = isJsonObject(message) ? message : {};
    try {
      send({ id, value: await this.#call(id, method, argument) });
    } catch (error) {
      send({ id, error: errorMessage(error) });
    }
  }

  close(): void {
    this.#informers.stop();
  }

  async #call(id: unknown, method: unknown, argument: unknown): Promise<unknown> {
    const { cluster, lineCount, print, send } = this.#options;
    switch (method) {
      case "log":
        return print(String(argument).slice(0, lineLengthMax));
      case "fail": {
        const { text, line } = argument as { readonly text: string; readonly line: number | undefined };
        // The parser notices an unclosed bracket only in the code that follows the user's.
        const place = line ? `line ${Math.min(line, lineCount)}: ` : "";
        return print(place + text.replace(/^Uncaught /, "").slice(0, lineLengthMax));
      }
      case "apply":
        return (await cluster.apply(argument as object))[0];
      case "list":
        return (await cluster.client.list(await this.#resourceOf(argument))).items;
      case "remove": {
        const { kind, metadata } = argument as KubeObject;
        const name = { name: metadata.name!, namespace: metadata.namespace ?? "default" };
        return cluster.client.delete(await this.#resourceOf(kind), name);
      }
      case "watch":
        if (this.#watchesLeft-- <= 0) throw new Error("the script has too many watches");
        return void this.#informers.informer(await this.#resourceOf(argument)).subscribe((change) => {
          if (change.type !== "deleted") send({ id, object: change.object });
        });
      default:
        throw new Error("there is no such function");
    }
  }

  async #resourceOf(name: unknown): Promise<ResourceReference<KubeObject>> {
    const { resources } = await discoverResources(this.#options.cluster.client);
    const found = resources.find(({ kind, plural }) => kind === name || plural === name);
    if (found) return found;
    throw new Error(`the cluster has no kind ${String(name)}`);
  }
}

/** Returns the source for the sandbox worker. The user's code has the five API names in scope, and starts on the first line, so that it keeps its line numbers. */
export const sandboxSourceOf = (
  source: string,
): string => `async function main({ watch, list, apply, remove, console }) {${source}
}
const waiting = new Map(), handlers = new Map();
let count = 0, turn = Promise.resolve();
const call = (method, argument, id = ++count) =>
  new Promise((resolve, reject) => {
    postMessage({ id, method, argument });
    waiting.set(id, { resolve, reject, origin: new Error() });
  });
const textOf = (value) => (typeof value === "object" && !(value instanceof Error) ? JSON.stringify(value) : String(value));
const log = (...values) => void call("log", values.map(textOf).join(" "));
const fail = (error) => {
  const lines = Array.from(String(error?.stack).matchAll(/:(\\d+):\\d+\\)?$/gm), ([, line]) => Number(line));
  void call("fail", { text: textOf(error), line: lines.find((line) => line <= ${source.split("\n").length}) });
};
addEventListener("message", ({ data: { id, object, value, error } }) => {
  if (object) {
    turn = turn.then(() => handlers.get(id)(object)).catch(fail);
    return;
  }
  if (error === undefined) waiting.get(id).resolve(value);
  else waiting.get(id).reject(Object.assign(waiting.get(id).origin, { message: error }));
  waiting.delete(id);
});
addEventListener("unhandledrejection", (event) => {
  event.preventDefault();
  fail(event.reason);
});
main({
  watch: (kind, handler) => (handlers.set(++count, handler), call("watch", kind, count)),
  list: (kind) => call("list", kind),
  apply: (object) => call("apply", object),
  remove: (object) => call("remove", object),
  console: { log, info: log, warn: log, error: log },
}).catch(fail);`;
