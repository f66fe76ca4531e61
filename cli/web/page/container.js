// The page of one of the user's containers: its log or a terminal, or why it waits.
import { containerRow } from './actions.js';
import { h } from './dom.js';
import { showLog } from './log.js';
import { clock, empty, problem, section, sentence, since } from './parts.js';
import { recent, redraw, state, watch } from './state.js';
import { showTerminal } from './terminal.js';
import { explanation } from './why.js';

export const containerPage = (name = 'without a name', tab) => showContainer(name, tab, () => state.mine.find(c => c.Name === name));

// showContainer returns the page of the container that find returns.
export function showContainer(name, tab, find) {
  const [title, show, theEnd] = tab === 'terminal' ? ['Terminal', showTerminal, 'the shell has ended'] : ['Logs', showLog, 'the log ends here'];
  let screen, ended, ran;

  function connect(c) {
    screen?.close();
    ended = '';
    screen = show(c.ID, error => {
      ended = error || theEnd;
      redraw();
    });
  }

  function body(c) {
    if (c.State === 'waiting') {
      screen?.close(); // of an earlier run
      screen = null;
      const { value, error } = recent('/ddocker/why/' + c.ID, 1.5);
      return section('why', 'Why it waits', null, problem(error), value && h('div.panel', explanation(value)));
    }
    const runs = c.State === 'running';
    if (!screen || ended && runs && !ran) connect(c);
    ran = runs;
    const again = () => {
      connect(c);
      redraw();
    };
    return section('screen', title,
      h('span.soft', { role: 'status' }, ended ? [sentence(ended), ' ', runs && h('button', { onclick: again }, 'Connect again')] : screen.hint),
      h('div', { own: screen.element }));
  }

  function spans(c) {
    const networks = c.State === 'running' && recent('/ddocker/why/' + c.ID, 15).value?.Networks;
    return networks && h('p.soft', Object.entries(networks).map(([network, hosts]) => `Its network ${network} spans ${hosts.join(', ')}.`).join(' '));
  }

  function backup(c) {
    const { value: b, error } = c.ID ? recent(`/ddocker/containers/${c.ID}/backup`, 60) : {}; // an error, also after the backup has ended
    return !error && b?.Every && [
      h('p.soft', `It is backed up every ${b.Every}. ` + (b.Host ? `The copy on ${b.Host} is ${since(b.At)} old.` : 'There is no copy yet.')),
      b.Failing && problem(`its backup has failed since ${clock(b.Failing)}: ${b.Why}`),
    ];
  }

  function view() {
    const c = find();
    if (!c) return empty(`You have no container ${name}. `, h('a', { href: '#/' }, 'Back to the overview.'));
    watch(c.host.Name);
    return [h('ul.rows.panel', containerRow(c)), spans(c), backup(c), c.ID && body(c)];
  }

  return { title: name, view, leave: () => screen?.close() };
}
