/** Masks what looks like a password, so that a shared screen does not show it. It is no protection: the API returns the values. */
import type { ServiceSpec } from "../../apps/spec/spec.ts";

export const hidden = "(hidden)";

const secretWord =
  /pass(?!ive|through)|(?<=[_-])pwd?(?![a-z])|secret|token|salt|credential|key(?![a-z])|dsn|webhook|auth(?![a-z])/i;
/** These name where a password is, or switch something on. */
const harmless = /[_.-](file|path|dir|name|enabled?|method|type|length|ttl|lifetime)$/i;
const plainValue = /^(|true|false|yes|no|on|off|\/run\/.*|\$\{?\w+\}?)$/i;

function isSecret(name: string, value: string): boolean {
  return secretWord.test(name) && !harmless.test(name) && !plainValue.test(value);
}

/** In the user information of a URL, and in `NAME=VALUE` or `--NAME VALUE` within a command or connection string. */
function maskedText(text: string): string {
  return text
    .replace(/(:\/\/[^\s:/@]{0,256}:)[^\s/]+(?=@)/g, `$1${hidden}`)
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

function maskedWords(words: readonly string[]): string[] {
  return words.map((word, at) => {
    const flag = words[at - 1] ?? "";
    if (/^--[\w-]+$/.test(flag) && !word.startsWith("-") && isSecret(flag, word)) return hidden;
    const [, name = "", value = ""] = /^([\w.-]+)=(.*)$/s.exec(word) ?? [];
    return isSecret(name, value) ? `${name}=${hidden}` : maskedText(word);
  });
}

export function withoutPasswords(spec: ServiceSpec): ServiceSpec {
  const { container, unit, health } = spec;
  return {
    ...spec,
    unit: unit.map((option) => ({ ...option, value: maskedText(option.value) })),
    health:
      health?.probe.type === "exec"
        ? { ...health, probe: { ...health.probe, command: maskedWords(health.probe.command) } }
        : health,
    container: container && {
      ...container,
      environment: container.environment.map(({ name, value }) => ({
        name,
        value: isSecret(name, value) ? hidden : maskedText(value),
      })),
      command: container.command && maskedWords(container.command),
      entrypoint: container.entrypoint && maskedWords(container.entrypoint),
      ...(container.labels && { labels: maskedWords(container.labels) }),
    },
  };
}
