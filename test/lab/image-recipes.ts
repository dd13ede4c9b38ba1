/** The contents of the lab's images. They behave like the official images in users, volumes, entry points and stop signals. */

export interface Recipe {
  readonly tag: string;
  readonly packages: readonly string[];
  /** Shell patterns in the unpacked packages. Every image also gets busybox, and the libraries that its programs need. */
  readonly paths: readonly string[];
  /** Further files, all executable. */
  readonly files?: Readonly<Record<string, string>>;
  readonly user?: readonly [name: string, id: number];
  /** Runs in the image's root directory, on this machine. */
  readonly script?: string;
  /** https://github.com/opencontainers/image-spec/blob/main/config.md */
  readonly config: { readonly Env?: readonly string[]; readonly [field: string]: unknown };
}

const postgresEntryPoint = `#!/bin/sh -e
if [ "$1" != postgres ]; then exec "$@"; fi
if [ -n "$POSTGRES_PASSWORD_FILE" ]; then
  POSTGRES_PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
  export POSTGRES_PASSWORD POSTGRES_PASSWORD_FILE=
fi
if [ "$(id -u)" -eq 0 ]; then
  mkdir -p "$PGDATA"
  chmod 700 "$PGDATA"
  find "$PGDATA" ! -user postgres -exec chown -h postgres: {} +
  exec /usr/bin/setpriv --reuid=postgres --regid=postgres --init-groups "$0" "$@"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  method=\${POSTGRES_HOST_AUTH_METHOD:-scram-sha-256}
  if [ -z "$POSTGRES_PASSWORD" ] && [ "$method" != trust ]; then
    echo "Error: Database is uninitialized and superuser password is not specified." >&2
    exit 1
  fi
  user=\${POSTGRES_USER:-postgres}
  database=\${POSTGRES_DB:-$user}
  echo "\${POSTGRES_PASSWORD:-unused}" | initdb --username="$user" --pwfile=/dev/stdin --auth=trust --encoding=UTF8 --locale=C --data-checksums --no-sync
  echo "host all all all $method" >>"$PGDATA/pg_hba.conf"
  if [ "$database" != postgres ]; then echo "CREATE DATABASE \\"$database\\"" | postgres --single postgres; fi
fi
exec "$@"
`;

const nginxConfig = `user nginx;
pid /run/nginx.pid;
error_log stderr notice;
events {}
http {
  include mime.types;
  access_log /dev/stdout;
  include conf.d/*.conf;
}
`;

/** Process 1 ignores signals that it has no handler for, so a shell stays in front of httpd. */
const appServer = `#!/bin/sh
trap 'exit 0' TERM
httpd -f -v -p 8000 -h /app &
wait $!
`;

const cgi = (script: string): string =>
  `#!/bin/sh -e\nbody=$(${script})\nprintf 'Content-Type: text/plain\\r\\n\\r\\n%s\\n' "$body"\n`;

const mariadbEntryPoint = `#!/bin/sh -e
if [ ! -d /var/lib/mysql/mysql ]; then
  { printf '%s;\\n' "CREATE DATABASE mysql" "USE mysql" "SET @auth_root_socket=NULL"
    cat /usr/share/mysql/mysql_system_tables.sql /usr/share/mysql/mysql_system_tables_data.sql
    echo "FLUSH PRIVILEGES;"
    echo "CREATE DATABASE $MARIADB_DATABASE;"
    echo "GRANT ALL ON *.* TO root@'%' IDENTIFIED BY '\${MARIADB_ROOT_PASSWORD:-$(cat "$MARIADB_ROOT_PASSWORD_FILE")}';"
    if [ -n "$MARIADB_USER" ]; then
      echo "GRANT ALL ON $MARIADB_DATABASE.* TO $MARIADB_USER@'%' IDENTIFIED BY '$(cat "$MARIADB_PASSWORD_FILE")';"
    fi
  } | mariadbd --bootstrap
fi
exec "$@"
`;

/** Without OPcache, which the official image has too, every request compiles WordPress, and a few clients overload the server. */
const phpSettings = `extension=mysqlnd
extension=mysqli
extension=ctype
extension=xml
zend_extension=opcache
display_errors=0
log_errors=1
`;

const wordpressConfig = `<?php
foreach (['HOST', 'NAME', 'USER', 'PASSWORD'] as $key)
  define("DB_$key", getenv("WORDPRESS_DB_$key") ?: rtrim(file_get_contents(getenv("WORDPRESS_DB_{$key}_FILE"))));
if (($_SERVER['HTTP_X_FORWARDED_PROTO'] ?? '') === 'https') $_SERVER['HTTPS'] = 'on';
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('DISABLE_WP_CRON', true);
$table_prefix = 'wp_';
require_once ABSPATH . 'wp-settings.php';
`;

/** The lab reaches no package index, so `pip install` only checks that the image has the packages. */
const pip = `#!/usr/bin/python3
import sys
for name in sys.argv[2:]:
    if not name.startswith("-"):
        __import__(name.removesuffix("-binary").replace("-", "_"))
`;

