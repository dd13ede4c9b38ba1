import { test } from "tap";
import { withEarlierRequests } from "../../../../src/ui/model/usage.ts";

const history = (times: number[], requestsPerSecond: (number | null)[], unreachable: object[] = []) =>
  ({ times, unreachable, series: { requestsPerSecond, errorsPerSecond: times.map(() => null) } }) as never;

test("a chart keeps the requests of a host that has become unreachable", async (t) => {
  const earlier = history([1, 2, 3], [7, 8, 9]);
  const { series } = withEarlierRequests(history([2, 3, 4], [null, 1, 5], [{ host: "h2" }]), earlier);
  t.same(series, { requestsPerSecond: [8, 9, 5], errorsPerSecond: [null, null, null] });
  const complete = history([2, 3, 4], [1, 1, 1]);
  t.equal(withEarlierRequests(complete, earlier), complete);
});
