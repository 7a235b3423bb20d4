export { isOffLink, neighborDeviceFor, openNeighborDevice } from "./neighbor-device.ts";
