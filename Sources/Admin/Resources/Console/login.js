// The sign-in page.

import { APIError, get, setKey } from "./api.js";
import { el } from "./dom.js";
import { form, input, submitButton } from "./forms.js";
import { card, muted, notice } from "./widgets.js";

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
      const isMalformed = !(error instanceof APIError);
      if (isMalformed || error.status === 401) throw new Error("This API key is not valid.");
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
    muted(["Create a key with ", el("code", {}, "apus apikey"), ". Its role decides what you can "
      + "do here. The browser keeps it until you close this tab."])));
}
