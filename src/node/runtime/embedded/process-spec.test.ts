import { describe, expect, test } from "bun:test";
import { defaultPath } from "#lib/linux/index.ts";
import type { ContainerConfig, ContainerSecurity } from "../types.ts";
import { capabilityNames } from "./capabilities.ts";
import { type ProcessContext, resolveExecUser, resolveProcess, resolveStopSignal } from "./process-spec.ts";
import type { ProcessSpec } from "./records.ts";
import { resolveUser, type UserRequest } from "./users.ts";

const files = { passwd: "app:x:10:11::/app:/bin/sh\nroot:x:0:0::/root:/bin/sh", group: "staff:x:50:app\nvideo:x:44" };
const image = { entrypoint: ["/entry"], cmd: ["serve"], env: [], workingDirectory: "", user: "app", stopSignal: "" };
const restricted: Partial<ContainerSecurity> = {
  privileged: false,
  allowPrivilegeEscalation: false,
  supplementalGroups: [],
  addCapabilities: ["KILL"],
  dropCapabilities: ["ALL"],
  seccomp: "runtimeDefault",
};
const configOf = (security: Partial<ContainerSecurity> = {}, fields: Partial<ContainerConfig> = {}) =>
  ({
    command: [],
    args: [],
    env: [],
    workingDirectory: "",
    security: { ...restricted, ...security },
    ...fields,
  }) as ContainerConfig;
const resolve = (config: ContainerConfig, context: Partial<ProcessContext> = {}) =>
  resolveProcess({ config, image, hostname: "pod", ...files, ...context });
const failure = (type: string, message: string) =>
  expect.objectContaining({ type, message: expect.stringContaining(message) });

describe("a container's process", () => {
  const user = { uid: 10, gid: 11, groups: [11, 50], home: "/app" };
  const env = [`PATH=${defaultPath}`, "HOSTNAME=pod"];
  const defaults: ProcessSpec = {
    argv: ["/entry", "serve"],
    env: [...env, "HOME=/app"],
    workingDirectory: "/",
    user,
    capabilities: ["KILL"],
    noNewPrivileges: true,
    seccomp: true,
    appArmorProfile: "strict",
  };
  const root = { env: [...env, "HOME=/root"], user: { uid: 0, gid: 0, groups: [0, 44], home: "/root" } };
  const limits = [{ resource: 7, soft: 1, hard: 2 }];

  test.each<[Partial<ContainerSecurity>, Partial<ContainerConfig>, Partial<ProcessSpec>]>([
    [{}, {}, {}],
    [{ allowPrivilegeEscalation: true }, {}, { noNewPrivileges: false }],
    [{ seccomp: "unconfined" }, {}, { seccomp: false }],
    [
      { privileged: true, seccomp: { path: "/ignored" } },
      {},
      { capabilities: capabilityNames, noNewPrivileges: false, seccomp: false },
    ],
    [
      { runAsGroup: 7, supplementalGroups: [9], hasStrictGroups: true },
      {},
      { user: { ...user, gid: 7, groups: [7, 9] } },
    ],
    [{}, { overrides: { user: "root", groups: ["video"] } }, root],
    [{ runAsUser: 10 }, { overrides: { user: "root:0" } }, {}],
    [{ runAsUserName: "app" }, { overrides: { user: "root:0" } }, {}],
    [{}, { overrides: { limits } }, { limits }],
    [{}, { overrides: { without: ["entrypoint"] } }, { argv: ["serve"] }],
    [{}, { overrides: { without: ["cmd"] } }, { argv: ["/entry"] }],
    [{}, { workingDirectory: "/srv" }, { workingDirectory: "/srv" }],
  ])("applies the security settings %j and %j", (security, fields, expected) => {
    expect(resolve(configOf(security, fields), { appArmorProfile: "strict" })).toEqual({ ...defaults, ...expected });
  });

  test("keeps the image's HOME, and skips malformed variables", () => {
    const context = { image: { ...image, env: ["HOME=/a=b", "=nameless", "BARE"] } };
    expect(resolve(configOf(), context).env).toEqual([...env, "HOME=/a=b"]);
  });

  test.each<[string, Partial<ContainerConfig>]>([
    ["no command specified", { command: [""] }],
    ["no command specified", { overrides: { without: ["entrypoint", "cmd"] } }],
    ["is longer than", { workingDirectory: "/a".repeat(5_000) }],
    ["unable to find user ghost", { overrides: { user: "ghost" } }],
  ])("fails with: %s", (message, fields) => {
    expect(() => resolve(configOf({}, fields))).toThrow(failure("CreateFailed", message));
  });

  test("compiles a custom seccomp profile for its capabilities", () => {
    const filterOf = (profile: object, addCapabilities: string[] = []) =>
      resolve(configOf({ seccomp: { path: "/p.json" }, addCapabilities }), {
        seccompProfile: { text: JSON.stringify(profile), architecture: "x64", kernel: "6.1.0" },
      }).seccompFilter;
    const allowAll = { defaultAction: "SCMP_ACT_ALLOW" };
    const profile = {
      ...allowAll,
      syscalls: [{ names: ["kill"], action: "SCMP_ACT_ERRNO", includes: { caps: ["CAP_KILL"] } }],
    };
    expect(filterOf(profile)).toBe(filterOf(allowAll));
    expect(filterOf(profile, ["KILL"])).not.toBe(filterOf(allowAll));
    expect(() => filterOf({ defaultAction: "?" })).toThrow(
      failure("CreateFailed", 'invalid seccomp profile "/p.json": '),
    );
  });
});

