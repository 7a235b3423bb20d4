import { expect, test } from "bun:test";
import { once } from "node:events";
import { existsSync, statSync } from "node:fs";
import { connect } from "node:net";
import { dirname, join } from "node:path";
import { streamPair } from "#lib/base/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { LocalSockets } from "./local-sockets.ts";

test.each(["short", "long".repeat(30)])(
  "only the agent's user can connect to a tunnel socket in the directory %s",
  async (name) => {
    const sockets = new LocalSockets(createSystemWorld({ level: "error" }), join(testDirectory(), name));
    const [near, far] = streamPair();
    const path = await sockets.open("pod", async () => near);
    expect([statSync(path).isSocket(), statSync(dirname(path)).mode & 0o777]).toEqual([true, 0o700]);

    const client = connect({ path });
    void far.writable.getWriter().write(Buffer.from("from the pod"));
    expect(String((await once(client, "data"))[0])).toBe("from the pod");
    client.destroy();
    sockets.close();
    expect(existsSync(path)).toBe(false);
  },
);
