/**
 * Hides the arguments of a command that look like passwords, for the audit log. A word is recognized by its own form (`PGPASSWORD=x`), or by
 * the words before it (`redis-cli -a x`). One that contains a script or a query is searched in the same way. In doubt, a word is hidden.
 */

const mask = "***";
const loggedLengthMax = 4096;
/** Bounds the work. It is well above what is logged, so that a password is not cut off from what identifies it. */
const searchedLengthMax = 2 * loggedLengthMax;
const scriptDepthMax = 4;

const secretName =
  /pass|pwd|secret|token|credential|auth(?!or\b)|(^|[-_.])pw$|(api|access|private|[a-z][-_.])key$/i;
const harmlessName = /(file|path|dir|stdin|database|mechanism)$|^--no-/i;

/** The short options that take a password, by program. */
const passwordOptions: readonly (readonly [program: RegExp, option: RegExp])[] = [
  [/^(mysql|mariadb|mongo|sshpass|cqlsh|cypher-shell|7z|login$)/, /^-p/],
  [/^(redis|valkey|keydb)-/, /^-a/],
  [/^(sqlcmd|bcp|mosquitto_\w+|zip|unzip|ipmitool)$/, /^-P/],
  [/^(ldap|slappasswd)/, /^-[ws]/],
  [/^openssl$/, /^-[kK]$/],
];

/** Subcommands and settings whose operands include a password, such as `AUTH user x` or `config set requirepass x`. */
const passwordCommand =
  /^([\w:-]*(passw(or)?d|passphrase)|requirepass|masterauth|AUTH|add_user|authenticate_user|setuser)$/i;
/** Programs that take the password that `echo` gives them. */
const passwordReader = /\|[^|;&]*(passw(or)?d|login)/;

