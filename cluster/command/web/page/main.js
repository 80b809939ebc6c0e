// Shows the view of the address, and keeps it current. One loop asks for the status, and then loads
// the view if it is due; a new address interrupts that.
import {ApiError, PATIENCE_MS, field, request} from "./api.js";
import {cluster} from "./cluster.js";
import {diff} from "./diff.js";
import {element, show, tag} from "./dom.js";
import {files} from "./files.js";
import {clock, counted, sentence} from "./format.js";
import {fleet, healthOf, isFleetCurrent, refreshFleet} from "./health.js";
import {history} from "./history.js";
import {hosts} from "./hosts.js";
import {sample} from "./metrics.js";
import {badge, buttonLink, loading, outdated, state, unknown} from "./parts.js";
import {address, currentRoute, encode} from "./route.js";

const POLL_MS = 1500, STATUS_VALID_MS = 6000, NOTICE_MS = 2000, SCROLL_PAUSE_MS = 200;
const VIEWS = new Map(Object.entries({cluster, hosts, history, diff, files}));
const ERROR_TITLES = new Map([["missing", "There is nothing here"], ["compacted", "The history no longer has this"],
  ["invalid", "This cannot be shown"]]);

/** @type {View} */
const UNKNOWN = {
  title: "Not found",
  controls: () => null,
  content: async () => state("There is no such view", buttonLink("cluster", {}, "Go to the cluster")),
};

const main = /** @type {HTMLElement} */ (document.querySelector("main"));
let view = cluster, params = /** @type {Params} */ ({}), revealed = /** @type {Key[]} */ ([]);
let round = new AbortController(), timer = 0, doubtTimer = 0, scrollTimer = 0, heardAt = 0, shownHash = "";
/** What the content was made from; null: it is not there yet. */
let loaded = /** @type {{revision: unknown} | null} */ (null);
/** When the content was last known to be right; 0: there is none, or only an error. */
let confirmedAt = 0;

/** @param {Content[]} content */
function replaceHealthy(...content) {
  for (const verdict of main.querySelectorAll(".healthy"))
    verdict.replaceWith(unknown(content));
}

/**
 * Withdraws what the last status has said about health: after an error, or if no other has followed it in time.
 * @param {string} label
 */
function showDoubt(label) {
  clearTimeout(doubtTimer);
  main.classList.add("stale");
  show("state", badge("absent", label));
  replaceHealthy(tag("strong", "The state is not known."), ` Last update: ${clock(heardAt)}.`);
}

/**
 * Returns the badge of the header, or nothing if all is well.
 * @param {Status} status
 */
function warningOf(status) {
  const {hosts, problems, doubt} = healthOf(status), failed = hosts.filter(host => host.state === "failed").length;
  if (!field(status, "quorum"))
    return badge("failed", "no quorum");
  if (problems.some(problem => problem.isUrgent))
    return badge("failed", "needs attention");
  if (failed)
    return badge("failed", `${counted(failed, "host")} failed`);
  if (problems.some(problem => !problem.isRoutine))
    return badge("late", "needs attention");
  if (problems.length)
    return badge("absent", "hosts behind");
  return doubt && badge("absent", fleet.isCurrent() && !isFleetCurrent(status) ? "checking hosts" : "hosts unknown");
}

/**
 * @param {Status} status
 * @param {AbortSignal} signal
 */
async function showStatus(status, signal) {
  heardAt = Date.now();
  clearTimeout(doubtTimer);
  doubtTimer = setTimeout(() => showDoubt("waiting"), STATUS_VALID_MS);
  show("banner", !field(status, "quorum") && tag("p", tag("strong", "No quorum."),
    " Nothing can be saved. The page shows the state of this member, which may be out of date."));
  await refreshFleet(status);
  if (signal.aborted)
    return;
  const self = status.members.find(member => member.isSelf), warning = warningOf(status);
  show("state", [tag("span.muted.wide", `${self ? self.name : ""} · revision ${field(status, "revision")}`),
    element("a", {href: "#/cluster"}, warning || badge("applied", "healthy"))]);
  // The view may still be waiting for another response.
  if (warning)
    replaceHealthy(tag("strong", "The state is being updated."));
}

/** @param {ApiError} error */
function showOutage(error) {
  const [title, text] = error.kind === "refused"
    ? ["This address has expired.", "Open the one that “concordfs web” has printed."]
    : error.kind === "lost" ? ["Connection lost.", `${error.message} It keeps trying.`]
      : ["The member does not respond.", `${sentence(error.message)} The page keeps trying.`];
  showDoubt("offline");
  show("banner", tag("p", tag("strong", title), ` ${text}`, heardAt > 0 && ` Last update: ${clock(heardAt)}.`));
  if (!loaded)
    show("content", state("There is nothing to show yet"));
}

/** The browser cannot restore the position by itself, because the content arrives later. */
function keepPosition() {
  const focused = document.activeElement;
  // The history moves to another entry before the event hashchange arrives.
  if (loaded && location.hash === shownHash)
    window.history.replaceState({scrollY, href: focused instanceof HTMLAnchorElement && focused.href}, "");
}

function restorePosition() {
  const kept = window.history.state || {scrollY};
  const followed = [...main.querySelectorAll("a")].find(link => link.href === kept.href);
  scrollTo(0, kept.scrollY);
  if (followed)
    followed.focus({preventScroll: true});
}

