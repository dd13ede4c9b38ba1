"""Applies each new file in migrations/, in one transaction."""
from pathlib import Path

from database import transaction

with transaction() as cursor:
    cursor.execute("create table if not exists migrations (name text primary key)")
    for file in sorted(Path("migrations").glob("*.sql")):
        cursor.execute("insert into migrations values (%s) on conflict do nothing", [file.name])
        if cursor.rowcount:
            print("applying", file.name)
            cursor.execute(file.read_text())
