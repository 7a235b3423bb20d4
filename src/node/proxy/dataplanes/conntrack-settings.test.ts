import { expect, test } from "bun:test";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TestNamespace } from "#test/netns/netns.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { readSysctl, writeSysctl } from "#lib/netlink/index.ts";
import { raiseConntrackSettings, restoreConntrackSettings } from "./conntrack-settings.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";

const closeWait = "net/netfilter/nf_conntrack_tcp_timeout_close_wait";
const liberal = "net/netfilter/nf_conntrack_tcp_be_liberal";

test.skipIf(cannotRun(noRoot, readSysctl(closeWait) === undefined && "this kernel has not loaded nf_conntrack")).each([
  ["a low value is raised and restored", "60", undefined, ["3600", "60"]],
  ["a high value is never lowered", "7200", undefined, ["7200", "7200"]],
  ["a value that was set later stays", "60", "900", ["3600", "900"]],
])("conntrack sysctls: %s", (_, first, later, [raised, restored]) => {
  using namespace = new TestNamespace();
  using directory = mkdtempDisposableSync(join(tmpdir(), "kubun-conntrack-"));
  const read = () => [readSysctl(closeWait), readSysctl(liberal)];
  namespace.run(() => {
    writeSysctl(closeWait, first);
    // The second start must not record the raised values.
    for (const _start of [1, 2]) raiseConntrackSettings(directory.path, createFakeWorld().log);
    expect(read()).toEqual([raised, "1"]);
    if (later !== undefined) writeSysctl(closeWait, later);
    restoreConntrackSettings(directory.path);
    expect(read()).toEqual([restored, "0"]);
  });
});