const patroniPackages = ["patroni", "postgresql-15", "python3-etcd"];

/** Likewise, `apt-get install` fails for a package that the image was not built from. */
const aptGet = `#!/bin/sh
for word; do
  case $word in update | install | -* | ${patroniPackages.join(" | ")}) ;; *) exit 100 ;; esac
done
`;

/** The base of examples/postgres-ha in 0.4.0, with the packages that its Dockerfile installs. */
const debian: Recipe = {
  tag: "docker.io/library/debian:12-slim",
  packages: [...patroniPackages, "libc-bin", "tzdata"],
  paths: [
    "usr/lib/postgresql/15/bin/{postgres,initdb,psql,pg_{ctl,dump,dumpall,isready,amcheck,basebackup,controldata,rewind,waldump}}",
    "usr/lib/postgresql/15/lib/{plpgsql,dict_snowball,amcheck,libpqwalreceiver}.so",
    "usr/share/postgresql/15/{*.*,extension,timezonesets,tsearch_data}",
    "usr/share/zoneinfo/{UTC,Etc/UTC}",
    "usr/bin/{python3*,patroni,patronictl}",
    "usr/lib/locale/C.utf8",
    "usr/lib/python3*",
  ],
  files: { "usr/local/bin/apt-get": aptGet, "usr/local/bin/useradd": "#!/bin/sh\n" },
  user: ["postgres", 999],
  // Without bytecode, each start of Patroni and of PostgreSQL compiles these modules.
  script: `install -d -o 999 -g 999 run/postgresql var/lib/postgresql
      env -i "$(command -v chroot)" . /usr/bin/python3 -c 'import importlib.metadata, multiprocessing.spawn, patroni.api, patroni.dcs.etcd3, patroni.ha, patroni.validator' 2>/dev/null || true`,
  config: { Cmd: ["sh"] },
};

const haproxy: Recipe = {
  tag: "docker.io/library/haproxy:3.2",
  packages: ["haproxy", "util-linux"],
  paths: ["usr/sbin/haproxy", "usr/bin/setpriv"],
  files: {
    "usr/local/bin/docker-entrypoint.sh":
      '#!/bin/sh\nif [ "$1" = haproxy ]; then shift; set -- haproxy -W -db "$@"; fi\nexec "$@"\n',
  },
  user: ["haproxy", 99],
  script: "install -d -o 99 -g 99 var/lib/haproxy",
  config: {
    User: "haproxy",
    WorkingDir: "/var/lib/haproxy",
    Entrypoint: ["docker-entrypoint.sh"],
    Cmd: ["haproxy", "-f", "/usr/local/etc/haproxy/haproxy.cfg"],
    StopSignal: "SIGUSR1",
  },
};

const postgres = (version: number): Recipe => ({
  tag: `docker.io/library/postgres:${version}`,
  packages: [`postgresql-${version}`, "util-linux", "tzdata"],
  paths: [
    `usr/lib/postgresql/${version}/bin/{postgres,initdb,pg_ctl,psql,pg_dump,pg_dumpall,pg_restore,pg_isready,pg_amcheck}`,
    `usr/lib/postgresql/${version}/lib/{plpgsql,dict_snowball,amcheck}.so`,
    `usr/share/postgresql/${version}/{*.*,extension,timezonesets,tsearch_data}`,
    "usr/share/zoneinfo/{UTC,Etc/UTC}",
    "usr/bin/setpriv",
  ],
  files: { "usr/local/bin/docker-entrypoint.sh": postgresEntryPoint },
  user: ["postgres", 999],
  script: `ln -sr usr/lib/postgresql/*/bin/* usr/local/bin
      install -d -o 999 -g 999 -m 1777 run/postgresql var/lib/postgresql/data
      printf "listen_addresses = '*'\\njit = off\\n" >>$(echo usr/share/postgresql/*/postgresql.conf.sample)`,
  config: {
    Env: ["PGDATA=/var/lib/postgresql/data"],
    Entrypoint: ["docker-entrypoint.sh"],
    Cmd: ["postgres"],
    Volumes: { "/var/lib/postgresql/data": {} },
    ExposedPorts: { "5432/tcp": {} },
    StopSignal: "SIGINT",
  },
});

