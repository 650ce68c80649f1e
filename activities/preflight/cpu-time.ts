/** Other work of the agent counts too, but no more than the time that has passed. */
export async function withCpuMs<Result>(work: () => Promise<Result>): Promise<[Result, number]> {
  const [beganMs, before] = [performance.now(), process.cpuUsage()];
  const result = await work();
  const { user, system } = process.cpuUsage(before);
  return [result, Math.min((user + system) / 1000, performance.now() - beganMs)];
}
