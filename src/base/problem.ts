/** A problem and the advice for it. Logs and one-line output join the two with "; ". */

export interface Problem {
  readonly problem: string;
  /** Empty if there is none. */
  readonly advice: string;
}

export function problemText({ problem, advice }: Problem): string {
  return advice === "" ? problem : `${problem}; ${advice}`;
}

/** For a problem that exists only as one line, such as the message of an error. */
export function problemOfText(text: string): Problem {
  const [problem = "", ...advice] = text.split("; ");
  return { problem, advice: advice.join("; ") };
}
