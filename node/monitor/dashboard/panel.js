// The panel shows the details of one thing, which the URL names: #kind/argument/…. It also handles the login.

import { byID, bytes, element, fill, watchOverflow } from "./common.js";

const dialog = byID("panel"), body = byID("panel-body");
let views = {}; // by kind
let current = new AbortController(); // ends with the view
export let session = {};

// post starts an operation. The server's errors have a status, and network errors do not.
export async function post(name, args = {}, signal) {
  const headers = { "Content-Type": "application/json", "Shoal-Token": sessionStorage.token ?? "" };
  const response = await fetch(new URL("do/" + name, import.meta.url), { method: "POST", headers, body: JSON.stringify(args), signal });
  if (response.ok) return response;
  const { error, status } = await response.json();
  if (status === 403 && name !== "session") await refreshSession();
  throw Object.assign(new Error(error[0].toUpperCase() + error.slice(1) + "."), { status });
}

export const call = async (...args) => (await post(...args)).json();
export const sleep = ms => new Promise(done => setTimeout(done, ms));
export const note = text => element("p", text, { class: "note" });

// say shows a text or an error.
export function say(target, what) {
  const text = !(what instanceof Error) ? what : what.status ? what.message : "The server does not answer.";
  if (target.textContent !== text) target.textContent = text;
  target.classList.toggle("error", what instanceof Error);
}

export function button(label, onClick, kind = "") {
  const b = element("button", label, { type: "button", class: "button " + kind });
  b.addEventListener("click", onClick);
  return b;
}

async function refreshSession() {
  const was = session.allowed;
  session = await call("session").catch(e => e.status === 403 ? { allowed: false, obstacle: e.message } : session);
  if (session.allowed === was) return;
  byID("main")?.classList.toggle("trusted", session.allowed && !session.user);
  const logOut = () => call("logout").finally(() => { delete sessionStorage.token; refreshSession(); });
  byID("user").replaceChildren(session.user ? button("Log out " + session.user, logOut) : session.allowed ? "" : element("a", "Log in", { href: "#login" }));
  byID("accounts")?.replaceChildren(...(session.accounts ?? []).map(name => element("option", name)));
  open();
}

function loginForm() {
  if (session.obstacle) return note("You cannot log in: " + session.obstacle + ".");
  const field = (label, attributes) => element("label", [label, element("input", "", { required: "", ...attributes })]);
  const status = element("p", "", { role: "alert" });
  const form = element("form", [
    note(["Details, messages and actions need a user of the system account, such as ", element("code", "--sys_user"), "."]),
    field("User", { name: "user", autocomplete: "username", autocapitalize: "off" }),
    field("Password", { name: "password", type: "password", autocomplete: "current-password" }),
    isSecureContext ? "" : note("This page does not use HTTPS, so the password is sent in clear text."),
    element("button", "Log in", { class: "button main" }), status,
  ], { id: "login-form" });
  form.addEventListener("submit", e => {
    e.preventDefault();
    call("login", Object.fromEntries(new FormData(form))).then(token => { sessionStorage.token = token; refreshSession(); }, e => say(status, e));
  });
  return form;
}

// newPanel returns the tools of a view. Most add a part, and return the function that updates it.
function newPanel(signal) {
  const add = e => body.appendChild(e);
  const status = add(element("p", "", { role: "status" }));
  return {
    add, signal, status,
    title: text => signal.aborted || (byID("panel-title").textContent = text),
    // allowed adds the login form if it is needed.
    allowed: () => session.allowed || void add(loginForm()).user?.focus(),
    // repeat calls update, again a second after each call, and shows its errors.
    async repeat(update) {
      for (; !signal.aborted; await sleep(1000)) await update().then(() => say(status, ""), e => say(status, e));
    },
    facts() {
      const list = add(element("dl"));
      return facts => {
        const pairs = Object.entries(facts).filter(([, v]) => v).map(([k, v]) => element("div", [element("dt", k), element("dd", v)]));
        if (getSelection().isCollapsed || !list.firstChild) list.replaceChildren(...pairs);
      };
    },
    table(title, id, heads, none) {
      const table = element("table", [element("thead", element("tr", heads.map(h => element("th", h, { scope: "col" })))), element("tbody")], { id });
      add(element("h3", title));
      watchOverflow(add(element("div", table, { class: "scroll", tabindex: 0, role: "region", "aria-label": title })));
      add(note(none)).id = id + "-none";
      return rows => fill(table, rows);
    },
    // actions adds a row of buttons. Each asks a question before it runs.
    actions() {
      const row = add(element("div", "", { class: "buttons" })), box = add(element("div", "", { id: "outcome", role: "status", tabindex: -1 }));
      return (label, question, run) => row.appendChild(button(label, ({ target }) => {
        const cancel = button("Cancel", () => { say(box, ""); target.focus(); });
        const confirm = button("Yes, " + label.toLowerCase(), async () => {
          say(box, "Working…");
          box.focus();
          row.inert = true;
          say(box, await run().catch(e => e));
          row.inert = false;
        }, "main");
        say(box, question);
        box.append(element("div", [confirm, cancel], { class: "buttons" }));
        cancel.focus();
      }));
    },
  };
}

export function messageItem(m) {
  const time = new Date(m.time), data = m.data ?? [...atob(m.base64)].map(c => c.charCodeAt(0).toString(16).padStart(2, "0")).join(" ");
  const about = [m.seq ? `#${m.seq} · ${time.toLocaleString()}` : time.toLocaleTimeString(), bytes(m.size) + (m.base64 ? ", binary" : "")];
  const headers = Object.entries({ ...m.reply && { "reply to": m.reply }, ...m.headers });
  return element("li", [
    element("div", [element("strong", m.subject), element("small", about.join(" · "))]),
    ...headers.map(pair => element("small", pair.join(": "))), element("pre", data + (m.cut ? "…" : "")),
  ]);
}

// open shows the view that the URL names.
function open() {
  current.abort();
  current = new AbortController();
  body.replaceChildren();
  const [kind, ...args] = location.hash.slice(1).split("/");
  if (!Object.hasOwn(views, kind)) return dialog.close();
  if (!dialog.open) dialog.showModal();
  byID("panel-close").focus();
  views[kind](newPanel(current.signal), ...args.map(decodeURIComponent));
}

export function startPanel(pageViews) {
  views = { ...pageViews, login: p => p.title("Log in") && p.allowed() && dialog.close() };
  addEventListener("hashchange", open);
  byID("panel-close").addEventListener("click", () => dialog.close());
  dialog.addEventListener("mousedown", e => e.target === dialog && dialog.close());
  dialog.addEventListener("close", () => {
    if (dialog.open) return;
    current.abort();
    document.querySelector(`a[href="${CSS.escape(location.hash)}"]`)?.focus();
    history.replaceState(null, "", location.pathname);
  });
  setInterval(() => document.hidden || refreshSession(), 5000);
  refreshSession();
}
