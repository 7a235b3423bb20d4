import { expect, test } from "bun:test";
import { resticErrorOf } from "./failures.ts";
import { resticInvocationOf } from "./invocation.ts";

const invoke = (url: string, credentials: Record<string, string> = {}) =>
  resticInvocationOf({ url, label: "it", password: btoa("secret"), credentials }, "/run");

test("a restic backend gets only its own environment variables, and no secret is passed as a flag", () => {
  const credentials = { AWS_ACCESS_KEY_ID: "id", B2_ACCOUNT_KEY: "key", LD_PRELOAD: "evil.so", caCertificate: "PEM" };
  expect(invoke("s3:host/bucket/m1", credentials)).toEqual({
    flags: ["--password-file=/run/password", "--cacert=/run/caCertificate"],
    variables: { AWS_ACCESS_KEY_ID: "id", RESTIC_REPOSITORY: "s3:host/bucket/m1" },
    files: { password: new TextEncoder().encode("secret"), caCertificate: "PEM" },
  });
  const user = { RESTIC_REST_USERNAME: "me", RESTIC_REST_PASSWORD: "$&/@" };
  expect(invoke("rest:https://host/m1", user).variables["RESTIC_REPOSITORY"]).toBe(
    "rest:https://me:%24%26%2F%40@host/m1",
  );
});

test.each([
  ["sftp:me@nas:/backups/m1", "'-oIdentityFile=/run/sshKey' '-s' '--' 'me@nas' 'sftp'"],
  ["sftp://me@[fd00::1]:2222//backups/m1", "'-oPort=2222' '-oIdentityFile=/run/sshKey' '-s' '--' 'me@fd00::1' 'sftp'"],
])("builds the ssh command for %s", (url, end) => {
  expect(invoke(url, { sshKey: "KEY" }).flags.at(-1)).toEndWith(end);
});

test("an unresponsive server is not reported as a missing repository, and the message omits the password", () => {
  const output =
    'Fatal: unable to open config file: Head "https://me:secret@host/config": dial tcp: connection refused\n' +
    "Is there a repository at the following location?\nrest:https://me:***@host/\n";
  expect(resticErrorOf("it", output)).toMatchObject({
    reason: "Other",
    message: 'it cannot be used: unable to open config file: Head "https://host/config": dial tcp: connection refused',
  });
});
