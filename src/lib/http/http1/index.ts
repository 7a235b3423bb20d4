/** Code that only upgrades connections imports this file, and so loads neither HTTP/2 nor the proxy's sockets. */
export { sendUpgrade } from "./send-upgrade.ts";
export { formatHead, readUpgradeResponse, type UpgradeResponse } from "./upgrade.ts";
