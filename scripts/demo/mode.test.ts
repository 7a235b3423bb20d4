import { expect, test } from "bun:test";
import { chooseDemoMode } from "./mode.ts";

const modeOf = (effective: string, wantsSimulation = false) =>
  chooseDemoMode({
    platform: "linux",
    capabilities: `CapPrm:\t000001ffffffffff\nCapEff:\t${effective}\n`,
    hasDocker: false,
    wantsSimulation,
  });

test("real containers need root with capabilities, and other users are told how to get them", () => {
  expect(modeOf("000001ffffffffff").type).toBe("real");
  const ordinaryUser = "0000000000000000";
  const rootInDocker = "00000000a80425fb";
  for (const effective of [ordinaryUser, rootInDocker]) {
    expect(modeOf(effective)).toEqual({ type: "simulated", announcement: expect.stringContaining("sudo") });
  }
  expect(modeOf("000001ffffffffff", true).announcement).toEndWith("leave out --simulated");
});

test("Docker is used without root or Linux", () => {
  const typeOf = (platform: NodeJS.Platform, hasDocker: boolean, wantsSimulation = false) =>
    chooseDemoMode({ platform, capabilities: "", hasDocker, wantsSimulation }).type;
  expect([typeOf("linux", true), typeOf("darwin", true), typeOf("win32", true)]).toEqual([
    "docker",
    "docker",
    "docker",
  ]);
  expect([typeOf("linux", true, true), typeOf("darwin", false)]).toEqual(["simulated", "impossible"]);
});
