// Starts the console, and switches between the sign-in page and the other pages.

import { hasRole, seesCluster, setCaller } from "./access.js";
import { get, hasStatus } from "./api.js";
import { closeDialogs } from "./dialog.js";
import { fill } from "./dom.js";
import { errorText } from "./format.js";
import { currentKey, keyOfOtherTab, setKey, shareKey, signOutOtherTabs } from "./key-store.js";
import { loginPage } from "./login.js";
import { loadNodes } from "./nodes.js";
import { showShell } from "./shell.js";
import { applyTheme } from "./theme.js";

const root = /** @type {HTMLElement} */ (document.getElementById("app"));

/** @param {Caller} caller */
async function signIn(caller) {
  setCaller(caller);
  if (!hasRole("viewer")) {
    setKey("");
    showLogin(`A key with the role ${caller.role} cannot open the console.`);
    return;
  }
  // Without the names of the nodes, the pages show their IDs.
  if (seesCluster()) await loadNodes().catch(() => undefined);
  const session = new AbortController();
  /** @param {string} [reason] */
  function signOut(reason) {
    session.abort();
    sessionStorage.clear();
    closeDialogs();
    showLogin(reason);
  }
  const refusal = caller.source === "local" ? "The node now requires an API key."
    : "Your API key is no longer valid.";
  window.addEventListener("keyrefused", () => signOut(refusal), { signal: session.signal });
  shareKey(session.signal, signOut);
  showShell(root, caller, session.signal, () => {
    signOutOtherTabs();
    signOut();
  });
}

/** @param {string} [reason] */
function showLogin(reason) {
  document.title = "Sign in · Apus";
  fill(root, loginPage(signIn, reason));
  root.querySelector("input")?.focus();
}

/** @returns {Promise<Caller>} */
async function identify() {
  // A request without a key would be logged as refused, so the other tabs are asked first.
  if (!currentKey()) setKey(await keyOfOtherTab());
  return get("/whoami");
}

applyTheme();
identify().then(signIn, (error) => {
  const needsKey = hasStatus(error, "unauthorized");
  if (needsKey) setKey("");
  showLogin(needsKey ? undefined : errorText(error));
});
