import { test } from "tap";
import { flagsOf, readConfigFile, settingsOf } from "../../../../src/agent/config/config-file.ts";

const known = new Set(["metadata", "public-ip", "agent-ttl", "log-level"]);
const parseConfigFile = (text: string, flags: ReadonlySet<string>) => flagsOf(settingsOf(text, flags));

test("fleet's own file", async (t) => {
  const text = `# fleet.conf
metadata="region=eu,disk=ssd"
Public_IP = 10.0.0.1
  ; another comment

agent_ttl='10\\
s'
`;
  t.strictSame(parseConfigFile(text, known), {
    metadata: "region=eu,disk=ssd",
    "public-ip": "10.0.0.1",
    "agent-ttl": "10s",
  });
});

test("what is refused", async (t) => {
  for (const text of ["metadata", "[section]", "etcd_nothing=1"])
    t.throws(() => parseConfigFile(text, known), { code: "config.invalid" }, text);
});

const clean = 'metadata = "region=eu,disk=ssd"\npublic_ip = 10.0.0.1\n';

test("files as people type and save them", async (t) => {
  const utf16 = Buffer.from(`\ufeff${clean}`, "utf16le");
  const forms = {
    CRLF: clean.replaceAll("\n", "\r\n"),
    "CR after a comment": `# c\n${clean}`.replaceAll("\n", "\r"),
    BOM: `\ufeff${clean}`,
    "UTF-16LE": utf16,
    "UTF-16BE": Buffer.from(utf16).swap16(),
    "Latin-1 in a comment": Buffer.from(`# caf\u00e9\n${clean}`, "latin1"),
    "comments after values": clean.replaceAll("\n", "  # why\n"),
    "semicolon comments after values": clean.replaceAll("\n", " ; why\n"),
    "a comment that ends with a backslash": `# C:\\\n${clean}`,
    "the same after a value": "public_ip=10.0.0.1 # C:\\\nmetadata=region=eu,disk=ssd",
    "blanks after the backslash": clean.replace(",", ",\\ \n"),
    "a comment inside a continued line": clean.replace(",", ",\\\n# zone=a,\\\n"),
    "a backslash at the end of the file": `${clean.trimEnd()}\\`,
    "flags with dashes": "--metadata=region=eu,disk=ssd\n--PUBLIC-IP=10.0.0.1",
  };
  const directory = t.testdir(forms);
  for (const name of Object.keys(forms))
    t.strictSame(flagsOf(readConfigFile(`${directory}/${name}`, known)), parseConfigFile(clean, known), name);
  t.same(parseConfigFile("metadata='a=b #1'\nlog-level=x#y", known), {
    metadata: "a=b #1",
    "log-level": "x#y",
  });
});

test("a line that could be misread is an error that names it", async (t) => {
  const lines = [
    'metadata="a=b',
    'metadata=a=b"',
    'metadata="a=b","c=d"',
    "metadata=\u201ca=b\u201d",
    "metadata=a=b ; c=d",
    "metadata=rack=a #2",
    "metadata=a=b\u200b",
    "metadata=a=\ufffd",
    "metadata=a=b,\\ # why\nc=d",
    "metadata: a",
  ];
  for (const line of lines) t.throws(() => parseConfigFile(`# first\n\n${line}\n`, known), /line 3: /, line);
});
