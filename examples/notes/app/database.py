from contextlib import closing, contextmanager
from pathlib import Path

import psycopg2


@contextmanager
def transaction():
    """Yields a cursor, and commits on success. libpq reads PGHOST and PGUSER."""
    password = Path("/run/secrets/db-password").read_text().rstrip("\n")
    with closing(psycopg2.connect(password=password)) as connection, connection:
        yield connection.cursor()
