// The page of all jobs. The overview has only the recent ones, so this page asks the agent for more.
import { h } from './dom.js';
import { jobRow } from './jobs.js';
import { remember } from './memory.js';
import { empty, problem, searchBox, section } from './parts.js';
import { recent, redraw, state } from './state.js';

const pageLength = 50; // ended jobs before "Show more"

// asPattern returns the pattern of the names that have these words, in any case.
const asPattern = words => `*${words.trim().replace(/ +/g, '*').replace(/[a-z]/gi, letter => `[${letter.toLowerCase()}${letter.toUpperCase()}]`)}*`;

export function historyPage() {
  const form = remember('jobs', { words: '', onlyMine: false, last: pageLength });
  let jobs; // of the last answer, so that the list stays while the user types

  function change(fields) {
    Object.assign(form, { last: pageLength }, fields);
    redraw();
  }

  function view() {
    const query = new URLSearchParams({ name: asPattern(form.words), owner: form.onlyMine ? state.now.User : '', last: form.last });
    const { value, error } = recent('/ddocker/jobs?' + query, 30, state.now.OlderJobs + ' ' + state.jobs.size);
    jobs = value ?? jobs;

    const filters = h('div.buttons',
      h('select', { 'aria-label': 'Filter by user', oninput: event => change({ onlyMine: event.target.value === 'mine' }) },
        h('option', { value: 'all' }, 'All users'), h('option', { value: 'mine', selected: form.onlyMine }, 'Yours')),
      searchBox(form, 'Search jobs', 'Search by name'),
      h('a.button', { href: '#/compare/' + (form.words.trim() && encodeURIComponent(asPattern(form.words))) }, 'Compare'));
    const rows = jobs?.toReversed().map(job => jobRow(state.jobs.get(job.Name) ?? job));
    const more = jobs?.length >= form.last && h('li', { key: 'more' }, h('button', { onclick: () => change({ last: form.last + pageLength }) }, 'Show more'));
    return section('jobs', 'All jobs', filters, problem(error),
      rows?.length ? h('ul.rows.panel', rows, more) : !error && empty(jobs ? 'Nothing matches.' : 'Asking the cluster…'));
  }

  return { title: 'All jobs', view };
}
