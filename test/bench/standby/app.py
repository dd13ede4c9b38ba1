"""A POST stores a file without a sync, and a row that names it."""
import os
import threading
import time

import psycopg2
from flask import Flask

app = Flask(__name__)
local = threading.local()


def sql(query, *values):
    if not hasattr(local, "db") or local.db.closed:
        local.db = psycopg2.connect(host="db", user="postgres", connect_timeout=2)
        local.db.autocommit = True
    with local.db.cursor() as cursor:
        cursor.execute(query, values)
        return cursor.fetchall() if cursor.description else None


@app.get("/")
def index():
    return "ok"


@app.post("/setup")
def setup():
    sql("create table posts (id text primary key); create table work (done timestamptz)")
    return "ok"


@app.post("/posts/<id>")
@app.post("/async/<id>")
def store(id):
    with open(f"/uploads/{id}", "w") as file:
        file.write(id)
    sql("insert into posts values (%s)", id)
    return "stored"


@app.get("/posts")
def complete():
    """The posts that have both their row and their file."""
    files = set(os.listdir("/uploads"))
    return [id for (id,) in sql("select id from posts") if id in files and open(f"/uploads/{id}").read() == id]


@app.post("/work/<int:seconds>")
def work(seconds):
    """Commits 100 transactions per second in the background."""

    def commit():
        start = time.monotonic()
        for count in range(seconds * 25):
            time.sleep(max(0, start + count / 25 - time.monotonic()))
            sql("insert into work values (now())")

    for _ in range(4):
        threading.Thread(target=commit, daemon=True).start()
    return "ok"
