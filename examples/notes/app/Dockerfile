FROM docker.io/library/python:3.11-slim
RUN pip install --no-cache-dir flask gunicorn prometheus-client psycopg2-binary
WORKDIR /app
COPY --chown=nobody . .
USER nobody
CMD ["gunicorn", "--bind", "0.0.0.0:8000", "--threads", "4", "web:app"]