/**
 * @param {Status} status
 * @param {AbortSignal} signal
 */
async function load(status, signal) {
  const revision = ["revision", "compacted", "erased"].map(name => field(status, name)).join(" ");
  // A view is reloaded when the history has changed, or if it is live, at each poll.
  if (loaded && loaded.revision === revision && !view.isLive) {
    confirmedAt = confirmedAt && Date.now();
    return;
  }
  let content, failure = null;
  try {
    content = await view.content({params, status, revealed, signal});
  } catch (error) {
    if (!(error instanceof ApiError) || error.kind === "lost")
      throw error;
    failure = error;
    content = state(ERROR_TITLES.get(error.kind) || "The member could not answer", sentence(error.message),
      error.kind === "missing" && buttonLink("history", {path: params.path}, "Look for it in the history"));
  }
  if (signal.aborted)
    return;
  const isFinal = !failure || ERROR_TITLES.has(failure.kind), keepsContent = !isFinal && confirmedAt > 0;
  show("age", failure && keepsContent && outdated(confirmedAt, failure.message));
  if (!keepsContent) {
    show("content", content);
    confirmedAt = failure ? 0 : Date.now();
  }
  if (!loaded)
    restorePosition();
  // After an error that may pass, no revision is stored, so the next poll tries again.
  loaded = {revision: isFinal && revision};
}

async function poll() {
  round.abort();
  clearTimeout(timer);
  // A later call of poll replaces round. This one then neither reports an error nor sets the timer.
  const own = round = new AbortController(), {signal} = own;
  timer = setTimeout(() => own.abort(), PATIENCE_MS);
  try {
    const status = await request("status", {}, {signal});
    sample(status);
    // Both have ended before an error is shown, so that the header does not replace it.
    const header = showStatus(status, signal);
    await load(status, signal).finally(() => header);
    if (!signal.aborted)
      main.classList.remove("stale");
  } catch (error) {
    if (!(error instanceof ApiError))
      throw error;
    if (own === round)
      showOutage(error);
  } finally {
    if (own === round) {
      clearTimeout(timer);
      timer = document.hidden ? 0 : setTimeout(poll, POLL_MS);
    }
  }
}

function navigate() {
  const route = currentRoute(), focused = document.activeElement, hadFocus = main.contains(focused);
  view = VIEWS.get(route.name) || UNKNOWN;
  [params, revealed, loaded, confirmedAt, shownHash] = [route.params, [], null, 0, location.hash];
  document.title = `${view.title} · concordfs`;
  for (const tab of document.querySelectorAll("header nav a"))
    tab.setAttribute("aria-current", tab.textContent === view.title ? "page" : "false");
  show("controls", view.controls(params));
  document.querySelectorAll("form").forEach(form => form.reset());
  show("age", null);
  show("content", loading());
  if (hadFocus && !main.contains(focused))
    main.focus({preventScroll: true});
  poll();
}

/** @param {Element} code */
async function copy(code) {
  const selection = getSelection();
  if (selection)
    selection.selectAllChildren(code);
  const text = await navigator.clipboard.writeText(code.textContent || "")
    .then(() => "Copied", () => "Press Ctrl+C to copy it");
  show("notice", tag("p", text));
  setTimeout(() => show("notice", null), NOTICE_MS);
}

/** @param {string | null} theme */
function useTheme(theme) {
  document.documentElement.dataset.theme = theme || "";
}

/** A switch back to the theme of the system follows the system again. */
function switchTheme() {
  const isDark = getComputedStyle(document.documentElement).colorScheme === "dark";
  const theme = isDark !== matchMedia("(prefers-color-scheme: dark)").matches ? "" : isDark ? "light" : "dark";
  useTheme(theme);
  localStorage.setItem("theme", theme);
}

addEventListener("scroll", () => {
  clearTimeout(scrollTimer);
  scrollTimer = setTimeout(keepPosition, SCROLL_PAUSE_MS);
});

addEventListener("click", ({target}) => {
  keepPosition();
  const {action, key = ""} = target instanceof HTMLButtonElement ? target.dataset : {action: "", key: ""};
  if (action === "theme") {
    switchTheme();
  } else if (action === "skip") {
    main.focus();
  } else if (action === "copy") {
    copy(/** @type {Element} */ (/** @type {Element} */ (target).previousElementSibling));
  } else if (action === "reveal") {
    revealed.push(key);
    /** @type {HTMLElement} */ (/** @type {Element} */ (target).closest(".card")).focus({preventScroll: true});
    loaded = {revision: null};
    poll();
  }
});

addEventListener("submit", event => {
  const form = /** @type {HTMLFormElement} */ (event.target);
  /** @type {Params} */
  const entered = {};
  event.preventDefault();
  // An unchanged field keeps its key, which may have bytes that the text cannot express.
  for (const {name, value, defaultValue, dataset} of form.querySelectorAll("input"))
    entered[name] = (value === defaultValue ? dataset.key : encode(value.trim())) || undefined;
  location.hash = address(form.dataset.view || "", entered);
});

addEventListener("hashchange", () => {
  scrollTo(0, 0);
  navigate();
});
document.addEventListener("visibilitychange", () => document.hidden || poll());
window.history.scrollRestoration = "manual";
useTheme(localStorage.getItem("theme"));
navigate();
