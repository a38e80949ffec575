// The charts of the last ten minutes.

import { byID, bytes, count, element, svgElement } from "./common.js";
import { overview, shortName } from "./model.js";

const slot = 5000; // milliseconds between two samples
const slots = 120;

// history holds each server's samples, oldest first, and the arrival time of the newest. Server clocks may
// differ, so samples are aligned by arrival time.
const history = new Map();

// recordSamples adds the samples of an overview to the history.
export function recordSamples(servers) {
  const now = performance.now();
  for (const s of servers) {
    const samples = s.figures?.samples;
    if (!samples?.length) continue;
    const known = history.get(s.id);
    if (!known || samples.length > 1) {
      history.set(s.id, { samples: samples.slice(-slots), at: now });
    } else if (known.samples.at(-1).t !== samples[0].t) {
      known.samples.push(samples[0]);
      known.samples.splice(0, known.samples.length - slots);
      known.at = now;
    }
  }
}

// series returns the sum over the histories of servers, oldest first. Slots before the first sample are undefined.
function series(key, histories) {
  const now = performance.now();
  const values = new Array(slots).fill(undefined);
  for (const { samples, at } of histories) {
    const missed = Math.max(0, Math.floor((now - at) / slot - 0.9));
    for (let i = 0; i < samples.length; i++) {
      const k = slots - 1 - missed - i;
      if (k < 0) break;
      values[k] = (values[k] ?? 0) + (samples[samples.length - 1 - i][key] ?? 0);
    }
  }
  // Gaps after the first sample are lost samples and count as zero.
  const first = values.findIndex(v => v !== undefined);
  return values.map((v, i) => i > first && first >= 0 ? v ?? 0 : v);
}

// axisStep returns a round step that reaches peak in about four ticks.
function axisStep(peak, base) {
  const unit = base ** Math.max(0, Math.floor(Math.log(peak) / Math.log(base)));
  const rough = peak / unit / 4;
  const power = 10 ** Math.floor(Math.log10(rough));
  return unit * power * [1, 2, 5, 10].find(n => n * power >= rough);
}

export const narrow = 480; // width in pixels below which a chart uses short labels

// setViewBox makes one SVG unit one pixel, so that labels match the page's text size. It returns the width.
export function setViewBox(id, height) {
  const width = Math.max(260, Math.round(byID(id).parentElement.clientWidth - 30));
  byID(id).setAttribute("viewBox", `0 0 ${width} ${height}`);
  return width;
}

const peakOf = values => Math.max(0, ...values.filter(Boolean));

// drawChart draws lines, each with a label and values, and their legend.
function drawChart(id, lines, show) {
  const peak = Math.max(4, ...lines.map(([, values]) => peakOf(values)));
  const step = axisStep(peak, show === bytes ? 1024 : 1000), top = Math.ceil(peak / step) * step;
  const [left, right, high, low] = [60, setViewBox(id, 136) - 4, 10, 110];
  const x = i => left + (right - left) * i / (slots - 1), y = v => low - (low - high) * v / top;
  const tick = (x, y, anchor, text) => svgElement("text", { class: "tick", x, y, "text-anchor": anchor }, text);
  const parts = [];
  for (let v = 0; v <= top; v += step) {
    parts.push(svgElement("line", { class: "axis", x1: left, x2: right, y1: y(v), y2: y(v) }), tick(left - 8, y(v) + 4, "end", show(v)));
  }
  parts.push(tick(left, low + 20, "start", "-10 min"), tick((left + right) / 2, low + 20, "middle", "-5 min"), tick(right, low + 20, "end", "now"));
  byID(id + "-text").replaceChildren(...lines.map(([label, values], n) => {
    const known = values.flatMap((v, i) => v === undefined ? [] : [[x(i).toFixed(1), y(v).toFixed(1)]]);
    const color = "line" + n % 9, points = known.join(" ");
    if (known.length && lines.length < 3 && n === 0) parts.push(svgElement("polygon", { class: color, points: `${known[0][0]},${low} ${points} ${right},${low}` }));
    parts.push(svgElement("polyline", { class: color, points }));
    return element("li", label, { class: color });
  }));
  byID(id).replaceChildren(...parts);
}

export function drawCharts() {
  const unit = document.querySelector("input[name=unit]:checked").value, show = unit === "bytes" ? bytes : count;
  drawChart("rates", ["in", "out"].map(way => {
    const values = series(way + "_" + unit, history.values());
    return [`${way}: ${show(values.at(-1))}/s, peak ${show(peakOf(values))}/s`, values];
  }), show);
  drawChart("clients", overview.servers.filter(s => history.has(s.id))
    .map(s => [`${shortName(s.name)}: ${count(s.figures?.connections)}`, series("connections", [history.get(s.id)])]), count);
}
