"""POST /N inserts row N. It keeps one connection, with the timeouts of docs/guide/high-availability.md."""
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Lock

import psycopg2

password = Path("/run/secrets/db-password").read_text().strip()
timeouts = "connect_timeout=2 tcp_user_timeout=10000 keepalives_idle=5 keepalives_interval=2"
lock = Lock()
connection = None


def insert(row):
    global connection
    if not lock.acquire(timeout=0.5):
        return False
    try:
        if not connection or connection.closed:
            connection = psycopg2.connect(timeouts, host="db", user="app", password=password)
            connection.autocommit = True
        connection.cursor().execute("INSERT INTO rows VALUES (%s)", [row])
        return True
    except psycopg2.Error:
        return False
    finally:
        lock.release()


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        self.send_response_only(201 if insert(int(self.path[1:])) else 500)
        self.send_header("Content-Length", "0")
        self.end_headers()


ThreadingHTTPServer(("", 8000), Handler).serve_forever()
