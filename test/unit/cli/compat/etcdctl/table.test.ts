/** Tables of etcdctl, beside what Debian's printed. */
import { test } from "tap";
import { framed } from "../../../../../src/cli/compat/etcdctl/print/table.ts";
import { wrapped } from "../../../../../src/cli/compat/etcdctl/print/wrap.ts";

test("a long text is broken between its words", async (t) => {
  const name =
    "a member whose name has so many words that nobody can read it without a break: extraordinarily long";
  const urls = "http://127.0.0.1:7,http://127.0.0.1:8";
  t.equal(
    framed({ header: ["status", "name", "peer addrs"], rows: [["started", name, urls]] }).join(""),
    `
+---------+--------------------------------+---------------------------------------+
| STATUS  |              NAME              |              PEER ADDRS               |
+---------+--------------------------------+---------------------------------------+
| started |     a member whose name has so | http://127.0.0.1:7,http://127.0.0.1:8 |
|         |     many words that nobody can |                                       |
|         |       read it without a break: |                                       |
|         |           extraordinarily long |                                       |
+---------+--------------------------------+---------------------------------------+
`.trimStart(),
  );
  const alarm = "memberID:13668033151171901709 alarm:NOSPACE ";
  t.match(framed({ header: ["errors"], rows: [[alarm]] }).join(""), "|                 alarm:NOSPACE  |\n");
});

test("lines are of about one length", async (t) => {
  t.same(wrapped("aaa bb cc ddddd", 6), ["aaa", "bb cc", "ddddd"]);
  t.same(wrapped("", 30), [""]);
  t.same(wrapped("incomprehensibilities it is", 5), ["incomprehensibilities", "it is"]);
});
