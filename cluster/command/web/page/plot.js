// Small plots. They are stretched to their box, so their labels are outside the SVG.
import {element, tag} from "./dom.js";

const WIDTH = 600, HEIGHT = 100;

/**
 * Returns 1, 2 or 5 times a power of ten.
 * @param {number} value
 */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 5].find(factor => factor * power >= value) || 10);
}

/**
 * @param {string} summary
 * @param {string} top
 * @param {string[]} ends
 * @param {Content} shapes
 */
function frame(summary, top, ends, shapes) {
  const grid = [0, HEIGHT / 2, HEIGHT].map(y => element("line.grid", {x1: 0, x2: WIDTH, y1: y, y2: y}));
  return tag("div.plot", tag("div.scale", tag("span", top), tag("span", "0")),
    element("svg", {"viewBox": `0 0 ${WIDTH} ${HEIGHT}`, "preserveAspectRatio": "none", "role": "img",
      "aria-label": summary}, grid, shapes),
    tag("div.ends", ends.map(end => tag("span", end))));
}

/**
 * @param {string} summary
 * @param {string[]} ends
 * @param {{value: number, title: string, href: string}[]} bars
 */
export function barPlot(summary, ends, bars) {
  const top = roundUp(Math.max(2, ...bars.map(bar => bar.value))), width = WIDTH / bars.length;
  return frame(summary, top.toLocaleString("en-US"), ends, bars.map(({value, title, href}, index) => {
    const height = Math.max(2, value / top * HEIGHT);
    return value > 0 && element("svg:a", {href, tabindex: -1}, tag("title", title),
      element("rect.bar", {x: index * width + 1, y: HEIGHT - height, width: width - 2, height}));
  }));
}

/**
 * @param {string} summary
 * @param {string[]} ends
 * @param {(value: number) => string} format
 * @param {[number, number | null][][]} series points, with x from 0 to 1; null is a gap
 */
export function linePlot(summary, ends, format, series) {
  const top = roundUp(Math.max(1, ...series.flat().map(point => point[1] || 0)));
  return frame(summary, format(top), ends, series.map((points, number) => {
    const steps = points.map(([x, y], index) => {
      const place = `${(x * WIDTH).toFixed(1)} ${(HEIGHT - (y || 0) / top * HEIGHT).toFixed(1)}`;
      // "h0.1" makes a point without neighbours visible.
      return y === null ? "" : index && points[index - 1][1] !== null ? `L${place}` : `M${place}h0.1`;
    });
    return element(`path.line.series${number}`, {d: steps.join("") || "M0 0"});
  }));
}

/**
 * A bar that is split into parts.
 * @param {number} whole
 * @param {[string, number][]} parts class and size
 */
export function meter(whole, parts) {
  let x = 0;
  return element("svg.meter", {"viewBox": "0 0 100 1", "preserveAspectRatio": "none", "aria-hidden": "true"},
    parts.filter(part => part[1] > 0).map(([kind, size]) => {
      const width = Math.max(0.4, size / whole * 100);
      x += width;
      return element(`rect.${kind}`, {x: x - width, y: 0, width, height: 1});
    }));
}
