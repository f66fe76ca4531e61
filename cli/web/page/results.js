// A sweep's results: the members' values beside the numbers of their last lines, as a table and a plot.
import { h } from './dom.js';
import { askSeldom, nameMemberState } from './jobs.js';
import { badge, count, problem, section } from './parts.js';
import { plot, readNumber } from './plot.js';
import { byName, redraw } from './state.js';

const shortTable = 10; // rows before "Show all"
const longestNumber = 8; // characters; a longer fraction is rounded

// listColumns returns a column for each name in the rows' Values or Metrics. A metric may have the name of a value.
function listColumns(rows, field) {
  const names = new Set(rows.flatMap(row => row[field] ?? []).map(one => one.Name));
  return [...names].map(title => {
    const texts = new Map(rows.map(row => [row, row[field]?.find(one => one.Name === title)?.Value]));
    const isNumeric = field === 'Metrics' || [...texts.values()].every(text => text === undefined || Number.isFinite(readNumber(text)));
    return { key: `${field} ${title}`, title, isNumeric, textOf: row => texts.get(row) };
  });
}

// sortRows puts NaN and empty cells last, in both directions.
function sortRows(rows, { textOf, isNumeric }, direction) {
  const valueOf = row => (isNumeric ? readNumber(textOf(row)) : textOf(row));
  const lacks = row => valueOf(row) === undefined || Number.isNaN(valueOf(row));
  const compare = isNumeric ? (a, b) => (a > b) - (a < b) : byName;
  return [...rows.filter(row => !lacks(row)).sort((a, b) => direction * compare(valueOf(a), valueOf(b))), ...rows.filter(lacks)];
}

function shorten(text) {
  const isLongFraction = text?.length > longestNumber && text.includes('.');
  return isLongFraction ? readNumber(text).toPrecision(5) : text;
}

const classOf = column => [column.isNumeric && 'number', column.isFirstMetric && 'first-metric'].filter(Boolean).join(' ');

// explainLack says why the table has no numbers.
function explainLack({ Rows }) {
  return !Rows.some(row => row.IsUnread) && 'If members print a JSON object as their last line, such as {"loss": 0.31}, its numbers become columns and a plot.';
}

const choices = new Map(); // by the job's name, so that they outlast a look at a member

// showResults returns a function that gives the {table, plot} of the job with this name.
export function showResults(name) {
  const chosen = choices.get(name) ?? { sort: '', direction: 1, all: false, x: '', y: '' };
  choices.set(name, chosen);

  function choose(fields) {
    Object.assign(chosen, fields);
    redraw();
  }

  function heading(column) {
    const { key, title } = column;
    const isSorted = key === chosen.sort;
    const onclick = () => choose({ sort: key, direction: isSorted ? -chosen.direction : 1 });
    return h('th', { key, scope: 'col', class: classOf(column), 'aria-sort': isSorted && (chosen.direction > 0 ? 'ascending' : 'descending') },
      h('button', { onclick, 'aria-label': 'Sort by ' + title }, title));
  }

  function table(answer, rows, values, metrics) {
    const lineOf = row => (!row.Metrics && row.LastLine) || undefined;
    const columns = [
      { key: 'member', title: 'Member', textOf: row => row.Name, cell: row => h('a', { href: row.href }, row.Name) },
      ...values,
      ...metrics.map((column, i) => ({ ...column, isFirstMetric: i === 0, cell: row => shorten(column.textOf(row)) })),
      { key: 'state', title: 'State', textOf: row => row.state, cell: row => badge(row.state) },
      rows.some(row => row.IsUnread || lineOf(row)) && { key: 'line', title: 'Last line', textOf: lineOf,
        cell: row => (row.IsUnread ? h('span.soft', 'not delivered by its host') : h('samp', lineOf(row))) },
    ].filter(Boolean);
    const sorting = columns.find(column => column.key === chosen.sort);
    const sorted = sorting ? sortRows(rows, sorting, chosen.direction) : rows;

    const cell = (row, column) => h('td', { key: column.key, class: classOf(column), title: column.textOf(row) }, (column.cell ?? column.textOf)(row));
    const unread = rows.filter(row => row.IsUnread).length;
    const foot = [
      rows.length > shortTable && h('button', { onclick: () => choose({ all: !chosen.all }) }, chosen.all ? 'Show fewer rows' : `Show all ${rows.length} rows`),
      unread > 0 && h('span.soft.bad', `The results of ${count(unread, 'member')} are missing, because their hosts have not delivered them.`),
      metrics.length === 0 && explainLack(answer) && h('span.soft.grow', explainLack(answer)),
    ];
    return h('div.panel',
      h('div.scroller', { tabindex: 0, role: 'group', 'aria-label': 'Table of results' }, h('table.results', h('thead', h('tr', columns.map(heading))),
        h('tbody', sorted.slice(0, chosen.all ? Infinity : shortTable).map(row => h('tr', { key: row.Name }, columns.map(column => cell(row, column))))))),
      foot.some(Boolean) && h('div.foot', foot));
  }

  function plotSection(rows, values, metrics) {
    const varies = column => new Set(rows.map(column.textOf).filter(text => text !== undefined)).size > 1;
    const x = values.find(column => column.key === chosen.x) ?? values.find(varies) ?? values[0];
    // Programs often print their settings, or the number of epochs, before their scores.
    const isScore = column => varies(column) && !values.some(value => value.title === column.title);
    const y = metrics.find(column => column.key === chosen.y) ?? metrics.find(column => column.key === chosen.sort) ?? metrics.find(isScore) ?? metrics[0];
    const select = (axis, label, columns, current) => h('select', { 'aria-label': label, oninput: event => choose({ [axis]: event.target.value }) },
      columns.map(({ key, title }) => h('option', { key, value: key, selected: key === current.key }, title)));
    return section('plot', 'Plot', h('div.buttons', select('y', 'Number to plot', metrics, y), h('span.soft', 'against'), select('x', 'Swept value', values, x)), plot(rows, x, y));
  }

  return job => {
    const { value, error } = askSeldom('/results', job, { isPartial: answer => answer.Rows.some(row => row.IsUnread) });
    const rows = (value?.Rows ?? []).map(row => ({ ...row, state: nameMemberState(row), href: `#/job/${job.Name}/${row.Name}` }));
    const [values, metrics] = [listColumns(rows, 'Values'), listColumns(rows, 'Metrics')];
    return {
      table: section('results', 'Results', !value && !error && h('span.soft', 'Asking the hosts…'), problem(error), value && table(value, rows, values, metrics)),
      plot: values.length > 0 && metrics.length > 0 && plotSection(rows, values, metrics),
    };
  };
}
