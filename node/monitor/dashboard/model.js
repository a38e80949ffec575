// The latest overview of the cluster, and the names and states of its servers.

export let overview = null;
let domain = ""; // domain suffix that all server names share; it is not displayed

// addressOf returns the address of a client, or "" if it is unknown.
export const addressOf = c => !c.ip ? "" : (c.ip.includes(":") ? `[${c.ip}]` : c.ip) + ":" + c.port;

export const last = s => s.figures?.samples?.at(-1);
export const hasLeft = s => s.liveness === "left";

// commonDomain returns the longest domain suffix that all names share, if there are several names.
function commonDomain(names) {
  for (let i = names[0].indexOf("."); names.length > 1 && i > 0; i = names[0].indexOf(".", i + 1)) {
    const end = names[0].slice(i);
    if (/[a-z]/i.test(end) && names.every(n => n.endsWith(end) && n.length > end.length)) return end;
  }
  return "";
}

// disambiguate appends the address to duplicate server names, which are common with containers. It also adds the
// server names to the degraded pairs.
function disambiguate({ servers, degraded }) {
  const present = servers.filter(s => !hasLeft(s));
  const duplicates = present.filter(s => s.route && present.some(o => o !== s && o.name === s.name));
  for (const s of duplicates) [s.name, s.address] = [`${s.name} (${s.route})`, s.route];
  const names = new Map(servers.map(s => [s.id, s.name]));
  for (const p of degraded) [p.fromName, p.toName] = [names.get(p.from) ?? p.from, names.get(p.to) ?? p.to];
}

export const shortName = name => domain && name.endsWith(domain) ? name.slice(0, -domain.length) : name;

// nameCell returns the table cell for a server name. A long name wraps, to leave space for the other columns.
export const nameCell = (name, content = shortName(name)) => [content, shortName(name).length > 24 ? "wide" : ""];

// stateOf returns the CSS class and the label for the state of a server.
export function stateOf(s) {
  switch (s.liveness) {
    case "failed": return ["failed", "failed"];
    case "suspect": return ["suspect", "suspect"];
    case "left": return ["left", "left"];
    case "no route": return ["failed", "no route"];
  }
  if (s.foreign) return ["foreign", "nats-server"];
  if (s.state && s.state !== "active") return ["away", s.state];
  if (s.silent) return ["silent", "no answer"];
  return ["ok", "alive"];
}

export function setOverview(latest) {
  overview = latest;
  overview.servers.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  disambiguate(overview);
  domain = commonDomain(overview.servers.map(s => s.name));
}
