/** Masks what looks like a password, so that a shared screen does not show it. It is no protection: the API gives operators the values. */
import type { ServiceSpec } from "../../apps/spec/model/spec.ts";
import { hidden } from "../../units/core/hidden-values.ts";

const secretWord =
  /pass(?!ive|through)|(?<![a-z])pwd?(?![a-z])|secret|token|salt|credential|keys?(?![a-z])|dsn|webhook|auth(?![a-z])|authorization/i;
/** These name where a password is, or switch something on. */
const harmless = /[_.-](file|path|dir|name|enabled?|method|type|length|ttl|lifetime)$/i;
const plainValue = /^(|true|false|yes|no|on|off|\/run\/.*)$/i;
const variable = /^\$\$?\{?\w+\}?$/;

/** Those of the usual health checks. Their meaning depends on the program. */
const shortFlags =
  /((?:redis|valkey)-cli\s.{0,256}?(?<!\S)-a\s|(?:mysql|mariadb)[\w-]*\s.{0,256}?(?<!\S)-p|curl\s.{0,256}?(?<!\S)(?:-u|--user)\s[^\s:]+:)(?!["']?\$)\S+/g;
/** The group of each is the text before a password. */
const passwordPlaces = [
  // A URL with a password, which a port is not, or with a token. Then the connection string of Go's MySQL driver.
  /(:\/\/[^\s:/@]{0,256}:)(?!\d+\/)\S{1,1024}(?=@)/g,
  /(:\/\/)[\w-]{20,1024}(?=@)/g,
  /(\w:)[^\s:]{1,1024}(?=@(?:tcp|unix)\()/g,
  /("\w{0,64}(?:password|secret|token)" *: *")(?:\\.|[^"\\])+/gi,
  shortFlags,
];

function isSecretValue(name: string, value: string): boolean {
  return secretWord.test(name) && !harmless.test(name) && !plainValue.test(value);
}

/** In a command, the value may be a reference to a variable. */
function isSecret(name: string, value: string): boolean {
  return isSecretValue(name, value) && !variable.test(value);
}

/** In the places above, and in `NAME=VALUE` or `--NAME VALUE` within a command or connection string. */
function maskedText(text: string): string {
  return passwordPlaces
    .reduce((masked, place) => masked.replace(place, `$1${hidden}`), text)
    .replace(
      /(["']?)(?<![\w.-])([\w.-]+=|--[\w-]+ +(?!-))(?=("[^"]*"|'[^']*'|[^\s&;]+))/g,
      (start, _quote, name: string, value: string) =>
        isSecret(name.replace(/[= ]+$/, ""), value) ? `${start}\0` : start,
    )
    .replace(
      /(["'])([\w.-]+=)\0(?:(?!\1).)*|\0(?:"[^"]*"|'[^']*'|[^\s&;]+)/g,
      (_, quote = "", name = "") => quote + name + hidden,
    );
}

/** The value of Environment=, whose words may be quoted in whole or in part (systemd.syntax(7)). */
function maskedAssignments(text: string): string {
  return text.replace(/(?:"(?:\\.|[^"\\])*"|'[^']*'|\\.|\S)+/g, (word) => {
    const [, name = "", value = ""] = /^([\w.-]+)=(.*)$/s.exec(word.replace(/["']/g, "")) ?? [];
    return isSecretValue(name, value) ? `${name}=${hidden}` : maskedText(word);
  });
}

function maskedWords(words: readonly string[]): string[] {
  return words.map((word, at) => {
    const flag = words[at - 1] ?? "";
    if (/^--[\w-]+$/.test(flag) && !word.startsWith("-") && isSecret(flag, word)) return hidden;
    const command = `${words[0]} ${flag} `;
    const masked = (command + word).replace(shortFlags, `$1${hidden}`);
    if (masked.startsWith(command) && masked !== command + word) return masked.slice(command.length);
    const [, name = "", value = ""] = /^([\w.-]+)=(.*)$/s.exec(word) ?? [];
    return isSecret(name, value) ? `${name}=${hidden}` : maskedText(word);
  });
}

export function withoutPasswords(spec: ServiceSpec): ServiceSpec {
  const { container, unit, health } = spec;
  return {
    ...spec,
    unit: unit.map((option) => ({
      ...option,
      value: (option.name === "Environment" ? maskedAssignments : maskedText)(option.value),
    })),
    health:
      health?.probe.type === "exec"
        ? { ...health, probe: { ...health.probe, command: maskedWords(health.probe.command) } }
        : health,
    container: container && {
      ...container,
      environment: container.environment.map(({ name, value }) => ({
        name,
        value: isSecretValue(name, value) ? hidden : maskedText(value),
      })),
      command: container.command && maskedWords(container.command),
      entrypoint: container.entrypoint && maskedWords(container.entrypoint),
      ...(container.labels && { labels: maskedWords(container.labels) }),
    },
  };
}
