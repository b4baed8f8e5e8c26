// Who is signed in, and which tenant the pages show. The server enforces all of it; the console
// only uses it to disable what would be refused.

const tenantItem = "apus.tenant";
const roles = ["viewer", "operator", "admin"];

/** @type {Caller} */
let caller = { source: "local", role: "viewer" };

/** @param {Caller} signedIn */
export function setCaller(signedIn) {
  caller = signedIn;
}

/** @param {Role} role */
export const hasRole = (role) => roles.indexOf(caller.role) >= roles.indexOf(role);

/** False for a key that is limited to one tenant. */
export const seesCluster = () => caller.tenant === undefined;

export const tenant = () => caller.tenant ?? sessionStorage.getItem(tenantItem) ?? "default";

/** @param {string} name */
export function selectTenant(name) {
  sessionStorage.setItem(tenantItem, name || "default");
}
