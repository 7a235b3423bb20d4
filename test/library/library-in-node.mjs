// package.test.ts passes the path of the library and the number of clusters.
const [path, count] = process.argv.slice(2);

async function heapMegabytes() {
  // Node releases aborted requests in finalizers, which run between collections.
  for (let round = 0; round < 4; round++) {
    await new Promise(setImmediate);
    globalThis.gc();
  }
  return process.memoryUsage().heapUsed / 1e6;
}

async function timeStart(use) {
  const begun = performance.now();
  const cluster = await (await import(path)).startCluster({ nodes: 3 });
  const startMs = performance.now() - begun;
  await use?.(cluster);
  await cluster.stop();
  return startMs;
}

const figures = {};
figures.firstStartMs = await timeStart(async ({ clock }) => {
  const begun = performance.now();
  await clock.advance("10m");
  figures.tenIdleMinutesMs = performance.now() - begun;
});
const before = await heapMegabytes();
const times = [];
while (times.length < Number(count)) times.push(await timeStart());
figures.secondStartMs = times[0];
figures.startP50Ms = times.toSorted((a, b) => a - b)[times.length >> 1];
figures.heapGrowthMegabytes = (await heapMegabytes()) - before;
figures.handlesLeft = process.getActiveResourcesInfo().length;
console.log(JSON.stringify(figures));
