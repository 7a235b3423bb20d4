/**
 * Starts to measure the processor time of this process, and returns a function that reads it in milliseconds. Unlike
 * the time on the clock, it does not grow while other processes have the processor.
 */
export function measureProcessorTime(): () => number {
  const start = process.cpuUsage();
  return () => {
    const { user, system } = process.cpuUsage(start);
    return (user + system) / 1000;
  };
}
