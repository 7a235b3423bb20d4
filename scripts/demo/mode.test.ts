import { expect, test } from "bun:test";
import { chooseMode } from "./mode.ts";

const modeOf = (effective: string, wantsSimulation = false) =>
  chooseMode({
    platform: "linux",
    capabilities: `CapPrm:\t000001ffffffffff\nCapEff:\t${effective}\n`,
    wantsSimulation,
  });

test("only root with its capabilities gets real containers, and all others learn how to get them", () => {
  expect(modeOf("000001ffffffffff").type).toBe("real");
  const ordinaryUser = "0000000000000000";
  const rootInDocker = "00000000a80425fb";
  for (const effective of [ordinaryUser, rootInDocker]) {
    expect(modeOf(effective)).toEqual({ type: "simulated", announcement: expect.stringContaining("sudo") });
  }
  expect(modeOf("000001ffffffffff", true).announcement).toEndWith("leave out --simulated");
  expect(chooseMode({ platform: "darwin", capabilities: "", wantsSimulation: false }).type).toBe("impossible");
});
