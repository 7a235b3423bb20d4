/**
 * Starts measuring this process's CPU time, and returns a function that reads it in milliseconds. Unlike wall time, it
 * does not grow while other processes use the CPU.
 */
export function measureCpuTime(): () => number {
  const start = process.cpuUsage();
  return () => {
    const { user, system } = process.cpuUsage(start);
    return (user + system) / 1000;
  };
}
