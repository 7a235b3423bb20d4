import { expect, test } from "bun:test";
import { type AddressEvent, type AddressState, HostLiveness, nextAddressState } from "./address.ts";

const events: Readonly<Record<string, AddressEvent>> = {
  announcer: { type: "assigned", role: "announcer" },
  deputy: { type: "assigned", role: "deputy" },
  claimed: { type: "claimed by another machine" },
  silent: { type: "announcer is silent" },
};

test.each([
  ["announcer", ["answers, announce"]],
  ["announcer announcer", ["answers, announce", "answers"]],
  ["announcer claimed announcer", ["answers, announce", "silent, ask", "answers, announce"]],
  ["announcer claimed claimed deputy", ["answers, announce", "silent, ask", "silent", "silent"]],
  ["announcer deputy", ["answers, announce", "silent"]],
  ["deputy silent silent claimed", ["silent", "answers, announce", "answers", "silent, return"]],
  ["deputy silent deputy announcer", ["silent", "answers, announce", "answers", "answers"]],
  ["deputy announcer", ["silent", "answers, announce"]],
])("the address announcement state machine handles the events: %s", (names, expected) => {
  let state: AddressState | undefined;
  const seen = names.split(" ").map((name) => {
    const next = nextAddressState(state, events[name]!);
    state = next.state;
    return [state.isAnswering ? "answers" : "silent", ...(next.action ? [next.action] : [])].join(", ");
  });
  expect(seen).toEqual(expected);
});

test("a host is unresponsive after four unanswered probes, unless it has never answered", () => {
  const watch = new HostLiveness();
  const ask = (count: number) => {
    for (let index = 0; index < count; index++) watch.asked();
    return watch.isSilent;
  };
  expect(ask(10)).toBe(false);
  watch.heard(new Uint8Array(6));
  expect([ask(3), ask(1)]).toEqual([false, true]);
  watch.heard(new Uint8Array(6));
  expect(ask(3)).toBe(false);
});
