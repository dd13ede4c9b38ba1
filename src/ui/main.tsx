/** The dashboard's entry point. */
import { render } from "preact";
import { logIn } from "./api.ts";
import { App } from "./app.tsx";

const code = /^#login=([\w-]+)$/.exec(location.hash)?.[1];
// Keeps the code out of the history and of bookmarks.
if (code) history.replaceState(null, "", "#/");
// A link that is pasted into an open tab changes only the fragment.
addEventListener("hashchange", () => location.hash.startsWith("#login=") && location.reload());
const loginProblem = code ? await logIn(code) : null;
render(<App loginProblem={loginProblem} />, document.body);
