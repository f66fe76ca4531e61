// All hosts with their state and its reasons.
import { ask } from './api.js';
import { h } from './dom.js';
import { badge, bar, count, empty, facts, gib, hostState, isOpen, rounded, section, size, table } from './parts.js';
import { describeOrder } from './standing.js';
import { state, tell } from './state.js';
import { available } from './tile.js';

const change = (host, verb, query) => ask('POST', `/ddocker/nodes/${encodeURIComponent(host.Name)}/${verb}?` + new URLSearchParams(query))
  .then(() => tell(''), error => tell(error.message));

function drain(host) {
  const reason = prompt(`Drain ${host.Name}? It will take no new containers. Running containers are not stopped.\n\nReason that users see (optional):`);
  if (reason !== null) change(host, 'drain', { reason });
}

export function drainButtons(host) {
  const [verb, onclick] = host.Drained ? ['Activate', () => change(host, 'activate')] : ['Drain', () => drain(host)];
  return h('div.buttons', h('button', { onclick, 'aria-label': `${verb} ${host.Name}` }, verb),
    h('a.button', { href: '#/drain/' + host.Name, 'aria-label': 'Moves from ' + host.Name }, host.Order ? 'Moves' : 'Move all…'));
}

function row(host) {
  const share = (free, all, unit = '') => (all > 0 && host.State !== 'down' ? [h('span.when', `${free} of ${all}${unit}`), bar(free, all)] : '–');
  return [
    host.Name,
    [h('b', host.Name), h('p.soft', facts(host.Address, host.Version))],
    [badge(hostState(host)), h('p.soft', facts(host.Reason, describeOrder(host.Order), host.Note))],
    share(host.Cards.filter(card => available(card, host)).length, host.Cards.length),
    share(rounded(host.FreeMilliCPU / 1000), host.Cores),
    share(gib(host.FreeMemory), gib(host.Memory), ' GiB'),
    host.Disk?.Total > 0 ? [h('span.when', `${size(host.Disk.Free)} of ${size(host.Disk.Total)}`), bar(host.Disk.Free, host.Disk.Total)] : '–',
    state.now.Admin && drainButtons(host),
  ];
}

// hostsPage shows all hosts, or the one with this name.
export function hostsPage(name) {
  function view() {
    const { Hosts } = state.now;
    const rows = Hosts.filter(host => !name || host.Name === name).map(row);
    const aside = name ? h('a', { href: '#/hosts' }, 'All hosts')
      : h('span.soft', `${Hosts.filter(isOpen).length} of ${count(Hosts.length, 'host')} available for new containers`);
    return section('hosts', title, aside, rows.length ? h('div.panel', table(['Host', 'State', 'Free GPUs', 'Free cores', 'Free memory', 'Free disk', ''], rows)) : empty(`There is no host ${name}.`));
  }

  const title = name ? 'Host ' + name : 'Hosts';
  return { title, view };
}
