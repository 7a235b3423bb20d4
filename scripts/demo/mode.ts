/** Decides where the demo runs its nodes, and whether their containers are real. */

export interface DemoMode {
  readonly type: "real" | "docker" | "simulated" | "impossible";
  /** The first line that the demo prints. */
  readonly announcement: string;
}

export interface DemoHostInfo {
  readonly platform: NodeJS.Platform;
  /** Contents of /proc/self/status. */
  readonly capabilities: string;
  /** Whether this user can reach a Docker daemon. */
  readonly hasDocker: boolean;
  readonly wantsSimulation: boolean;
}

/** Bits for CAP_NET_ADMIN and CAP_SYS_ADMIN (capabilities(7)). Root lacks them in an ordinary container. */
const needed = (1n << 12n) | (1n << 21n);

export function chooseDemoMode({ platform, capabilities, hasDocker, wantsSimulation }: DemoHostInfo): DemoMode {
  const effective = BigInt(`0x${/^CapEff:\s*(\w+)/m.exec(capabilities)?.[1] ?? "0"}`);
  const isPrivileged = (effective & needed) === needed;
  if (isPrivileged && !wantsSimulation) return { type: "real", announcement: "This demo runs real containers." };
  if (hasDocker && !wantsSimulation)
    return { type: "docker", announcement: "This demo runs real containers, on three nodes in your Docker." };
  if (platform !== "linux") {
    const remedy = hasDocker ? "Leave out --simulated" : "Start Docker";
    return { type: "impossible", announcement: `The nodes of kubun need Linux. ${remedy}, and they run there.` };
  }
  const remedy =
    isPrivileged || hasDocker
      ? "leave out --simulated"
      : 'start Docker, or run it as root, with: sudo env "PATH=$PATH" npm run demo';
  return { type: "simulated", announcement: `This demo simulates its containers. For real ones, ${remedy}` };
}
