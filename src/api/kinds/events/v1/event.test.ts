/** Events in core/v1 and events.k8s.io/v1. */
import { describe, expect, test } from "bun:test";
import { KindTester, ago, minute } from "#test/conformance/kinds/harness.ts";
import type { UntypedJson } from "#test/conformance/kinds/harness.ts";
import { events } from "../../core/v1/event.ts";
import { newEvents } from "./event.ts";

const metadata = { name: "web.1", namespace: "default" };
type Case = readonly [string, (event: UntypedJson) => void, readonly string[]];

describe("core/v1", () => {
  const check = new KindTester(events, {
    metadata,
    involvedObject: { kind: "Pod", namespace: "default", name: "web", fieldPath: "spec.containers{a}" },
    reason: "Pulled",
    message: " Container image pulled \n",
    type: "Normal",
    source: { component: "kubelet", host: "n1" },
    firstTimestamp: ago(10 * minute),
    lastTimestamp: ago(minute),
    count: 3,
  });

  test("prints its table row", () => {
    expect(check.create()).toEqual([]);
    expect(check.row(check.created())).toEqual({
      "Last Seen": "60s",
      Type: "Normal",
      Reason: "Pulled",
      Object: "pod/web",
      Subobject: "spec.containers{a}",
      Source: "kubelet, n1",
      Message: "Container image pulled",
      "First Seen": "10m",
      Count: 3,
      Name: "web.1",
    });
    const series = check.created((event) => (event.series = { count: 7, lastObservedTime: ago(2000) }));
    expect(check.row(series)).toMatchObject({ "Last Seen": "2s", Count: 7 });
  });

  test("supports field selectors", () => {
    expect(events.selectableFields?.(check.created())).toMatchObject({
      "involvedObject.name": "web",
      "involvedObject.kind": "Pod",
      reason: "Pulled",
      source: "kubelet",
      reportingComponent: "",
      type: "Normal",
    });
  });

  test.each<Case>([
    [
      "another namespace",
      (event) => (event.involvedObject.namespace = "other"),
      ['involvedObject.namespace: Invalid value: "other": does not match event.namespace'],
    ],
    ["a node's event in default is fine", (event) => (event.involvedObject = { kind: "Node", name: "n1" }), []],
    [
      "an incomplete new event",
      (event) => (event.eventTime = ago(0)),
      [
        "reportingController: Required value",
        'reportingController: Invalid value: "": name part must be non-empty',
        "reportingController: Invalid value: \"\": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')",
        "reportingInstance: Required value",
        "action: Required value",
      ],
    ],
  ])("validates an Event: %s", (_, change, expected) => {
    expect(check.create(change)).toEqual([...expected]);
  });
});

describe("events.k8s.io/v1", () => {
  const check = new KindTester(newEvents, {
    apiVersion: "events.k8s.io/v1",
    kind: "Event",
    metadata,
    eventTime: ago(minute).replace("Z", ".000000Z"),
    regarding: { kind: "Pod", namespace: "default", name: "web" },
    reportingController: "kubun.dev/kubelet",
    reportingInstance: "n1",
    action: "Pulling",
    reason: "Pulled",
    note: "done",
    type: "Normal",
  });

  test("converts to core/v1 and back", () => {
    expect(check.create()).toEqual([]);
    const event = check.created();
    const stored = newEvents.toStored!(event) as UntypedJson;
    expect(stored).toMatchObject({
      apiVersion: "v1",
      involvedObject: { name: "web" },
      message: "done",
      reportingComponent: "kubun.dev/kubelet",
    });
    expect(events.validate?.(stored)).toEqual([]);
    expect(newEvents.fromStored!(stored)).toEqual(event);
    expect(check.row(event)).toMatchObject({ "Last Seen": "60s", Object: "pod/web", Message: "done", Count: 1 });
    expect(newEvents.selectableFields?.(event)).toMatchObject({
      "regarding.name": "web",
      reportingController: "kubun.dev/kubelet",
    });
  });

  test.each<Case>([
    ["deprecated fields", (event) => (event.deprecatedCount = 2), ['count: Invalid value: "": needs to be unset']],
    ["an unknown type", (event) => (event.type = "Loud"), ['type: Invalid value: "": has invalid value: Loud']],
    [
      "a series with one event",
      (event) => (event.series = { count: 1 }),
      ['series.count: Invalid value: "": should be at least 2', "series.lastObservedTime: Required value"],
    ],
    [
      "a long reason",
      (event) => (event.reason = "x".repeat(129)),
      ['reason: Invalid value: "": can have at most 128 characters'],
    ],
  ])("is rejected with %s", (_, change, expected) => {
    expect(check.create(change)).toEqual([...expected]);
  });

  test("only the series field is mutable", () => {
    expect(check.update((event) => (event.series = { count: 2, lastObservedTime: ago(0) }))).toEqual([]);
    expect(check.update((event) => (event.note = "other"))).toEqual([
      'message: Invalid value: "other": field is immutable',
    ]);
  });
});
