// Words and small elements that several pages use.
import { download } from './api.js';
import { h } from './dom.js';
import { redraw, state, tell } from './state.js';

export const count = (n, thing) => `${n} ${thing}${n === 1 ? '' : 's'}`;
export const rounded = n => +n.toFixed(n < 10 ? 1 : 0);
export const gib = bytes => rounded(bytes / 2 ** 30);
// shareGiB rounds down, so that what is shown as free fits.
export const shareGiB = bytes => Math.floor(bytes * 10 / 2 ** 30) / 10;
export const shareUse = share => `${share.Used === undefined ? '–' : shareGiB(share.Used)} / ${shareGiB(share.Bytes)} GiB`;
export function size(bytes) {
  const power = Math.min(4, Math.floor(Math.log10(Math.max(1, bytes)) / 3));
  return `${rounded(bytes / 1000 ** power)} ${['B', 'kB', 'MB', 'GB', 'TB'][power]}`;
}
export const memory = bytes => (bytes < 2 ** 30 ? `${Math.round(bytes / 2 ** 20)} MiB` : `${gib(bytes)} GiB`);
export const sum = (list, of) => list.reduce((total, one) => total + of(one), 0);
export const sentence = text => text.charAt(0).toUpperCase() + text.slice(1) + (/[.?!]$/.test(text) ? '' : '.');
export const model = card => card.Model.replace(/^NVIDIA /, '') + (card.Profile && !card.Model.includes(card.Profile) ? ' ' + card.Profile : '');

// minutesSince goes by the cluster's clock: this machine's may differ.
export const minutesSince = time => (new Date(state.now.Time) - new Date(time)) / 60_000;

export function since(time) {
  const m = Math.floor(minutesSince(time));
  return m < 1 ? 'under a minute' : m < 120 ? `${m} min` : m < 2880 ? `${Math.floor(m / 60)} h` : `${Math.floor(m / 1440)} days`;
}

export function clock(time) {
  const at = new Date(time);
  const [weekday, month, day] = at.toDateString().split(' ');
  const hour = at.toTimeString().slice(0, 5);
  if (at.toDateString() === new Date().toDateString()) return hour;
  return Math.abs(minutesSince(time)) < 6 * 1440 ? `${weekday} ${hour}` : `${+day} ${month} ${hour}`;
}

export const until = time => time && (minutesSince(time) > 0 ? 'past its time limit' : 'until ' + clock(time));
export const room = time => (!time ? 'time unknown' : minutesSince(time) > -1 ? 'soon' : 'about ' + clock(time));
export const facts = (...list) => list.filter(one => one && one !== '-').join(' · ');

// hasWords reports whether a text has all words of a filter, in any order and case.
export const hasWords = (text, filter) => filter.toLowerCase().split(' ').every(word => text.toLowerCase().includes(word));

// matchesWords is hasWords for a text with values. A number or a NAME=VALUE must be there whole: lr=0.1 is not lr=0.15.
export function matchesWords(text, filter) {
  const lower = text.toLowerCase();
  return filter.toLowerCase().split(' ').every(word => {
    if (/.=./.test(word)) return lower.split(' ').includes(word);
    return /^-?[\d.]+(e-?\d+)?$/.test(word) ? lower.split(/[\s=,]/).includes(word) : lower.includes(word);
  });
}

// hue is a user's colour. It only decorates: the name stands beside it. Green is kept for what is free.
export function hue(user = '') {
  const hues = [25, 285, 190, 335, 42, 260, 5, 310];
  return user === state.now.User ? 226 : hues[[...user].reduce((n, c) => (n * 31 + c.codePointAt(0)) % 9973, 0) % hues.length];
}

export const person = user => h('span.person', { vars: { hue: hue(user) } }, user === state.now.User ? 'you' : user);

const moods = { running: 'good', alive: 'good', done: 'good', failed: 'bad', blocked: 'bad', waiting: 'wait', starting: 'wait', moving: 'wait', drained: 'wait', paused: 'wait', restarting: 'wait', down: 'bad', unready: 'bad', dead: 'bad', lost: 'bad',
  moved: 'good', moves: 'wait', retried: 'wait', stays: 'bad', 'disk full': 'bad', ready: 'good', partial: 'bad', incomplete: 'bad', pending: 'wait', collecting: 'wait' };
const stateWords = { waiting: 'queued', runs: 'running', moves: 'moving', retried: 'to be retried', stays: 'cannot move' };
export const nameState = value => stateWords[value] ?? value;
export const badge = value => h('span.badge', { class: moods[value] }, nameState(value));

// hostState is 'alive' only for a host that takes new work.
export const hostState = host => (host.State === 'alive' && host.Disk?.Full ? 'disk full' : host.State);
export const isOpen = host => hostState(host) === 'alive';

// addressOf returns the page of a container. That of another user has its host: outside the cluster, names can repeat.
export function addressOf(c, host = c.host) {
  if (c.Job) return `#/job/${c.Job}/${c.Name}`;
  return '#/container/' + c.Name + (c.Owner === state.now.User ? '' : '@' + host.Name);
}

export const section = (id, title, aside, ...body) =>
  h('section', { id, key: id, 'aria-label': title }, h('div.heading', h('h2', title), aside), body);
export const empty = (...text) => h('p.empty', text);
export const problem = text => text && h('p.problem', sentence(text));
export const entry = (title, ...body) => h('div', h('dt', title), h('dd', body));
export const downloadButton = (text, path, label) => h('button', { onclick: () => download(path).catch(error => tell(error.message)), 'aria-label': label }, text);
export const bar = (part, whole) => h('span.bar', { vars: { part: whole > 0 ? part / whole : 0 } });

// searchBox keeps what is typed in search.words.
export function searchBox(search, label, placeholder) {
  const oninput = event => {
    search.words = event.target.value;
    redraw();
  };
  return h('input', { type: 'search', value: search.words, placeholder, 'aria-label': label, oninput });
}

// folder returns a function that shows the first rows of a list, those for which always is true, and a button
// for the others.
export function folder(most) {
  let all = false;
  const toggle = () => {
    all = !all;
    redraw();
  };
  return (list, row, always = () => false) => h('ul.rows.panel', list.map((one, i) => (all || i < most || always(one)) && row(one, i)),
    list.length > most && h('li', { key: ' more' }, h('button', { onclick: toggle }, all ? 'Show fewer' : `Show all ${list.length}`)));
}

// table is a list of labelled lines on a narrow screen. A row is its key, then its cells.
export const table = (titles, rows) => h('table.labelled',
  h('thead', h('tr', titles.map(title => h('th', { scope: 'col' }, title)))),
  h('tbody', rows.map(([key, ...cells]) => h('tr', { key }, cells.map((cell, i) => h('td', { 'data-title': titles[i] }, cell && h('div', cell)))))));
