import { expect, test } from "bun:test";
import { createHelper } from "./helper-thread.ts";

const configuration = (keys: number) => ({
  bytes: Buffer.from(`kind: ConfigMap\ndata:\n${Array.from({ length: keys }, (_, key) => `  k${key}: v\n`).join("")}`),
});

test("a task that takes too much processor time is given up, and the next one is done", async () => {
  const helper = createHelper({ fieldTracking: "all", taskMsMax: 1000 });
  try {
    const endless = helper.run("readConfiguration", configuration(3_000_000));
    const next = helper.run("readConfiguration", configuration(1));
    await expect(endless).rejects.toThrow("its check was given up");
    expect((await next).object).toMatchObject({ data: { k0: "v" } });
  } finally {
    helper.close();
  }
});
