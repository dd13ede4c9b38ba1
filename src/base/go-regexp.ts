/** Regular expressions in Go's syntax (RE2), for matching ASCII names. JavaScript would silently read `[[:digit:]]` or `\z` as something else. */

const classes: Readonly<Record<string, string>> = {
  alnum: "0-9A-Za-z",
  alpha: "A-Za-z",
  ascii: "\\x00-\\x7f",
  blank: "\\t ",
  cntrl: "\\x00-\\x1f\\x7f",
  digit: "0-9",
  graph: "!-~",
  lower: "a-z",
  print: " -~",
  punct: "!-/:-@\\[-`{-~",
  space: "\\s",
  upper: "A-Z",
  word: "\\w",
  xdigit: "0-9A-Fa-f",
};

const spellings: Readonly<Record<string, string>> = { "\\A": "^", "\\z": "$", "(?P<": "(?<" };

/** Throws SyntaxError, also for the parts of Go's syntax that are not translated. */
export function goRegExp(source: string): RegExp {
  const [prefix = "", flags = ""] = /^\(\?([ims]+)\)/.exec(source) ?? [];
  const special = /\\Q.*?(?:\\E|$)|\\x\{|\\.|\[:\^?[a-z]+:\]|\(\?P</gs;
  const translated = source.slice(prefix.length).replace(special, (token) => {
    if (token.startsWith("\\Q")) return token.replace(/^\\Q|\\E$/g, "").replace(/\W/g, "\\$&");
    const named = token.startsWith("[:") ? classes[token.slice(2, -2)] : undefined;
    if (named !== undefined) return named;
    if (/^(\[:|\\[pP]|\\x\{)/.test(token))
      throw new SyntaxError(`${token} in "${source}" is not supported; list the characters, as in [0-9]`);
    return spellings[token] ?? token;
  });
  return new RegExp(translated, flags);
}
