// Switches between the light and the dark theme. The default is the system's preference.

const themeItem = "apus.theme";
const prefersDark = matchMedia("(prefers-color-scheme: dark)");

export function applyTheme() {
  const theme = localStorage.getItem(themeItem) ?? (prefersDark.matches ? "dark" : "light");
  document.documentElement.dataset.theme = theme;
  window.dispatchEvent(new Event("themechange"));
}

export function toggleTheme() {
  const isDark = document.documentElement.dataset.theme === "dark";
  localStorage.setItem(themeItem, isDark ? "light" : "dark");
  applyTheme();
}

prefersDark.addEventListener("change", applyTheme);
