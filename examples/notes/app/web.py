from flask import Flask, request
from prometheus_client import Counter, start_http_server

from database import transaction

app = Flask(__name__)
added = Counter("notes_added", "Notes that this replica has stored")
# A separate port keeps the metrics off the public route.
start_http_server(9100)


@app.get("/")
def list_notes():
    with transaction() as cursor:
        cursor.execute("select to_json(notes) from notes order by id")
        return [note for (note,) in cursor]


@app.post("/")
def add_note():
    with transaction() as cursor:
        cursor.execute("insert into notes (text) values (%s)", [request.form["text"]])
    added.inc()
    return "added\n", 201


@app.get("/healthz")
def health():
    return "ok\n"
