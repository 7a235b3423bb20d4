import { expect, test } from "bun:test";
import { resticErrorOf } from "./failures.ts";

test.each([
  "Disk quota exceeded",
  "wrong password or no key found",
  "repository is already locked by PID 123 on m1 by root",
  "unable to open config file: stat: no such file",
  "Host key verification failed.",
  "",
])("explains %p", (output) => {
  const { reason, message } = resticErrorOf("m1", output);
  expect(`${reason}: ${message}`).toMatchSnapshot();
});

test.each([
  [
    "a stack trace",
    "Fatal: bad main.go\nmain.run\n\t/src/main.go\n/disk/m1\n/disk is Fatal: gone\n",
    "bad main.go; /disk is Fatal: gone",
  ],
  ["retries", "Save returned error, retrying after 1s: EOF\nSave returned error, retrying after 20s: EOF", "Save EOF"],
  [
    "the JSON of restic 0.18",
    String.raw`{"message_type":"error","error":{"message":"\u003csnapshot\u003e is bad"}}
{"message_type":"exit_error","code":1,"message":"Fatal: no way\nmain.run\n\t/src/main.go"}`,
    "<snapshot> is bad; no way",
  ],
  ["passwords", "Get https://me:secret@host/", "Get https://host/"],
  ["nothing of 500 characters", "x".repeat(500), "x".repeat(500)],
  ["the start of a longer text", `a${"x".repeat(500)}`, `…${"x".repeat(500)}`],
])("omits %s", (_, output, detail) => {
  expect(resticErrorOf("m1", output).message).toBe(`m1 cannot be used: ${detail}`);
});
