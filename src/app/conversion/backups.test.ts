import { expect, test } from "bun:test";
import { holdsPassword } from "./backups.ts";

const secret = (password: string) => `${JSON.stringify({ kind: "Secret", data: { password: btoa(password) } })}\n`;

async function* exportOf(...parts: readonly (string | Error)[]) {
  for (const part of parts) {
    if (part instanceof Error) throw part;
    yield Buffer.from(part);
  }
}

test.each([
  ["the password", [secret("other"), secret("sesame")], true],
  ["the password as a file has it", [secret("sesame\r\n")], true],
  ["guesses", [secret(""), secret("sesam"), secret("sesame2"), '{"password"\n'], false],
  ["damage before the password", [new Error("damaged"), secret("sesame")], false],
])("an export with %s", async (_, parts, isProof) => {
  expect(await holdsPassword(exportOf(...parts), btoa("sesame"))).toBe(isProof);
});
