export { type Announcer, type AnnouncerOptions, type NeighbourDevice, startAnnouncer } from "./announcer.ts";
