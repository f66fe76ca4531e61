// The results of one or several jobs, as a table and a plot. "ddocker web" makes the table, as it does for "ddocker jobs".
import { h } from './dom.js';
import { askSeldom } from './jobs.js';
import { remember } from './memory.js';
import { badge, problem, section, sentence } from './parts.js';
import { plot, readNumber } from './plot.js';
import { recent, redraw, state } from './state.js';

const shortTable = 10; // rows before "Show all"
const ownTitles = { NAME: 'Member', STATE: 'State', 'LAST LINE': 'Last line' };

const memberAddress = (job, member) => `#/job/${job}/${member}`;
const isNumeric = c => c.IsResult || c.Cells.every(text => text === '' || Number.isFinite(readNumber(text)));
const classOf = column => [column.isNumeric && 'number', column.isFirstMetric && 'first-metric'].filter(Boolean).join(' ');

// readTable returns the rows and the columns of an answer. A column without any text is left out.
function readTable({ Rows, Columns }) {
  const columns = Columns.filter(c => c.Cells.some(Boolean) || c.Kind === 'LAST LINE' && Rows.some(row => row.IsUnread)).map(c => ({
    ...c, key: `${c.Kind} ${c.Name}`, title: ownTitles[c.Kind] ?? c.Title, isFirstMetric: c === Columns.find(other => other.IsResult),
    isNumeric: isNumeric(c),
    absent: isNumeric(c) || !c.IsSetting ? undefined : '', // for a switch, its absence is a value to plot
    shortOf: row => (c.Rounded ?? c.Cells)[row.at],
  })).map(column => ({ ...column, textOf: row => column.Cells[row.at] || column.absent }));
  const states = columns.find(column => column.Kind === 'STATE'), settings = columns.filter(column => column.IsSetting);
  const rows = Rows.map((row, at) => ({
    ...row, at, Name: row.Members[0] + (row.Members.length > 1 ? ` and ${row.Members.length - 1} more` : ''),
    state: states.Cells[at], href: memberAddress(row.Job, row.Members[0]),
    settings: settings.filter(column => column.Cells[at]).map(column => `${column.title}=${column.Cells[at]}`).join(' '),
  }));
  return { rows, columns, settings, metrics: columns.filter(column => column.IsResult) };
}

function cell(row, column) {
  const show = {
    NAME: () => h('a', { href: row.href }, row.Name),
    STATE: () => badge(row.state),
    'LAST LINE': () => (row.IsUnread ? h('span.soft', 'not delivered by its host') : h('samp', column.textOf(row))),
  }[column.Kind] ?? column.shortOf;
  return h('td', { key: column.key, class: classOf(column), title: column.textOf(row) }, show(row));
}

const choices = new Map(); // by the jobs' names, so that they outlast a look at a member

