import { expect, test } from "bun:test";
import { bufferIo } from "../../terminal/test-io.ts";
import { ContainerOutput } from "./container-output.ts";

const encode = (text: string) => new TextEncoder().encode(text);

test.each([
  { when: "it exits before the client attaches", logs: ["a\n", "a\nb"], attached: [], all: "a\nb" },
  {
    when: "it writes only after the client has attached",
    logs: ["", "a\nb\n"],
    attached: ["a\n", "b\n"],
    all: "a\nb\n",
  },
  { when: "it writes while the client attaches", logs: ["a\n", "a\nü\nc\n"], attached: ["", "c\n"], all: "a\nü\nc\n" },
  { when: "its lines repeat", logs: ["a\n", "a\na\na\n"], attached: ["a\n"], all: "a\na\na\n" },
  { when: "the log lacks an incomplete line", logs: ["", "a\nb\n"], attached: ["b\n$ "], all: "a\nb\n$ " },
  { when: "the log lags behind", logs: ["", "a\n"], attached: ["b\n"], all: "a\nb\n" },
])("a container's output is printed once if $when", async ({ logs, attached, all }) => {
  const { io, text } = bufferIo();
  const snapshots = logs.values();
  const output = new ContainerOutput(io, async function* () {
    for (const character of snapshots.next().value!) yield encode(character);
  });

  await output.printLog();
  for (const chunk of attached) await output.printAttached(encode(chunk));
  if (!output.isAttached) await output.printLog({ follow: "true" });
  expect(text()).toBe(all);
});
