// Keeps the API key for this browser tab, and passes it to the console's other tabs.
//
// Local storage would reach other tabs too, but would keep the key after the browser is closed.

const keyItem = "apus.key";
const answerMilliseconds = 400;
/** A proxy may serve the consoles of several clusters under one origin. */
const tabs = new BroadcastChannel(`apus ${new URL(".", location.href).pathname}`);

export const currentKey = () => sessionStorage.getItem(keyItem) ?? "";

/** @param {string} key an empty key is forgotten */
export function setKey(key) {
  if (key) sessionStorage.setItem(keyItem, key);
  else sessionStorage.removeItem(keyItem);
}

/** @returns {Promise<string>} empty if no other tab is signed in */
export function keyOfOtherTab() {
  return new Promise((done) => {
    tabs.onmessage = ({ data }) => data.kind === "key" && done(data.key);
    tabs.postMessage({ kind: "request" });
    setTimeout(() => done(""), answerMilliseconds);
  });
}

/**
 * Answers new tabs until `signal` aborts.
 * @param {AbortSignal} signal
 * @param {() => void} signOut called when a tab with the same key signs out
 */
export function shareKey(signal, signOut) {
  tabs.addEventListener("message", ({ data }) => {
    if (data.kind === "request") tabs.postMessage({ kind: "key", key: currentKey() });
    if (data.kind === "signOut" && data.key === currentKey()) signOut();
  }, { signal });
}

export const signOutOtherTabs = () => tabs.postMessage({ kind: "signOut", key: currentKey() });
