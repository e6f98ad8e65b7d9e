/** Calls to the leader of a queue or store, on behalf of a request. */
import { HearsayError, type HearsayErrorCode } from "../../peer/api/errors.ts";
import { type FailureStatus, RequestFailure } from "./request-failure.ts";
import type { RouteServices } from "./route.ts";
import type { PeerPages } from "./subject.ts";

/** The timeout of a call. It is long enough for a failover, and shorter than the dashboard's request timeout. */
export const waitMs = 8_000;

/** The HTTP status for each error code. All other errors are temporary, and get 503. */
const statuses: Readonly<Partial<Record<HearsayErrorCode, FailureStatus>>> = {
  "bad-option": 400,
  "bad-payload": 400,
  "bad-topic": 400,
  "no-responder": 404,
  "too-large": 413,
};

/** Runs `use` on the endpoint's peer, and turns the errors of its calls into responses. */
export async function onPeer<Result>(
  { subject }: RouteServices,
  use: (pages: PeerPages) => Promise<Result>,
): Promise<Result> {
  const [pages] = subject.peers();
  if (pages === undefined) throw new RequestFailure(404, "nobody", "no native peer is running here");
  try {
    return await use(pages);
  } catch (error) {
    if (!(error instanceof HearsayError)) throw error;
    throw new RequestFailure(statuses[error.code] ?? 503, error.code, error.message);
  }
}
