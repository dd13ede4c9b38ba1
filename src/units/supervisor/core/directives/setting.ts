/**
 * How assignments of a unit file become typed settings. A section is a table from key to `Setting`; most rows are made by the few
 * functions here, which know what an empty value does: it resets some settings and is nonsense for others.
 */
import { expandSpecifiers, type LoadContext } from "./specifiers.ts";
import { type Escapes, leadingWords } from "./words.ts";

/** Settings while their file is read. */
export type Draft<T> = { -readonly [Key in keyof T]: T[Key] };

/** Takes one assignment into the draft. Returns what is wrong with it; it is then passed over, as far as it was not understood. */
export type Setting<Target> = (draft: Target, value: string, context: LoadContext) => string | undefined;

export type SettingTable<Target> = ReadonlyMap<string, Setting<Target>>;

/** Undefined: not understood. */
export type Reader<Value> = (text: string, context: LoadContext) => Value | undefined;

/** Thrown by a setting that makes the whole unit unusable; `loadUnit` catches it. */
export class FatalSetting extends Error {}

type ItemOf<List> = List extends readonly (infer Item)[] ? Item : never;

/** Makers of rows for one type of settings. */
export function settingsOf<T>() {
  /** The last valid assignment counts; an empty one is not valid. */
  const last =
    <Key extends keyof T>(key: Key, read: Reader<T[Key]>): Setting<Draft<T>> =>
    (draft, text, context) => {
      const value = read(text, context);
      if (value === undefined) return notUnderstood(text);
      draft[key] = value;
      return undefined;
    };

  /** As `last`, and an empty value goes back to `initial`. */
  const resettable = <Key extends keyof T>(key: Key, read: Reader<T[Key]>, initial: T[Key]) =>
    last(key, (text, context) => (text === "" ? initial : read(text, context)));

  /** Each assignment adds one item to a list. An empty one clears the list, whichever keys have filled it. */
  const appending =
    <Key extends keyof T>(key: Key, read: Reader<ItemOf<T[Key]>>): Setting<Draft<T>> =>
    (draft, text, context) => {
      const item = text === "" ? null : read(text, context);
      if (item === undefined) return notUnderstood(text);
      draft[key] = (item === null ? [] : [...(draft[key] as unknown[]), item]) as T[Key];
      return undefined;
    };

  /** A `wordList` in one field. Its words may have specifiers. */
  const list = <Key extends keyof T>(key: Key, splitting: Splitting, read: Reader<ItemOf<T[Key]>>) =>
    wordList<Draft<T>, unknown>(
      splitting,
      specified(read),
      (draft) => draft[key] as unknown[],
      (draft, items) => {
        draft[key] = items as T[Key];
      },
    );

  return { last, resettable, appending, list };
}

/** How a value falls into words: only at blanks, or with quotes and escapes too. */
export type Splitting = "blanks" | Escapes;

/**
 * A list of words that grows with every assignment; an empty one clears it. `read` judges one word. Words that it refuses are passed over,
 * and so is all behind a quote that is never closed.
 */
export function wordList<Target, Item>(
  splitting: Splitting,
  read: Reader<Item>,
  items: (draft: Target) => readonly Item[],
  store: (draft: Target, items: readonly Item[]) => void,
): Setting<Target> {
  return (draft, text, context) => {
    if (text === "") {
      store(draft, []);
      return undefined;
    }
    const { words, rest } =
      splitting === "blanks" ? { words: text.split(/\s+/), rest: "" } : leadingWords(text, splitting);
    const items1 = words.map((word) => read(word, context));
    store(draft, [...items(draft), ...items1.filter((item) => item !== undefined)]);
    const refused = words.filter((_word, at) => items1[at] === undefined);
    return refused.length > 0 || rest !== "" ? notUnderstood([...refused, rest].join(" ").trim()) : undefined;
  };
}

/** A reader whose text has its specifiers replaced first. */
export function specified<Value>(read: Reader<Value>): Reader<Value> {
  return (text, context) => {
    const expanded = expandSpecifiers(text, context);
    return expanded === null ? undefined : read(expanded, context);
  };
}

export const anyText: Reader<string> = (text) => text;

/** The table of a part of the target. */
export function within<Whole, Part>(
  part: (whole: Whole) => Part,
  table: SettingTable<Part>,
): SettingTable<Whole> {
  return new Map(
    [...table].map(([key, setting]) => [key, (whole, text, context) => setting(part(whole), text, context)]),
  );
}

export function notUnderstood(text: string): string {
  return text === "" ? "missing value" : `invalid value "${text.slice(0, 200)}"`;
}
