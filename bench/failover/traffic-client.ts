/** Sends traffic from another network namespace. Takes `TrafficOptions` as JSON, and prints the outcomes when stdin ends. */
import { Traffic, type TrafficOptions } from "#test/e2e/traffic.ts";

const traffic = new Traffic(JSON.parse(process.argv[2]!) as TrafficOptions);
await Bun.stdin.text();
await traffic[Symbol.asyncDispose]();
await Bun.write(Bun.stdout, JSON.stringify(traffic.outcomes));