export const recipes = {
  postgres: postgres(15),
  debian,
  redis: {
    tag: "docker.io/library/redis:7",
    packages: ["redis-server", "redis-tools"],
    paths: ["usr/bin/redis-{server,check-rdb,cli}"],
    user: ["redis", 999],
    script: "install -d -o 999 -g 999 data",
    config: {
      User: "redis",
      WorkingDir: "/data",
      Cmd: ["redis-server", "--protected-mode", "no"],
      Volumes: { "/data": {} },
      ExposedPorts: { "6379/tcp": {} },
    },
  },
  nginx: {
    tag: "docker.io/library/nginx:stable",
    packages: ["nginx", "nginx-common"],
    paths: ["usr/sbin/nginx", "etc/nginx/mime.types"],
    files: {
      "etc/nginx/nginx.conf": nginxConfig,
      "etc/nginx/conf.d/default.conf": "server {\n  listen 80;\n  root /usr/share/nginx/html;\n}\n",
      "usr/share/nginx/html/index.html": "Welcome to nginx!\n",
    },
    user: ["nginx", 101],
    script: "mkdir -p var/lib/nginx var/log/nginx",
    config: { Cmd: ["nginx", "-g", "daemon off;"], ExposedPorts: { "80/tcp": {} }, StopSignal: "SIGQUIT" },
  },
  /** GET / names its $VERSION and host, POST /cgi-bin/upload?NAME stores a file, and GET /cgi-bin/visits counts in $REDIS_HOST. */
  app: {
    tag: "localhost/app:latest",
    packages: ["redis-tools"],
    paths: ["usr/bin/redis-cli"],
    files: {
      "usr/local/bin/serve": appServer,
      "app/healthz": "ok\n",
      "app/uploads/welcome": "from the image\n",
      "app/cgi-bin/index.cgi": cgi('echo "$VERSION $(hostname)"'),
      "app/cgi-bin/upload": cgi(
        'head -c "$CONTENT_LENGTH" >"/app/uploads/$(basename "$QUERY_STRING")" && echo stored',
      ),
      "app/cgi-bin/visits": cgi('redis-cli -h "$REDIS_HOST" incr visits'),
    },
    user: ["app", 1000],
    script: "chown -R 1000:1000 app/uploads",
    config: { User: "app", Env: ["VERSION=1"], Cmd: ["serve"], ExposedPorts: { "8000/tcp": {} } },
  },
  mariadb: {
    tag: "docker.io/library/mariadb:10",
    packages: ["mariadb-server-core"],
    paths: ["usr/sbin/mariadbd", "usr/share/mysql/{english,charsets,mysql_system_tables*}"],
    files: {
      "usr/local/bin/docker-entrypoint.sh": mariadbEntryPoint,
      "etc/my.cnf": "[mariadbd]\nskip-name-resolve\ninnodb-log-file-size=8M\n",
    },
    user: ["mysql", 999],
    script: "install -d -o 999 -g 999 run/mysqld var/lib/mysql",
    config: {
      User: "mysql",
      Entrypoint: ["docker-entrypoint.sh"],
      Cmd: ["mariadbd"],
      Volumes: { "/var/lib/mysql": {} },
    },
  },
  /** PHP's own web server takes the place of Apache. Scripts and styles for browsers are left out. */
  wordpress: {
    tag: "docker.io/library/wordpress:6",
    packages: ["wordpress", "php-cli", "php-mysql", "php-xml", "tzdata"],
    paths: [
      "usr/bin/php[0-9]*",
      "usr/lib/php/*/{mysqlnd,mysqli,ctype,xml,opcache}.so",
      "usr/share/zoneinfo/{UTC,Etc/UTC}",
    ],
    files: {
      "etc/php.ini": phpSettings,
      "var/www/html/wp-config.php": wordpressConfig,
    },
    user: ["www-data", 33],
    script: `ln -sr usr/bin/php[0-9]* usr/local/bin/php
      tar -C ../../packages/usr/share/wordpress --exclude={'*.js','*.css',wp-config.php} -c . | tar -C var/www/html -x
      install -d -o 33 -g 33 var/www/html/wp-content/uploads`,
    config: {
      User: "www-data",
      Env: ["PHPRC=/etc"],
      WorkingDir: "/var/www/html",
      Cmd: ["php", "-S", "0.0.0.0:80"],
      StopSignal: "SIGINT",
    },
  },
  python: {
    tag: "docker.io/library/python:3.11-slim",
    packages: ["gunicorn", "python3-flask", "python3-prometheus-client", "python3-psycopg2"],
    paths: ["usr/bin/{python3*,gunicorn}", "usr/lib/python3*"],
    files: { "usr/local/bin/pip": pip },
    script: "ln -s python3 usr/bin/python",
    config: { Cmd: ["python3"] },
  },
  prometheus: {
    tag: "docker.io/prom/prometheus:v2.42.0",
    packages: ["prometheus"],
    paths: ["usr/bin/prometheus"],
    script: "install -d -o 65534 -g 65534 prometheus etc/prometheus",
    config: {
      User: "nobody",
      Entrypoint: ["prometheus"],
      Cmd: ["--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"],
      Volumes: { "/prometheus": {} },
    },
  },
  haproxy,
  restic: {
    tag: "docker.io/restic/restic:0.18.1",
    packages: ["restic"],
    paths: ["usr/bin/restic"],
    config: { Entrypoint: ["/usr/bin/restic"] },
  },
} as const satisfies Record<string, Recipe>;

/** These are built from Debian 13's packages, and from Debian 12's where it lacks one. */
export const debian13Recipes = {
  "debian-13": { ...debian, tag: "docker.io/library/debian:13-slim" },
  "postgres-17": postgres(17),
  "haproxy-3": { ...haproxy, tag: "docker.io/library/haproxy:3.0" },
} as const satisfies Record<string, Recipe>;

export type ImageName = keyof typeof recipes | keyof typeof debian13Recipes;