test("exec as another user keeps the container's groups, unless it names a group", () => {
  const config = configOf(
    { runAsUser: 5, runAsGroup: 7, supplementalGroups: [9], hasStrictGroups: true },
    { overrides: { groups: ["video"] } },
  );
  expect(resolveExecUser("app", config, files)).toEqual({ uid: 10, gid: 7, groups: [7, 9, 44], home: "/app" });
  expect(resolveExecUser("app:staff", config, files).gid).toBe(50);
  expect(() => resolveExecUser("ghost", configOf(), files)).toThrow(
    failure("StartFailed", "unable to find user ghost"),
  );
});

test("the stop signal comes from the container, then from the image, and defaults to SIGTERM", () => {
  const signalOf = (stopSignal: string | undefined, fromImage: string) =>
    resolveStopSignal(configOf({}, { stopSignal }), { ...image, stopSignal: fromImage });
  expect([signalOf("SIGINT", "SIGQUIT"), signalOf(undefined, "SIGQUIT"), signalOf(undefined, "?")]).toEqual([2, 3, 15]);
  expect(() => signalOf("SIGNONE", "")).toThrow(failure("CreateFailed", "unknown stop signal SIGNONE"));
});

describe("users", () => {
  const userOf = (request: Partial<UserRequest>) =>
    resolveUser({ imageUser: "app", supplementalGroups: [], ...files, ...request });

  test("the default is root, wherever /etc/passwd lists it", () => {
    expect(userOf({ imageUser: "" })).toEqual({ uid: 0, gid: 0, groups: [0], home: "/root" });
  });

  test("supplementary groups are sorted and unique", () => {
    expect(userOf({ supplementalGroups: [100, 9, 11], groupNames: ["", "staff"] }).groups).toEqual([11, 9, 50, 100]);
  });

  test("malformed /etc/passwd lines are skipped", () => {
    const passwd = "app:x:0\napp:x::0\napp:x:zero:0\n  app:x:10:11\r\n";
    expect(userOf({ passwd })).toEqual({ uid: 10, gid: 11, groups: [11, 50], home: "/" });
  });

  test("a nameless user is not a member of empty groups", () => {
    expect(userOf({ imageUser: "10", passwd: ":x:10:11" }).groups).toEqual([11]);
  });

  test.each(["+0", "0x0"])("%s is parsed as a user name, not as UID 0", (imageUser) => {
    expect(() => userOf({ imageUser })).toThrow(`unable to find user ${imageUser}`);
  });
});
