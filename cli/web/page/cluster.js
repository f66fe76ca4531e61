// For administrators: the users, the checks, drained hosts, and the raft cluster.
import { h } from './dom.js';
import { drainButtons } from './hosts.js';
import { badge, clock, count, empty, facts, person, problem, section, size, sum, table } from './parts.js';
import { describeOrder } from './standing.js';
import { recent, state } from './state.js';

// users shows all who use the cluster. Hosts walk through their files for the disk space, so that is asked once in a visit.
function users(visit) {
  const { value, error } = recent('/ddocker/users?use=1', 5);
  const disks = recent('/storage', Infinity, visit);
  const bytesOf = row => row.Containers + row.Logs + row.Volumes + row.Images + row.BuildCache + (row.Backups ?? 0) + (row.Datasets ?? 0);
  const diskOf = name => (disks.value ? size(sum(disks.value.Rows.filter(row => row.Owner === name), bytesOf)) : disks.error ? '–' : 'measuring…');

  // Use is missing if the viewer may not see the user's things.
  const row = ({ Name, Role, Use }) => [Name, person(Name), Role, `${Use?.Exact.Held ?? '–'}`, Use ? `${Use.Exact.Quota ?? 'unlimited'}` : '–', diskOf(Name)];
  const missing = disks.value?.Missing.map(host => host.Host).join(', ');
  return section('users', 'Users', missing && h('span.soft', `Without the disks of ${missing}`), problem(error),
    value && (value.length ? h('div.panel', table(['User', 'Role', 'GPUs', 'GPU quota', 'Disk'], value.map(row))) : empty('Nobody uses the cluster yet.')));
}

function checks() {
  const { value, error } = recent('/ddocker/checks', Math.max(1.5, state.now.Hosts.length / 4)); // it asks every host
  const looked = new Date(value?.Looked) > 0;
  const row = c => h('li', h('div.grow', h('b', c.Host), ' ', h(c.Note ? 'span.badge' : 'span.badge.bad', c.Check), h('p', c.Problem),
    c.Command && h('p', h('code', c.Command)), h('p.soft', c.Advice)));
  return section('checks', 'Checks', looked && h('span.soft', `${count(value.Names.length, 'check')} on ${count(value.Hosts, 'host')}, as of ${clock(value.Looked)}`),
    problem(error), value && (value.Complaints.length ? h('ul.rows.panel', value.Complaints.map(row))
      : empty(looked ? 'Nothing is wrong.' : 'No checks have run yet. Run them with "ddocker doctor".')),
    value?.Notes && h('ul.rows.panel', value.Notes.map(row)));
}

function drained() {
  const rows = state.now.Hosts.filter(host => host.Drained).map(host => h('li', { key: host.Name },
    h('div.grow', h('b', host.Name), h('p.soft', facts(host.Reason, describeOrder(host.Order), host.Note || count(host.Containers.filter(c => c.State === 'running').length, 'running container')))),
    drainButtons(host)));
  return section('drained', 'Drained hosts', null, rows.length ? h('ul.rows.panel', rows) : empty('No host is drained.'));
}

function raft() {
  const { value: r, error } = recent('/ddocker/raft', 1.5);
  const alive = r?.Servers.filter(s => s.Alive && ['leader', 'voter'].includes(s.Role)).length;
  return section('raft', 'Raft', null, problem(error), r && h('div.panel',
    h('div.verdict', h('strong', r.Leader ? `${r.Leader} is the leader.` : 'There is no leader: no container can be created.'),
      h('p.soft', facts(`${alive} of ${count(r.Voters, 'voter')} alive, ${Math.floor(r.Voters / 2) + 1} needed`, `term ${r.Term}`, `committed ${r.Commit}`, `applied ${r.Applied}`))),
    table(['Host', 'Role', 'State', 'Address'], r.Servers.toSorted((a, b) => a.Name.localeCompare(b.Name))
      .map(s => [s.ID, h('b', s.Name), s.Role, badge(s.Alive ? 'alive' : 'down'), s.Address]))));
}

export function clusterPage() {
  const visit = performance.now();
  return {
    title: 'Cluster',
    view: () => (state.now.Admin ? [h('div.pair', drained(), raft()), users(visit), checks()] : empty('This page is for administrators.')),
  };
}
