import { expect, test } from "bun:test";
import { backendEnvFor, resticInvocationOf } from "./invocation.ts";
import { backendPathsOf } from "./sandbox-paths.ts";

const systemPaths = backendPathsOf("/disk", {});
const extraPathsOf = (url: string, env: Record<string, string | undefined>) =>
  backendPathsOf(url, env)
    .slice(systemPaths.length)
    .map(({ path }) => path);

test("every backend sees the system's files, but no directory with secrets", () => {
  const isVisible = (file: string) => systemPaths.some(({ path }) => `${file}/`.startsWith(`${path}/`));
  const files = ["/etc/resolv.conf", "/etc/shadow", "/etc/ssl/private", "/etc/kubun", "/var/lib/kubun", "/root"];
  expect(files.filter(isVisible)).toEqual(["/etc/resolv.conf"]);
  expect(new Set(systemPaths.map(({ access }) => access))).toEqual(new Set(["system"]));
});

test.each(["azure", "b2", "gs", "rclone", "rest", "s3", "sftp", "swift", "/disk"])(
  "%s sees only its own credentials",
  (backend) => {
    const names = "AZURE_A B2_A GOOGLE_A RCLONE_CONFIG_A RESTIC_REST_A AWS_A OS_A ST_A LD_PRELOAD".split(" ");
    const env = backendEnvFor(`${backend}:x`, {
      ...Object.fromEntries(names.map((name) => [name, "1"])),
      AWS_EMPTY: "",
    });
    expect([...Object.keys(env), ...extraPathsOf(`${backend}:x`, { HOME: "/root" })].join()).toMatchSnapshot();
  },
);

test("only absolute paths in path variables become visible", () => {
  const ignored = {
    A_FILE: "relative/",
    B_FILE: undefined,
    A_FILES: "/x",
    MY_SSH_AUTH_SOCK: "/x",
    SSH_AUTH_SOCKS: "/x",
  };
  expect(extraPathsOf("b2:x", { ...ignored, SSL_CERT_FILE: "/ca", SSH_AUTH_SOCK: "/agent" })).toEqual([
    "/ca",
    "/agent",
  ]);
});

test.each<[string, Record<string, string>]>([
  ["sftp://me@[::1]:2222//m1", { sshKey: "key", knownHosts: "hosts" }],
  ["sftp://me@host//m1", {}],
  ["rest:https://host/", { RESTIC_REST_USERNAME: "a@b", caCertificate: "PEM" }],
])("opens %s with %j", (url, credentials) => {
  const { flags, variables, files } = resticInvocationOf({ url, credentials, label: "", password: "" }, "RUN");
  expect([variables["RESTIC_REPOSITORY"], ...flags, Object.keys(files).join()]).toMatchSnapshot();
});
