/** kubectl spends a third of its CPU time on collecting garbage, just before it exits. */
export const kubectlEnv = { GOGC: "off", GOMEMLIMIT: "256MiB" };
