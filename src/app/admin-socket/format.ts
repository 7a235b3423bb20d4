/** Wire format and path of the admin socket, shared by client and server. */
import { formatVersions } from "#lib/base/index.ts";
import { PackedFormat } from "#lib/pack/index.ts";
import { dataPaths } from "../config/data-directory/paths.ts";

export const adminRequestFormat = new PackedFormat<unknown>("request to the agent", formatVersions.controlSocket);
export const adminResponseFormat = new PackedFormat<unknown>("answer of the agent", formatVersions.controlSocket);
export const adminSocketPath = (dataDirectory: string): string => dataPaths(dataDirectory).adminSocket;
