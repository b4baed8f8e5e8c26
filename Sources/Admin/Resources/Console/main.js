// Starts the console, and switches between the sign-in page and the other pages.

import { seesCluster, setCaller } from "./access.js";
import { APIError, get, setKey } from "./api.js";
import { closeDialogs } from "./dialog.js";
import { fill } from "./dom.js";
import { errorText } from "./format.js";
import { loginPage } from "./login.js";
import { loadNodes } from "./nodes.js";
import { showShell } from "./shell.js";
import { applyTheme } from "./theme.js";

const root = /** @type {HTMLElement} */ (document.getElementById("app"));

/** @param {Caller} caller */
async function signIn(caller) {
  setCaller(caller);
  // Without the names of the nodes, the pages show their IDs.
  if (seesCluster()) await loadNodes().catch(() => undefined);
  const session = new AbortController();
  /** @param {string} [reason] */
  function signOut(reason) {
    session.abort();
    setKey("");
    closeDialogs();
    showLogin(reason);
  }
  window.addEventListener(
    "keyrefused", () => signOut("Your API key is no longer valid."), { signal: session.signal });
  showShell(root, caller, session.signal, () => signOut());
}

/** @param {string} [reason] */
function showLogin(reason) {
  document.title = "Sign in · Apus";
  fill(root, loginPage(signIn, reason));
  root.querySelector("input")?.focus();
}

applyTheme();
get("/whoami").then(signIn, (error) => {
  showLogin(error instanceof APIError && error.status === 401 ? undefined : errorText(error));
});
