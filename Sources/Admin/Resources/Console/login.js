// The sign-in page.

import { APIError, get, hasStatus } from "./api.js";
import { el } from "./dom.js";
import { form, input, submitButton } from "./forms.js";
import { setKey } from "./key-store.js";
import { card, codeBlock, disclosure, muted, notice, withCode } from "./widgets.js";

export function brand() {
  const logo = el("img", { src: "console/icon.svg", alt: "", width: 30, height: 30 });
  return el("div", { class: "brand" }, logo, "Apus");
}

/**
 * @param {(caller: Caller) => Promise<void>} signedIn
 * @param {string} [reason] why the user has to sign in
 */
export function loginPage(signedIn, reason) {
  /** @param {Values} values */
  async function signIn({ key }) {
    setKey(key.trim());
    try {
      await signedIn(await get("/whoami"));
    } catch (error) {
      setKey("");
      if (error instanceof APIError && error.code === "keyExpired") throw error;
      const isMalformed = !(error instanceof APIError);
      if (isMalformed || hasStatus(error, "unauthorized")) {
        throw new Error("This API key is not valid. If it is new in a key file, reload the node.");
      }
      throw error;
    }
  }

  return el("main", { class: "login" }, card({},
    brand(),
    el("h1", {}, "Sign in"),
    reason !== undefined && notice("warn", reason),
    form("stack", signIn,
      input("API key", "key", { type: "password", required: true }),
      submitButton("Sign in")),
    muted("The browser keeps the key until you sign out or close the console's last tab."),
    disclosure("How do I get a key?",
      el("p", {}, withCode("A node that has logins and no key file keeps a key in `admin.key` in "
        + "its data directory, by default `data/admin.key`.")),
      el("p", {}, "An administrator can create one on the page API keys. Or run this on a node:"),
      codeBlock("sudo apus ctl keys create NAME --role admin"),
      el("p", {}, withCode("To add a key to the file of `admin.apiKeyFile`, run "
        + "`apus apikey FILE NAME`. Then reload the node, with `systemctl reload apus` "
        + "or SIGHUP.")))));
}
