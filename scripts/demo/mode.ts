/** Decides whether the demo can run real containers. */

export interface Mode {
  readonly type: "real" | "simulated" | "impossible";
  /** This is the first line of the demo. */
  readonly announcement: string;
}

export interface Machine {
  readonly platform: NodeJS.Platform;
  /** This is the text of /proc/self/status. */
  readonly capabilities: string;
  readonly wantsSimulation: boolean;
}

/** These are the bits of CAP_NET_ADMIN and CAP_SYS_ADMIN (capabilities(7)). Root lacks them in an ordinary container. */
const needed = (1n << 12n) | (1n << 21n);

export function chooseMode({ platform, capabilities, wantsSimulation }: Machine): Mode {
  if (platform !== "linux") {
    return {
      type: "impossible",
      announcement: "kubun needs Linux. Run the demo in WSL 2, a virtual machine or a container.",
    };
  }
  const effective = BigInt(`0x${/^CapEff:\s*(\w+)/m.exec(capabilities)?.[1] ?? "0"}`);
  const isPrivileged = (effective & needed) === needed;
  if (isPrivileged && !wantsSimulation) return { type: "real", announcement: "This demo runs real containers." };
  const remedy = isPrivileged ? "leave out --simulated" : 'run it as root, with: sudo env "PATH=$PATH" npm run demo';
  return { type: "simulated", announcement: `This demo simulates its containers. For real ones, ${remedy}` };
}
