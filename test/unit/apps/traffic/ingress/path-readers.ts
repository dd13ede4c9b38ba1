/** Real HTTP servers that respond with every reading of a request's path that their standard libraries offer, one per line. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { connect } from "node:net";
import { posix } from "node:path";
import { unescape as decode } from "node:querystring";
import { parse } from "node:url";
import { Commands } from "../../../../../src/host/command/commands.ts";
import { until } from "../../../../support/until.ts";

export const ports = { node: 7001, python: 7002, go: 7003, nginx: 7004, "nginx-node": 7005 };

const python = `
import http.server, posixpath, urllib.parse as u
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        target = self.requestline.split()[1]
        paths = [self.path, u.urlparse(self.path).path, u.urlparse(target).path, u.urlsplit(u.urljoin("http://h/", target)).path]
        self.send_response(200)
        self.end_headers()
        self.wfile.write("\\n".join(paths + [posixpath.normpath(u.unquote(p)) for p in paths]).encode())
http.server.HTTPServer(("127.0.0.1", ${ports.python}), Handler).serve_forever()`;

const go = `package main
import ("fmt"; "net/http"; "net/url"; "path")
func main() {
  http.ListenAndServe("127.0.0.1:${ports.go}", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
    fmt.Fprint(w, r.URL.Path, "\\n", path.Clean(r.URL.Path))
    if u, err := url.Parse(r.RequestURI); err == nil { fmt.Fprint(w, "\\n", u.Path, "\\n", path.Clean(u.Path)) }
  }))
}`;

const nginx = `daemon off; master_process off; pid /run/nginx.pid; events {}
http {
  access_log off;
  server { listen 127.0.0.1:${ports.nginx}; return 200 $uri; }
  server { listen 127.0.0.1:${ports["nginx-node"]}; location / { proxy_pass http://127.0.0.1:${ports.node}$uri; } }
}`;

export function missingReader(): string | undefined {
  return ["python3", "go", "nginx"].find((name) => !new Commands().find(name));
}

/** They end with the PID namespace. */
export async function startReaders(): Promise<void> {
  createServer(({ url }, response) => {
    const paths = [
      URL.parse(url, "http://h")?.pathname ?? "",
      URL.parse(`http://h${url}`)?.pathname ?? "",
      parse(url).pathname ?? "",
    ];
    response.end([...paths, ...paths.map((path) => posix.normalize(decode(path)))].join("\n"));
  })
    .listen(ports.node, "127.0.0.1")
    .unref();
  writeFileSync("/run/reader.go", go);
  writeFileSync("/run/nginx.conf", nginx);
  execFileSync("go", ["build", "reader.go"], { cwd: "/run", env: { ...process.env, CGO_ENABLED: "0" } });
  for (const [program, ...words] of [
    ["python3", "-c", python],
    ["/run/reader"],
    ["nginx", "-e", "stderr", "-c", "/run/nginx.conf"],
  ])
    spawn(new Commands().find(program) ?? program, words, { stdio: "ignore" }).unref();
  for (const [name, port] of Object.entries(ports))
    await until(`${name} listens`, () => readingsOf(port, name, "/").catch(() => null));
}

/** Sends the path byte for byte. Empty if the request is rejected. */
export async function readingsOf(port: number, host: string, path: string): Promise<string[]> {
  const socket = connect(port, "127.0.0.1");
  await once(socket, "connect");
  socket.write(`GET ${path} HTTP/1.0\r\nHost: ${host}\r\n\r\n`, "latin1");
  let response = "";
  socket.on("data", (chunk) => {
    response += chunk;
  });
  // A server that rejects a request may reset the connection.
  await new Promise((resolve) => socket.on("error", () => {}).on("close", resolve));
  return /^HTTP\/1.. 200.*?\r\n\r\n(.*)/s.exec(response)?.[1].split("\n") ?? [];
}
