import { expect, test } from "bun:test";
import { Readable } from "node:stream";
import Docker from "dockerode";
import { awaitProgress } from "./daemon.ts";

test.each([{ error: "denied" }, { errorDetail: { message: "denied" } }])(
  "a pull fails with the event %j",
  async (event) => {
    const progress = Readable.from([`${JSON.stringify(event)}\n`]);
    await expect(awaitProgress(new Docker({ socketPath: "/dev/null" }), progress)).rejects.toThrow("denied");
  },
);
