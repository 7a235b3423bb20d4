import { expect, test } from "bun:test";
import { isRoot, TestNamespace } from "../../../../test/netns/netns.ts";
import { createFakeWorld } from "../../../lib/base/fake-world.ts";
import { readSysctl, writeSysctl } from "../../../lib/netlink/index.ts";
import { raiseConntrackSettings } from "./conntrack-settings.ts";

const [closeWait, liberal] = [
  "net/netfilter/nf_conntrack_tcp_timeout_close_wait",
  "net/netfilter/nf_conntrack_tcp_be_liberal",
];

test.skipIf(!isRoot || readSysctl(closeWait) === undefined)("settings are raised, and never lowered", () => {
  using namespace = new TestNamespace();
  const raisedFrom = (seconds: string) =>
    namespace.run(() => {
      writeSysctl(closeWait, seconds);
      raiseConntrackSettings(createFakeWorld().log);
      return [readSysctl(closeWait), readSysctl(liberal)];
    });
  expect(raisedFrom("60")).toEqual(["3600", "1"]);
  expect(raisedFrom("7200")).toEqual(["7200", "1"]);
});
