/** Serves the list of all certificates, and receives the workers' reports that it is built from. */
import { badRequest } from "#api/index.ts";
import { parseCertificateReport, putCertificates, readCertificateList } from "#cluster/certificates/index.ts";
import { encodeRecord } from "#store/cluster/index.ts";
import { callingNode, type ClusterApiRequest, findNodeRecord, readJson } from "./cluster-api-request.ts";

export const listCertificates = async ({ storage, world }: ClusterApiRequest): Promise<Response> =>
  Response.json(await readCertificateList(storage, { nowMs: world.clock.now() }));

/** Far more than a worker needs. */
const reportBytesMax = 65_536;

/** Stores a worker's certificate report. Servers write theirs directly. */
export async function reportCertificates(call: ClusterApiRequest): Promise<Response> {
  const name = callingNode(call);
  if (name === undefined) throw badRequest("only nodes report their certificates");
  await findNodeRecord(call, name);
  const own = parseCertificateReport(name, await readJson(call));
  if (own === undefined)
    throw badRequest("authorities and certificates must be lists in the format that kubun nodes send");
  if (encodeRecord(own).length > reportBytesMax) throw badRequest(`a report has at most ${reportBytesMax} bytes`);
  await putCertificates(call.storage, own);
  return Response.json({});
}
