export { neighbourDeviceFor, openNeighbourDevice } from "./neighbour-device.ts";
