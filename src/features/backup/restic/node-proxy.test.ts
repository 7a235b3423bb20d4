import { expect, test } from "bun:test";
import { connect } from "node:net";
import { testDirectory } from "#test/support/test-directory.ts";
import { openNodeProxy } from "./node-proxy.ts";

test("other local users cannot use the proxy", async () => {
  using node = Bun.listen({
    hostname: "127.0.0.1",
    port: 0,
    socket: { open: (socket) => void socket.end("kubelet"), data() {} },
  });
  using proxy = await openNodeProxy(async () => ({ address: "127.0.0.1", port: node.port }));
  const { port, username, password } = new URL(proxy.url);
  const answerTo = async (credentials: string) => {
    const socket = connect(Number(port), "127.0.0.1");
    socket.write(`CONNECT m2:443 HTTP/1.1\r\nProxy-Authorization: Basic ${btoa(credentials)}\r\n\r\n`);
    return (await socket.toArray()).join("");
  };
  expect(await answerTo(`${username}:${password}`)).toEndWith("kubelet");
  expect(await answerTo("kubun:guess")).toBe("");
});

test("forwards through a tunnel while there is one, until it is disposed", async () => {
  const socketPath = `${testDirectory()}/tunnel`;
  using _ = Bun.listen({ unix: socketPath, socket: { open: (socket) => void socket.end("kubelet"), data() {} } });
  const routes = [{ address: "192.0.2.1", port: 1, socketPath }];
  const proxy = await openNodeProxy(async () => routes.shift() ?? Promise.reject(new Error("no tunnel")));
  const { port, password } = new URL(proxy.url);
  const ask = async () => {
    const socket = connect(Number(port), "127.0.0.1");
    socket.write(`CONNECT m2:443 HTTP/1.1\r\nProxy-Authorization: Basic ${btoa(`kubun:${password}`)}\r\n\r\n`);
    return (await socket.toArray()).join("");
  };
  expect([await ask(), await ask()]).toEqual(["HTTP/1.1 200 OK\r\n\r\nkubelet", ""]);
  proxy[Symbol.dispose]();
  await expect(ask()).rejects.toThrow("ECONNREFUSED");
});
