/** Removes secrets from text that is logged or served. */

const hidden = "xxxxx";
/** The second form is a password with a slash that was not escaped; a port followed by a path is none. No match crosses into the next URL, which keeps the time linear. */
const userInfo = /:\/\/(?:[^\s"/]*|[^\s"/:[]*:(?!\d+[/,])(?:(?!:\/\/)[^\s"]){0,2048})@/g;

/** Hides the user and password of every URL in the text. */
export function withoutUserInfo(text: string): string {
  return text.includes("@") ? text.replace(userInfo, `://${hidden}@`) : text;
}

/** Flags by their name in lower case without dashes, and what may be shown of their value. */
const secretFlags: readonly [name: RegExp, shown: (value: string) => string][] = [
  [/password$|^discoverytoken$/, () => hidden],
  [/user(name)?$/, (value) => value.replace(/:.*/s, `:${hidden}`)],
  // The path is the token, with which any client can register as a member.
  [/^discovery$/, (value) => value.replace(/^(\w+:\/\/)(?:.*@)?([^/?]*).*/s, `$1$2/${hidden}`)],
  [/^discoveryproxy$/, (value) => value.replace(/^(\w+:\/\/)?.*@/s, `$1${hidden}@`)],
];

/** A command line without its passwords and discovery tokens. Flags have one dash or two, and their value after `=` or in the next word. */
export function withoutSecrets(words: readonly string[]): string[] {
  const shownOf = (flag: string | undefined): ((value: string) => string) | undefined =>
    secretFlags.find(([name]) => name.test((flag ?? "").toLowerCase().replace(/[-_]/g, "")))?.[1];
  return words.map((word, at) => {
    const asValue = shownOf(/^-[^=]+$/.exec(words[at - 1] ?? "")?.[0]);
    if (asValue) return asValue(word);
    const [, flag, value = ""] = /^(-[^=]+)=(.*)$/s.exec(word) ?? [];
    const inline = shownOf(flag);
    return inline ? `${flag}=${inline(value)}` : withoutUserInfo(word);
  });
}
