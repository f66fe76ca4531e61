// One number of a sweep's members against one swept value. Places are percentages, so that text keeps its size at any width.
import { h } from './dom.js';
import { count, empty, facts } from './parts.js';
import { byName } from './state.js';

const mostTicks = 6; // they fit a phone
const mostNames = 16; // of categories, slanted
const levelCharacters = 36; // of all names of categories together; more are slanted
const longestName = 13;
const margin = 4; // percent at each end of an axis

// readNumber returns NaN for what Number() would take for 0, or read in another base.
export const readNumber = text => (/^[-+]?(Infinity|(\d+\.?\d*|\.\d+)(e[-+]?\d+)?)$/i.test(text) ? Number(text) : NaN);

const every = (list, most) => list.filter((_, i) => i % Math.ceil(list.length / most) === 0);
const range = (first, last) => Array.from({ length: last - first + 1 }, (_, i) => first + i);
const spread = (value, low, high) => margin + (100 - 2 * margin) * (value - low) / (high - low);

function formatTick(n) {
  const rounded = +n.toPrecision(12);
  const isPlain = rounded === 0 || Math.abs(rounded) >= 1e-3 && Math.abs(rounded) < 1e6;
  return isPlain ? String(rounded) : rounded.toExponential().replace('e+', 'e');
}

// spansDecades reports whether most of the sorted numbers would crowd at the low end of a linear axis. Seeds from 1 to 500 do not.
function spansDecades(numbers) {
  const positive = numbers.filter(n => n > 0);
  return positive.at(-1) >= 99 * positive[0] && positive[positive.length - 1 >> 1] <= positive.at(-1) / 5;
}

// An axis is {place(text), ticks: [[place, label]], isLog}.

function logAxis(numbers) {
  const [low, high] = [Math.log10(numbers[0]), Math.log10(numbers.at(-1))];
  const powers = every(range(Math.ceil(low - 1e-9), Math.floor(high + 1e-9)), mostTicks);
  const label = power => (powers[0] < -3 && power < 0 ? '1e' + power : formatTick(10 ** power));
  return { isLog: true, place: text => spread(Math.log10(readNumber(text)), low, high), ticks: powers.map(power => [spread(power, low, high), label(power)]) };
}

function linearAxis(numbers) {
  const [low, high] = [numbers[0], numbers.at(-1)];
  const isFlat = high - low <= Math.max(1e-300, Math.abs(high) * 1e-9); // no round ticks lie between them
  if (isFlat) return { place: () => 50, ticks: [[50, formatTick(+low.toPrecision(5))]] };

  const rough = Math.max(high / (mostTicks - 1) - low / (mostTicks - 1), numbers.every(Number.isInteger) ? 1 : 0);
  const step = [1, 2, 5, 10].map(factor => factor * 10 ** Math.floor(Math.log10(rough))).find(one => one >= rough * 0.999);
  const [first, last] = [Math.floor(low / step + 1e-9), Math.ceil(high / step - 1e-9)];
  return { place: text => spread(readNumber(text) / step, first, last), ticks: range(first, last).map(i => [spread(i, first, last), formatTick(i * step)]) };
}

function categoryAxis(names) {
  const places = new Map(names.map((name, i) => [name, 100 * (i + 0.5) / names.length]));
  const isSlanted = Math.max(...names.map(name => name.length)) * names.length > levelCharacters;
  const label = name => (isSlanted && name.length > longestName ? `${name.slice(0, 5)}…${name.slice(6 - longestName)}` : name || '""');
  return { isSlanted, place: text => places.get(text), ticks: every(names, mostNames).map(name => [places.get(name), label(name)]) };
}

const sortNumbers = texts => [...new Set(texts.map(readNumber))].sort((a, b) => a - b);
const numberAxis = numbers => (numbers[0] > 0 && spansDecades(numbers) ? logAxis(numbers) : linearAxis(numbers));

function valueAxis(texts, { isNumeric }) {
  const names = [...new Set(texts)];
  if (!isNumeric) return categoryAxis(names.sort(byName));
  // A weight decay of 0, 1e-5 and 1e-2 fits neither scale.
  const numbers = sortNumbers(texts);
  const hasZeroAndDecades = numbers[0] === 0 && spansDecades(numbers) && names.length <= mostNames;
  return hasZeroAndDecades ? categoryAxis(names.sort((a, b) => readNumber(a) - readNumber(b))) : numberAxis(numbers);
}

// plot takes the rows and two columns of results.js.
export function plot(rows, x, y) {
  const numberOf = row => readNumber(y.textOf(row));
  const points = rows.filter(row => x.textOf(row) !== undefined && Number.isFinite(numberOf(row)));
  if (points.length === 0) return empty(`No member has a finite ${y.title}.`);
  const [across, up] = [valueAxis(points.map(x.textOf), x), numberAxis(sortNumbers(points.map(y.textOf)))];

  const describe = row => `${row.Name}: ${y.title} ${y.textOf(row)} at ${row.settings}`;
  // The table has the same links for the keyboard.
  const point = row => h('a', { key: row.Name, href: row.href, tabindex: -1, 'aria-label': describe(row) }, h('title', describe(row)),
    h('circle', { cx: across.place(x.textOf(row)) + '%', cy: 100 - up.place(y.textOf(row)) + '%', r: points.length > 100 ? 2.5 : 4.5, class: !row.IsDone && 'unfinished' }));
  const title = (column, axis) => column.title + (axis.isLog ? ' (log scale)' : '');

  // What is not done has no final number, so it is the lowest or highest only if nothing is done.
  const ranked = points.filter(row => row.IsDone || !points.some(other => other.IsDone)).sort((a, b) => numberOf(a) - numberOf(b));
  const extreme = (word, row) => h('span', `${word}: `, h('a', { href: row.href, title: describe(row) }, row.Name), ` (${y.shortOf(row)}${row.IsDone ? '' : ', ' + row.state})`);
  const notes = facts(points.some(row => !row.IsDone) && 'Rings are not done, and rank only if nothing is',
    points.length < rows.length && `${count(rows.length - points.length, 'row')} without a finite ${y.title}${rows.every(row => x.textOf(row) !== undefined) ? '' : ' or ' + x.title}`);
  return h('div.panel',
    h('div.plot', h('p.soft', title(y, up)),
      h('svg', { role: 'group', 'aria-label': `${y.title} against ${x.title}`, class: across.isSlanted && 'slanted' },
        h('g', up.ticks.map(([at, label]) => [h('line', { x1: 0, x2: '100%', y1: 100 - at + '%', y2: 100 - at + '%' }), h('text', { x: -6, y: 100 - at + '%' }, label)])),
        h('g', across.ticks.map(([at, label]) => [h('line', { x1: at + '%', x2: at + '%', y1: 0, y2: '100%' }), h('text.below', { x: at + '%', y: '100%', dy: 14 }, label)])),
        h('g', points.map(point))),
      h('p.soft.axis', title(x, across))),
    h('div.foot.soft', extreme('Lowest', ranked[0]), extreme('Highest', ranked.at(-1)), notes && h('span', notes)));
}
