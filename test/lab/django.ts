/** A Django site with production settings, a build secret and a migration. Lab hosts reach no package index, so Django is vendored. */
import { existsSync, mkdirSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { attempt, must } from "./command.ts";

const packages = ["django==5.2.20", "tzdata"];
const cache = join(homedir(), ".cache/argosy-test", packages[0].replace("==", "-"));

/** Downloads Django unless it is cached. */
export async function djangoSkipReason() {
  if (existsSync(`${cache}/vendor`)) return undefined;
  mkdirSync(cache, { recursive: true });
  const script = `cd "$0"; test -e vendor && exit; rm -rf venv part; python3 -m venv venv
    venv/bin/pip install --quiet --target part "$@"; rm -rf venv part/django/contrib/*/locale; mv part vendor`;
  const { code, stderr } = await attempt(["flock", cache, "sh", "-ec", script, cache, ...packages]);
  return code === 0 ? undefined : `cannot install Django with pip: ${stderr.trim().split("\n").at(-1)}`;
}

export const buildToken = "token-for-the-build-only";

const files = {
  "motd.txt": "open\n",
  "password.txt": "correct horse",
  "key.txt": "the quick brown fox jumps over the lazy dog, twice a day",
  "token.txt": buildToken,
  // The imports write bytecode, which the base image lacks. Otherwise every start would compile these modules.
  Dockerfile: `FROM python:3.11-slim
COPY app /app
ENV PYTHONPATH=/app:/app/vendor DJANGO_SETTINGS_MODULE=shop.settings
RUN --mount=type=secret,id=token wc -c </run/secrets/token >/app/token-length && echo app:x:1000:1000::/:/bin/sh >>/etc/passwd \\
 && python -c 'import django.contrib.auth, django.core.management, django.core.wsgi, gunicorn.app.wsgiapp, gunicorn.workers.sync, psycopg2.extras'
USER app
CMD ["gunicorn", "--bind", ":8000", "django.core.wsgi:get_wsgi_application()"]
`,
  "app/shop/__init__.py": "",
  "app/shop/settings.py": `import os
from pathlib import Path

DEBUG = False
SECRET_KEY = Path("/run/secrets/key").read_text()
ALLOWED_HOSTS = [os.environ["DOMAIN"]]
SECURE_PROXY_SSL_HEADER = ("HTTP_X_FORWARDED_PROTO", "https")
SECURE_SSL_REDIRECT = CSRF_COOKIE_SECURE = SECURE_HSTS_INCLUDE_SUBDOMAINS = SECURE_HSTS_PRELOAD = True
SECURE_HSTS_SECONDS = 3600
ROOT_URLCONF = "shop.urls"
INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth"]
MIDDLEWARE = [
    "django.middleware.security.SecurityMiddleware",
    "django.middleware.common.CommonMiddleware",
    "django.middleware.csrf.CsrfViewMiddleware",
    "django.middleware.clickjacking.XFrameOptionsMiddleware",
]
DATABASES = {"default": {
    "ENGINE": "django.db.backends.postgresql", "HOST": "db", "NAME": "postgres", "USER": "postgres",
    "PASSWORD": Path("/run/secrets/password").read_text(),
}}
`,
  "app/shop/urls.py": `from pathlib import Path
from django.contrib.auth.models import User
from django.http import HttpResponse
from django.urls import path
from django.views.decorators.csrf import csrf_exempt

urlpatterns = [
    path("", csrf_exempt(lambda request: HttpResponse("ok"))),
    path("motd.txt", lambda request: HttpResponse(Path("/app/motd.txt").read_text())),
    path("users", lambda request: HttpResponse(f"{User.objects.count()} users")),
]
`,
  "compose.yaml": `name: shop
x-app: &app
  build: { context: ., secrets: [token] }
  environment: { DOMAIN: "\${SITE:-shop}.internal" }
  secrets: [key, password]
services:
  web:
    <<: *app
    volumes: ["./motd.txt:/app/motd.txt:ro"]
    depends_on: { migrate: { condition: service_completed_successfully } }
    deploy: { replicas: "\${REPLICAS:-2}" }
    x-argosy: { Route: "\${SITE:-shop}.internal:8000", Health: http 8000 /, HealthyFor: 500ms }
  migrate:
    <<: *app
    command: python -m django migrate
    depends_on: { db: { condition: service_healthy } }
  db:
    image: postgres:15
    environment: { POSTGRES_PASSWORD_FILE: /run/secrets/password, PGUSER: postgres }
    secrets: [password]
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: { test: [CMD, pg_isready], interval: 30s }
    x-argosy: { HealthyFor: 500ms, DrainFor: 0 }
secrets:
  key: { file: key.txt }
  password: { file: password.txt }
  token: { file: token.txt }
volumes:
  data:
`,
};

export async function writeDjangoSite(host, directory) {
  for (const [name, text] of Object.entries(files)) host.write(`${directory}/${name}`, text);
  await must(["cp", "-a", `${cache}/vendor`, `${host.root}${directory}/app`]);
}
