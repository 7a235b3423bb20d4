import { formatDuration } from "#lib/base/index.ts";
import { expect, test } from "bun:test";
import {
  parseBoolean,
  parseBytes,
  parseCommand,
  parseComposeDuration,
  parseDevice,
  parseNumber,
  parsePorts,
  parseVolume,
} from "./short-forms.ts";

test.each([
  ["/d", { type: "volume", volume: {} }],
  ["my.data:/d:rw", { type: "volume", source: "my.data", volume: {} }],
  ["data:/d:nocopy,ro", { type: "volume", source: "data", read_only: true, volume: { nocopy: true } }],
  ["c:/d", { type: "volume", source: "c", volume: {} }],
  ["./a:/d:ro", { type: "bind", source: "./a", read_only: true, bind: {} }],
  ["./a:/d:ro,z", { type: "bind", source: "./a", read_only: true, bind: { selinux: "z" } }],
  ["~/a:/d:Z,ro", { type: "bind", source: "~/a", read_only: true, bind: { selinux: "Z" } }],
  ["/ro:/d:rw,z", { type: "bind", source: "/ro", bind: { selinux: "z" } }],
  ["C:\\site:/d", { type: "bind", source: "C:\\site", bind: {} }],
  ["\\\\nas\\a:/d", { type: "bind", source: "\\\\nas\\a", bind: {} }],
])("parses the volume %s", (text, expected) => {
  expect(parseVolume(text)).toEqual({ target: "/d", ...expected });
});

test.each(["shared", "slave", "private", "rshared", "rslave", "rprivate"])(
  "parses the mount propagation %s",
  (propagation) => {
    expect(parseVolume(`/a:/d:ro,${propagation}`)).toMatchObject({ read_only: true, bind: { propagation } });
  },
);

test.each<[string, object[]]>([
  ["65535", [{ target: 65_535 }]],
  ["127.0.0.1:53:54/UDP", [{ host_ip: "127.0.0.1", published: "53", target: 54, protocol: "udp" }]],
  ["[::1]::80", [{ host_ip: "::1", target: 80 }]],
  ["90-99:80", [{ published: "90-99", target: 80 }]],
  ["80-81", [{ target: 80 }, { target: 81 }]],
  [
    "90-91:80-81",
    [
      { published: "90", target: 80 },
      { published: "91", target: 81 },
    ],
  ],
])("parses the ports %s", (text, expected) => {
  expect(parsePorts(text)).toEqual(expected.map((port) => ({ protocol: "tcp", ...port })));
});

test("rejects port ranges of different lengths", () => {
  expect(() => parsePorts("90:80-81")).toThrow("the two port ranges in 90:80-81 differ in length");
});

test("a device defaults to the same path and all permissions", () => {
  expect(parseDevice("/dev/a")).toEqual({ source: "/dev/a", target: "/dev/a", permissions: "rwm" });
  expect(parseDevice("/dev/a:/dev/b:r")).toEqual({ source: "/dev/a", target: "/dev/b", permissions: "r" });
});

test("splits a command into words", () => {
  expect(parseCommand(String.raw`a 'b\n c' "d\n \"\\" e\ f &&`)).toEqual(["a", "b\\n c", 'dn "\\', "e f", "&&"]);
  expect(() => parseCommand("echo 'open")).toThrow("the command cannot be split into words: ");
});

test("parses sizes, durations, numbers and booleans", () => {
  expect(["-1", "10", "10b", "1.25 KiB", "2m", "1GB"].map(parseBytes)).toEqual([-1, 10, 10, 1280, 2 ** 21, 2 ** 30]);
  expect(["1m30s", "1d", "1w"].map(parseComposeDuration)).toEqual([90_000, 86_400_000, 604_800_000]);
  expect(["12", "-10.25", "+.25", "1."].map(parseNumber)).toEqual([12, -10.25, 0.25, 1]);
  for (const text of ["True", "y", "yes", "ON"]) expect(parseBoolean(text)).toBe(true);
  for (const text of ["False", "n", "no", "OFF"]) expect(parseBoolean(text)).toBe(false);
});

test("formats durations as Go does", () => {
  const texts = ["0s", "999ms", "1s", "1m0s", "1h0m0s", "2h3m4.5s"];
  expect(texts.map(parseComposeDuration).map(formatDuration)).toEqual(texts);
});

test.each<[string, (text: string) => unknown, string[]]>([
  [
    "a port such as 8080:80 or 127.0.0.1:53:53/udp",
    parsePorts,
    ["x80", "80/ip", "65536", "81-80", "1-2-3:80", "host:1:1"],
  ],
  ["a volume such as data:/var/lib/data or ./site:/srv:ro", parseVolume, ["", "data:", "data:/d:ro:z"]],
  ["a device such as /dev/ttyUSB0:/dev/ttyUSB0:rw", parseDevice, ["", "a:b:r:w"]],
  ["a size such as 512m", parseBytes, ["-2", "1x", "m"]],
  ["a duration such as 1m30s", parseComposeDuration, ["-1s", "+1s", "soon"]],
  ["true or false", parseBoolean, ["yesterday", "noon"]],
  ["a number", parseNumber, ["", "1x", "x1"]],
])("rejects a value that is not %s", (what, parse, texts) => {
  for (const text of texts) expect(() => parse(text)).toThrow(`"${text}" is not ${what}`);
});
