export { nodePlatform } from "./platforms/node-platform.ts";
