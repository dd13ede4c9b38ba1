import fc from "fast-check";
import { test } from "tap";
import { auditedCommand } from "../../../../../src/apps/replicas/exec/core/masking.ts";

const secret = "hunter2Xy";
/** Each has `@@` for the password. A string is split at its spaces. */
const withPassword: (string | string[])[] = [
  "mysql -uroot -p@@ shop",
  "/usr/bin/mariadb-dump -p@@",
  "./backup -p@@",
  "mongosh -u root -p @@",
  "tool -u root -p @@",
  "tool --password=@@",
  "tool --password @@",
  "tool -password @@",
  "tool --api-key @@",
  "tool --db.token=@@",
  "env PGPASSWORD=@@ psql",
  "env AWS_SECRET_ACCESS_KEY=@@ aws",
  "env DATABASE_URL=postgres://app:@@@db/shop rake",
  "psql postgres://app:a/b@@@@db/shop",
  "psql postgres://db/shop?user=app&password=@@&ssl=1",
  "migrate app:@@@tcp(db)/shop",
  "redis-cli -a @@ ping",
  "redis-cli -u redis://:@@@cache",
  "redis-cli auth default @@",
  "redis-cli config set requirepass @@",
  "sqlcmd -U sa -P @@",
  "ldapsearch -w @@",
  "curl -su me:@@ http://web",
  "curl --user=me:@@ http://web",
  "smbclient -U me%@@",
  "htpasswd -b users me @@",
  "rabbitmqctl add_user me @@",
  "grafana cli admin reset-admin-password @@",
  "openssl enc -pass pass:@@",
  "gh ghp_0123456789@@",
  ["tool", "--password", "two @@"],
  ["env", "PASSWORD=two @@", "tool"],
  ["psql", "host=db password=@@ user=app"],
  ["psql", "-c", "ALTER USER app WITH PASSWORD 'it''s @@'"],
  ["mysql", "-e", "CREATE USER a IDENTIFIED BY 'x; @@'"],
  ["mysql", "-e", "ALTER USER a IDENTIFIED WITH caching_sha2_password BY '@@'"],
  ["mysql", "-e", "SET PASSWORD FOR 'a'@'%' = '@@'"],
  ["mongosh", "--eval", 'db.createUser({user: "a", pwd: "two @@"})'],
  ["python", "-c", "user.set_password('@@')"],
  ["curl", "-H", "Authorization: Basic @@"],
  ["curl", "-H", "X-Api-Key: @@"],
  ["curl", "-d", '{"user":"a","password":"two @@"}'],
  ["sh", "-c", "PGPASSWORD='two @@' psql"],
  ["sh", "-c", "cd /app&&mysql -p'two @@' shop"],
  ["sh", "-c", "echo root:@@ | chpasswd"],
  ["sh", "-c", "echo @@ | podman login --password-stdin"],
];

const quote = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`;

test("a password is hidden, also in a script and in a script within that", async (t) => {
  for (const given of withPassword) {
    const words = (typeof given === "string" ? given.split(" ") : given).map((word) =>
      word.replace("@@", secret),
    );
    const script = ["sh", "-c", `cd /; ${words.map(quote).join(" ")} >out`];
    const nested = ["su", "app", "-c", script.map((word) => JSON.stringify(word)).join(" ")];
    for (const command of [words, script, nested]) {
      const logged = auditedCommand(command);
      t.ok(!logged.includes(secret) && logged.includes("***"), logged);
    }
  }
});

test("the rest of a command stays readable", async (t) => {
  for (const line of [
    "psql -U app -p 5432 -d shop",
    "mkdir -pv /a",
    "mkdir -p /a",
    "find / -perm 600 -print",
    "ls -a /etc/passwd /tmp",
    "tool --password-file /run/secrets/db --no-password shop",
    "mysql -p -e status",
    "curl http://web:8080/a?b=c",
  ])
    for (const command of [line.split(" "), ["sh", "-c", `${line} 2>&1 | grep "a  b"`]])
      t.equal(auditedCommand(command), JSON.stringify(command));
  t.equal(
    auditedCommand(["sh", "-c", `PGPASSWORD=${secret} dropdb shop; rm -r /data`]),
    '["sh","-c","PGPASSWORD=*** dropdb shop; rm -r /data"]',
  );
});

test("any command gives an entry of bounded length", async (t) => {
  const part = fc.constantFrom(..."'\"\\ ;|=:@-p".split(""), "password", "://", "echo ");
  const word = fc
    .tuple(fc.string({ unit: part }), fc.constantFrom(1, 3000))
    .map(([text, n]) => text.repeat(n));
  fc.assert(
    fc.property(fc.array(word, { maxLength: 4 }), (words) => auditedCommand(words).length <= 4096),
    { seed: 1 },
  );
  t.pass();
});