// showResults returns a function that gives the {table, plot} of some jobs or patterns. It takes the job if there is just one.
export function showResults(...names) {
  const chosen = remember('results', choices.get(names.join()) ?? { sort: '', isDescending: false, all: false, x: '', y: '', mean: [] });
  choices.set(names.join(), chosen);

  function choose(fields) {
    Object.assign(chosen, fields);
    redraw();
  }

  function ask(job, mean) {
    const path = '/results?' + new URLSearchParams([...names.map(name => ['job', name]), ...mean.map(title => ['mean', title])]);
    return job ? askSeldom(path, job, { isPartial: answer => answer.Problem }) : recent(path, 30);
  }

  function heading({ key, title, ...column }) {
    const isSorted = key === chosen.sort;
    const onclick = () => choose({ sort: key, isDescending: isSorted && !chosen.isDescending });
    return h('th', { key, scope: 'col', class: classOf(column), 'aria-sort': isSorted && (chosen.isDescending ? 'descending' : 'ascending') },
      h('button', { onclick, 'aria-label': 'Sort by ' + title }, title));
  }

  function table({ Notes, Problem }, { rows, columns, metrics }) {
    const sorting = columns.find(column => column.key === chosen.sort);
    const sorted = sorting?.[chosen.isDescending ? 'Descending' : 'Ascending'].map(at => rows[at]) ?? rows;
    const foot = [
      rows.length > shortTable && h('button', { onclick: () => choose({ all: !chosen.all }) }, chosen.all ? 'Show fewer rows' : `Show all ${rows.length} rows`),
      Problem && h('span.soft.bad', sentence(Problem)),
      ...(Notes ?? []).map(note => h('span.soft.wait', note + '.')),
      metrics.length === 0 && !Problem && h('span.soft.grow', 'If members print a JSON object or a dict as their last line, such as {"loss": 0.31}, its numbers become columns and a plot.'),
    ];
    return h('div.panel',
      h('div.scroller', { tabindex: 0, role: 'group', 'aria-label': 'Table of results' }, h('table.results', h('thead', h('tr', columns.map(heading))),
        h('tbody', sorted.slice(0, chosen.all ? Infinity : shortTable).map(row => h('tr', { key: row.Name }, columns.map(column => cell(row, column))))))),
      foot.some(Boolean) && h('div.foot', foot));
  }

  // meanChoice has a box for each setting in which the members differ.
  function meanChoice({ Columns }) {
    const titles = new Set([...Columns.filter(c => c.IsSetting && new Set(c.Cells).size > 1).map(c => c.Title), ...chosen.mean]);
    const toggle = title => event => choose({ mean: event.target.checked ? [...chosen.mean, title] : chosen.mean.filter(one => one !== title) });
    const isUseful = titles.size > 0 && Columns.some(c => c.IsResult) || chosen.mean.length > 0;
    return isUseful && h('div.buttons.means', { role: 'group', 'aria-label': 'Mean over' }, h('span.soft', 'Mean over'),
      [...titles].map(title => h('label', { key: title }, h('input', { type: 'checkbox', checked: chosen.mean.includes(title) && '', oninput: toggle(title) }), ' ', title)));
  }

  function plotSection({ rows, settings, metrics }) {
    const varies = column => new Set(column.Cells.filter(Boolean)).size > 1;
    const x = settings.find(column => column.key === chosen.x) ?? settings.find(varies) ?? settings[0];
    // Programs often print their settings, or the number of epochs, before their scores.
    const isScore = column => varies(column) && !settings.some(setting => setting.Name === column.Name);
    const y = metrics.find(column => column.key === chosen.y) ?? metrics.find(column => column.key === chosen.sort) ?? metrics.find(isScore) ?? metrics[0];
    const select = (axis, label, columns, current) => h('select', { 'aria-label': label, oninput: event => choose({ [axis]: event.target.value }) },
      columns.map(({ key, title }) => h('option', { key, value: key, selected: key === current.key }, title)));
    return section('plot', 'Plot', h('div.buttons', select('y', 'Number to plot', metrics, y), h('span.soft', 'against'), select('x', 'Setting', settings, x)), plot(rows, x, y));
  }

  return job => {
    const unfolded = ask(job, []), { value, error } = ask(job, chosen.mean);
    const read = value && readTable(value);
    return {
      table: section('results', 'Results', [!value && !error && h('span.soft', 'Asking the hosts…'), unfolded.value && meanChoice(unfolded.value)],
        problem(error), value && table(value, read)),
      plot: read?.settings.length > 0 && read.metrics.length > 0 && plotSection(read),
    };
  };
}

// compareLink leads to the table of a job and its earlier runs, which have names such as trial.1.
export function compareLink({ Name, User, Shared }) {
  return (User === state.now.User || Shared) && h('a', { href: `#/compare/${Name.replace(/\.\d+$/, '')}*` }, 'Compare with other runs');
}

// comparePage takes names and patterns of jobs, between commas.
export function comparePage(address = '') {
  const names = decodeURIComponent(address).split(',').filter(Boolean), results = showResults(...names);
  const onsubmit = event => {
    event.preventDefault();
    location.hash = '#/compare/' + encodeURIComponent(event.target.elements.jobs.value.trim().split(/[\s,]+/).join());
  };

  function view() {
    const { table, plot } = names.length ? results() : {};
    return [h('form.inline', { onsubmit }, h('input', { name: 'jobs', value: names.join(' '), placeholder: 'trial* baseline', 'aria-label': 'Jobs to compare' }), h('button', 'Compare')), table, plot];
  }

  return { title: 'Compare', view };
}
