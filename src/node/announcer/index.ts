export { type Announcer, type AnnouncerOptions, type NeighborDevice, startAnnouncer } from "./announcer.ts";
export { FloatingAddress } from "./floating-address.ts";