/** In a script, quotes may be escaped. One that is not closed extends to the end. */
const quoted = String.raw`\\*'(?:''|\\.|[^'])*'?|\\*"(?:\\.|[^"])*"?`;
const textRules: readonly RegExp[] = [
  /(:\/\/[^\s:/@]*:)\S+(?=@)/g,
  /(\b\w+:)[^\s/]+(?=@(?:tcp|unix)\()/g,
  /(\b(?:authorization|cookie)\\*["']?\s*[:=]\s*\\*["']?)[^"'\n]+/gi,
  /(\bbearer\s+)[^\s"']+/gi,
  new RegExp(
    String.raw`(\bidentified\s+(?:(?:with|via)\s+\S+\s+)?(?:by|as|using)\s+(?:password\s*\(?)?)(?:${quoted}|\S+)`,
    "gi",
  ),
  new RegExp(String.raw`(\bpassword\s+for\s+\S+\s*=\s*(?:password\s*\()?)(?:${quoted})`, "gi"),
  new RegExp(String.raw`(password\s+E?)(?:${quoted})`, "gi"),
  /((?:password|\bauth|\bcreate_(?:super)?user)\s*\()[^)]+/gi,
  /()\b(?:gh[pousr]_|github_pat_|glpat-|xox[abp]-|sk[-_]|AKIA|eyJ)[\w.-]{16,}/g,
];
/** The start of a setting in a query, a URL, a header or JSON. */
const settingName = /(?<![\w.-])([\w.-]+)\\*["']?\s*(?:=>?|:(?!\/\/))\s*/g;
const settingValue = new RegExp(String.raw`^(?:${quoted}|[^\s&;"']+)`);
const shellWord = /(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|[^\s;|&])+|[;|&\n]/gs;

/** The command as JSON, which may be cut off. */
export function auditedCommand(command: readonly string[]): string {
  const searched: string[] = [];
  let left = searchedLengthMax;
  for (const word of command) {
    if (left <= 0) break;
    searched.push(word.length > left ? `${word.slice(0, left).replace(/\S{1,512}$/, "")}...` : word);
    left -= word.length + 1;
  }
  return JSON.stringify(maskedWords(searched, 0)).slice(0, loggedLengthMax);
}

/** What the earlier words of a command say about the later ones. */
interface Earlier {
  /** The short options that take a password. Any word may be the program, because of `env`, `sudo` and the like. */
  readonly options: RegExp[];
  hasUser: boolean;
  hasPasswordOperands: boolean;
}

function maskedWords(words: readonly string[], depth: number): string[] {
  const earlier: Earlier = { options: [], hasUser: false, hasPasswordOperands: false };
  return words.map((word, index) => {
    const masked = maskedWord(word, words[index - 1] ?? "", earlier, depth);
    const program = word.slice(word.lastIndexOf("/") + 1);
    for (const [name, option] of passwordOptions)
      if (name.test(program) && !earlier.options.includes(option)) earlier.options.push(option);
    earlier.hasUser ||= /^(-u|--user(name)?\b)/.test(word);
    earlier.hasPasswordOperands ||=
      !word.startsWith("-") && passwordCommand.test(index === 0 ? program : word);
    return masked;
  });
}

function maskedWord(word: string, previous: string, earlier: Earlier, depth: number): string {
  if (isPasswordAfter(previous, word, earlier)) return mask;
  if (earlier.hasPasswordOperands && !word.startsWith("-")) return mask;
  if (hasAttachedPassword(word, earlier)) return word.slice(0, 2) + mask;
  const [, name] = /^([\w.-]+)=./s.exec(word) ?? [];
  // After -c, the word is a script that only begins with a variable.
  if (name && isSecretName(name) && !/^-\w*c$/.test(previous)) return `${name}=${mask}`;
  // curl and etcdctl take USER:PASSWORD, and smbclient USER%PASSWORD.
  if (/^(-[a-zA-Z]*[uU]|--(proxy-)?user)$/.test(previous) || /^(-[uU]|--(proxy-)?user=)/.test(word))
    return maskedText(word.includes("://") ? word : word.replace(/([:%]).+/s, `$1${mask}`));
  const isScript = /[\s;|]/.test(word);
  if (isScript && depth === scriptDepthMax) return mask;
  return maskedText(isScript ? maskedScript(word, depth + 1) : word);
}

function isPasswordAfter(option: string, word: string, { options, hasUser }: Earlier): boolean {
  if (!/^--?[\w.-]+$/.test(option) || word.startsWith("--")) return false;
  if (option.length > 2) return isSecretName(option) && !hasAttachedPassword(option, { options });
  // To mysql, -p alone means a prompt.
  if (/^-[a-zA-Z]$/.test(word)) return false;
  return options.some((each) => each.test(option)) || (option === "-p" && hasUser && !/^\d+$/.test(word));
}

/** For an unknown program, `-p` may also be followed by a port or by more options, or begin a long one. */
function hasAttachedPassword(word: string, { options }: Pick<Earlier, "options">): boolean {
  if (word.length <= 2) return false;
  if (options.some((each) => each.test(word))) return true;
  return /^-p(?!(\d{1,5}|[a-zA-Z]{1,3}|rint[f0]?|rune|erm|ath|ort|ass\w*)$)/.test(word);
}

function isSecretName(name: string): boolean {
  return secretName.test(name) && !harmlessName.test(name);
}

/** Splits the text roughly as a shell does. What is not hidden keeps its spelling. */
function maskedScript(script: string, depth: number): string {
  const text = passwordReader.test(script)
    ? script.replace(/\b(echo|printf)\s[^|]+\|/g, `$1 ${mask} |`)
    : script;
  const tokens = text.match(shellWord) ?? [];
  const commands: string[][] = [[]];
  for (const token of tokens)
    if (/^[;|&\n]$/.test(token)) commands.push([token], []);
    else commands.at(-1)!.push(token);
  const masked = commands.flatMap((command) => {
    // A separator, or text such as an unclosed quote, would be searched again and again.
    if (command.length === 1 && (command[0] === text || /^[;|&\n]$/.test(command[0]!))) return command;
    const words = command.map(unquoted);
    return maskedWords(words, depth).map((word, index) =>
      word === words[index] ? command[index]! : requoted(word),
    );
  });
  let next = 0;
  return text.replace(shellWord, () => masked[next++]!);
}

function unquoted(token: string): string {
  return token.replace(
    /'([^']*)'|"((?:\\.|[^"\\])*)"|\\(.)/gs,
    (_, single?: string, double?: string, escaped?: string) =>
      single ?? escaped ?? double!.replace(/\\(["\\$`])/g, "$1"),
  );
}

function requoted(word: string): string {
  return /\s/.test(word) ? `"${word}"` : word;
}

function maskedText(given: string): string {
  const text = textRules.reduce((rest, rule) => rest.replace(rule, `$1${mask}`), given);
  let masked = "";
  let end = 0;
  for (const { 0: start, 1: name, index } of text.matchAll(settingName)) {
    if (index < end || !isSecretName(name!)) continue;
    const valueAt = index + start.length;
    const [value] = settingValue.exec(text.slice(valueAt)) ?? [];
    if (!value) continue;
    masked += text.slice(end, valueAt) + mask;
    end = valueAt + value.length;
  }
  return masked + text.slice(end);
}
