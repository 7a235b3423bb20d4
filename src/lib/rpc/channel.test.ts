import { expect, test } from "bun:test";
import { RpcChannel, type RpcFunctions } from "./index.ts";

/** Connects two ends whose messages are cloned and delivered asynchronously, as with a worker thread. */
function connect<Left extends RpcFunctions<Left>, Right extends RpcFunctions<Right>>(ofLeft: Left, ofRight: Right) {
  const postTo = (end: () => Pick<RpcChannel, "receive">) => (message: unknown) => {
    const clone = structuredClone(message);
    queueMicrotask(() => end().receive(clone));
  };
  const left: RpcChannel<Right> = new RpcChannel({ post: postTo(() => right), functions: ofLeft });
  const right: RpcChannel<Left> = new RpcChannel({ post: postTo(() => left), functions: ofRight });
  return { left, right };
}

test("both sides can call each other, and calls start in order", async () => {
  const seen: number[] = [];
  const { left, right } = connect({ greet: (name: string) => `hello ${name}` }, { add: (n: number) => seen.push(n) });
  expect(await Promise.all([left.call("add", 7), left.call("add", 8), right.call("greet", "you")])).toEqual([
    1,
    2,
    "hello you",
  ]);
  expect(seen).toEqual([7, 8]);
});

test("an error keeps its name, message and stack", async () => {
  const error = Object.assign(new Error("the port is taken"), { name: "StartError" });
  const { left } = connect({}, { fail: (): Promise<void> => Promise.reject(error), vague: () => Promise.reject() });
  const received = await left.call("fail").catch((thrown: unknown) => thrown);
  expect(received).toBeInstanceOf(Error);
  expect(received).toMatchObject({ name: "StartError", message: "the port is taken", stack: error.stack });
  await expect(left.call("vague")).rejects.toThrow("undefined");
});

test("a call fails if its function is missing, or if an argument or the result cannot be sent", async () => {
  const { left } = connect({}, { take: (_value: unknown) => 1, give: () => () => 1 });
  await expect(left.call("missing" as "give")).rejects.toThrow('no function "missing"');
  await expect(left.call("take", () => 1)).rejects.toThrow("clone");
  await expect(left.call("give")).rejects.toThrow("clone");
});

test("closing rejects pending and later calls with the first error, and ignores incoming calls", async () => {
  let calls = 0;
  const { left, right } = connect({ count: () => calls++ }, { hang: () => new Promise<void>(() => {}) });
  const pending = left.call("hang");
  const error = new Error("the process ended");
  left.close(error);
  left.close(new Error("a later reason"));
  void right.call("count");
  await expect(pending).rejects.toBe(error);
  await expect(left.call("hang")).rejects.toBe(error);
  expect(calls).toBe(0);
});
