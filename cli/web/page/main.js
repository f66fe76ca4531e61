// The frame around the pages. A page is a function that returns {title, view, mayLeave, leave}.
import { takeKey } from './api.js';
import { clusterPage } from './cluster.js';
import { containerPage } from './container.js';
import { createPage } from './create.js';
import { datasetPage } from './dataset.js';
import { h, patch } from './dom.js';
import { drainPage } from './drain.js';
import { historyPage } from './history.js';
import { hostsPage } from './hosts.js';
import { jobPage } from './members.js';
import { loadChoices, saveChoices } from './memory.js';
import { movePage } from './move.js';
import { foldNotices, notices } from './notices.js';
import { overviewPage } from './overview.js';
import { clock, empty, sentence } from './parts.js';
import { comparePage } from './results.js';
import { dropUnseenServices } from './services.js';
import { follow, state, tell } from './state.js';
import { storagePage } from './storage.js';

const pages = new Map([['new', createPage], ['hosts', hostsPage], ['cluster', clusterPage], ['container', containerPage], ['job', jobPage],
  ['jobs', historyPage], ['move', movePage], ['drain', drainPage], ['storage', storagePage], ['dataset', datasetPage], ['compare', comparePage]]);
const main = document.querySelector('main');
const news = document.getElementById('news');
let page;

function header() {
  const link = (to, text, kind) => h('a', { href: to, class: kind, 'aria-current': (location.hash || '#/') === to && 'page' }, text);
  return [
    h('h1', h('img', { src: 'icon.svg', alt: '' }), 'ddocker'),
    state.now && [
      h('nav', link('#/', 'Overview'), link('#/hosts', 'Hosts'), link('#/storage', 'Storage'), state.now.Admin && link('#/cluster', 'Cluster')),
      h('span.me', state.now.User),
      link('#/new', 'New container', 'button primary'),
    ],
  ];
}

function draw() {
  patch(document.getElementById('top'), header());
  patch(document.getElementById('notices'), [
    state.trouble && h('p.problem', sentence(state.trouble), state.now && ` The page shows the cluster as of ${clock(state.now.Time)}.`),
    state.notice && h('p.problem', { class: state.good && 'solved' },
      h('span.grow', state.good ? state.notice : sentence(state.notice)), h('button', { onclick: () => tell('') }, 'Close')),
  ]);
  const hadFocus = news.matches(':focus-within');
  patch(news, state.now && notices());
  if (hadFocus && !news.matches(':focus-within')) main.focus({ preventScroll: true }); // its notice has gone
  main.classList.toggle('stale', state.trouble !== '');
  patch(main, state.now ? page.view() : !state.trouble && empty('Asking the cluster…'));
  dropUnseenServices();
  saveChoices();
}

async function navigate(event) {
  if (page?.mayLeave?.() === false) return history.pushState(null, '', event.oldURL);
  await takeKey();
  const [, name, ...rest] = location.hash.split('/');
  page?.leave?.();
  foldNotices();
  if (state.noticeFor !== location.hash) state.notice = '';
  if (page) main.focus();

  loadChoices();
  page = (pages.get(name) ?? overviewPage)(...rest);
  document.title = page.title + ' · ddocker';
  main.replaceChildren();
  scrollTo(0, 0);
  draw();
}

// A double click acts once. Its second half would repeat the action, or hit what has slid under the pointer.
// The heading of a column takes both, which reverses the order.
function dropSecondClick(event) {
  if (event.detail < 2 || !event.target.closest('a, button') || event.target.closest('th')) return;
  event.preventDefault();
  event.stopPropagation();
}

await navigate();
addEventListener('click', dropSecondClick, { capture: true });
addEventListener('hashchange', navigate);
addEventListener('storage', takeKey); // another tab has the key of a new run
addEventListener('redraw', draw);
document.addEventListener('visibilitychange', draw);
follow();
