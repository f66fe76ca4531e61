// The page of a container that the user manages: its details, and its log or a terminal, or why it waits.
import { containerRow } from './actions.js';
import { download } from './api.js';
import { askDetails, details } from './details.js';
import { h } from './dom.js';
import { showLog } from './log.js';
import { clock, downloadButton, empty, problem, section, sentence, since } from './parts.js';
import { askRecords, recordSection } from './record.js';
import { manages, recent, redraw, state, tell, watch } from './state.js';
import { showTerminal } from './terminal.js';
import { explanation } from './why.js';

export function containerPage(address = 'without a name', tab) {
  const [name, host] = address.split('@'); // see addressOf
  return showContainer(name, tab, () => {
    const named = state.managed.filter(c => c.Name === name);
    return named.find(c => (host ? c.host.Name === host : c.Owner === state.now.User)) ?? named.find(c => c.Owner);
  });
}

function explainAbsence(name) {
  if (state.now.Admin) return `There is no container ${name}. `;
  const other = state.now.Hosts.flatMap(host => host.Containers).find(c => c.Name === name && c.Owner !== state.now.User);
  return other ? `The logs and files of ${name} are private: only ${other.Owner ? other.Owner + ' and ' : ''}administrators can read them. ` : `You have no container ${name}. `;
}

// showContainer returns the page of the container that find returns.
export function showContainer(name, tab, find) {
  const isTerminal = tab === 'terminal';
  let screen, shownID, ran;

  function disconnect() {
    screen?.close();
    screen = null;
  }

  function connectAgain() {
    disconnect();
    redraw();
  }

  function body(c) {
    if (c.State === 'waiting' || c.State === 'lost') {
      disconnect(); // from an earlier run
      const { value, error } = recent('/ddocker/why/' + c.ID, 1.5);
      return section('why', c.State === 'lost' ? 'What happened' : 'Why it is queued', null, problem(error), value && h('div.panel', explanation(value)));
    }

    const runs = c.State === 'running' || c.State === 'restarting';
    const isNamesake = c.ID !== shownID, needsNewShell = isTerminal && screen?.ended && runs && !ran;
    if (isNamesake || needsNewShell) disconnect();
    screen ??= isTerminal ? showTerminal(c.ID) : showLog(c.ID);
    [shownID, ran] = [c.ID, runs];

    // A short run may begin and end between two pictures. Only its time tells of it.
    const { value, error } = askDetails(c, screen.ended ? 3 : 30);
    if (!isTerminal && (value || error)) screen.follow(value?.StartedAt ?? '', runs);

    return section('screen', isTerminal ? 'Terminal' : 'Logs',
      [h('span.soft.grow.aside', { role: 'status' }, screen.ended ? [sentence(screen.ended), ' ', runs && h('button', { onclick: connectAgain }, 'Connect again')] : screen.hint),
        !isTerminal && downloadButton('Download the whole log', '/log/' + c.ID)],
      screen.isCut && h('p.soft', 'Earlier lines are left out here. The download has them.'),
      h('div', { own: screen.element }));
  }

  function spans(c) {
    const networks = c.State === 'running' && recent('/ddocker/why/' + c.ID, 15).value?.Networks;
    return networks && h('p.soft', Object.entries(networks).map(([network, hosts]) => `Its network ${network} spans ${hosts.join(', ')}.`).join(' '));
  }

  function backup(c) {
    const b = c.ID && manages(c.Owner) && recent('/backup/' + c.ID, 60).value;
    return b?.Every && [
      h('p.soft', `${c.Name} is backed up every ${b.Every}. ` + (b.Host ? `The backup on ${b.Host} is ${since(b.At)} old.` : 'There is no backup yet.')),
      b.Failing && problem(`backups have been failing since ${clock(b.Failing)}: ${b.Why}`),
    ];
  }

  function failover(c) {
    const f = c.State === 'running' && recent('/ddocker/why/' + c.ID, 15).value?.Failover;
    return f && [
      f.Last && h('p.soft', `It failed over from ${f.Last.From} at ${clock(f.Last.At)}.`),
      f.State === 'protected' && h('p.soft', `It fails over to ${f.Standby} if its machine is unreachable for ${f.Delay}.`),
      f.State === 'unprotected' && problem('it cannot fail over' + (f.Why ? ', because ' + f.Why : '')),
    ];
  }

  // files offers any path of a member that has run, whatever has become of it. It proposes the path of the job's output.
  function files(c) {
    const is = c.member?.HasRun && c.ID && c.State !== 'lost' && askDetails(c).value;
    const onsubmit = event => {
      event.preventDefault();
      tell('');
      download(`/files/${c.ID}?` + new URLSearchParams({ path: event.target.elements.path.value })).catch(error => tell(error.message));
    };
    const proposed = is && (is.OutputPath ?? (is.WorkingDir === '/' ? '' : is.WorkingDir));
    return is && section('files', 'Files', null, h('form.inline', { onsubmit },
      h('input', { name: 'path', value: proposed, required: '', placeholder: 'A file or directory', 'aria-label': 'Path in ' + c.Name }), h('button', 'Download its files')));
  }

  function side(c) {
    const records = c.member && askRecords(c.job, c.member);
    return h('div.side', files(c), records && recordSection(c.job, records), c.State !== 'lost' && details(c, records?.value?.Records?.[0]));
  }

  function view() {
    const c = find();
    if (!c) return empty(explainAbsence(name), h('a', { href: '#/' }, 'Back to the overview.'));
    watch(c.host.Name);
    const isAlone = isTerminal || c.State === 'lost' && !c.member;
    return [h('ul.rows.panel', containerRow(c)), spans(c), backup(c), failover(c),
      c.ID && (isAlone ? body(c) : h('div.pair.reversed', { key: 'pair' }, body(c), side(c)))];
  }

  return { title: name, view, mayLeave: () => screen?.mayClose?.(), leave: disconnect };
}
