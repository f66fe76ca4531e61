// What the page knows of the cluster, and how that stays up to date.
import { ask } from './api.js';

export const state = {
  now: null, // the whole answer of /ddocker/now
  managed: [], // the containers that the user manages, each with its host; of a job only the members that have a place
  mine: [], // those of them that are the user's
  jobs: new Map(), // the live and recent ones that the user sees, by name
  trouble: '', // why now is out of date
  notice: '', // the outcome of the user's last action
  good: false, // it is no complaint
  noticeFor: '', // the address of the page that shows it
};

// manages reports whether the user may read the logs of what belongs to owner, and stop it. The agent checks that, too.
export const manages = owner => owner === state.now.User || state.now.Admin;

// readsJob reports whether the user may read the logs, results and files of a job, which may be missing.
export const readsJob = job => job && (manages(job.User) || job.Shared);

export const redraw = () => dispatchEvent(new Event('redraw'));

export function tell(notice, { good = false, noticeFor = location.hash } = {}) {
  Object.assign(state, { notice, good, noticeFor });
  redraw();
}

let watched = '';

// watch has a host asked out of turn, because the user does something there.
export function watch(host) {
  watched = host;
}

// follow asks for the changes each second, while the page can be seen.
export async function follow() {
  for (;;) {
    const second = new Promise(resolve => setTimeout(resolve, 1000));
    if (!document.hidden || !state.now) {
      try {
        const query = new URLSearchParams({ since: state.now?.Stamp ?? '', watch: watched, jobs: 1, recent: 1 });
        const late = setTimeout(troubled, 4000, 'the cluster is slow to answer');
        merge(await ask('GET', '/ddocker/now?' + query).finally(() => clearTimeout(late)));
        troubled('');
      } catch (error) {
        troubled(error.message);
      }
    }
    await second;
  }
}

function troubled(why) {
  state.trouble = why;
  redraw();
}

export const byName = new Intl.Collator('en', { numeric: true }).compare;

function merge(next) {
  if (next.Partial) {
    const changed = new Map(next.Hosts.map(host => [host.Name, host]));
    next.Hosts = state.now.Hosts.map(host => changed.get(host.Name) ?? host);
    next.Line ??= state.now.Line;
    next.Lost ??= state.now.Lost;
  }
  if (!next.JobsPartial) state.jobs.clear();
  for (const job of next.Jobs ?? []) state.jobs.set(job.Name, job);
  const rank = c => ({ running: 0, starting: 1, waiting: 1 })[c.State] ?? 2;
  state.now = next;
  const lost = (next.Lost ?? []).filter(c => manages(c.Owner)).map(c => ({ ...c, host: { Name: c.Host, Cards: [], Containers: [] } }));
  state.managed = next.Hosts.flatMap(host => host.Containers.filter(c => manages(c.Owner)).map(c => ({ ...c, host }))).concat(lost)
    .sort((a, b) => rank(a) - rank(b) || byName(a.Name, b.Name));
  state.mine = state.managed.filter(c => c.Owner === next.User);
}

const answers = new Map();

// recent returns {value, error, isGone} of a route as last heard, and asks again if that is older than so many seconds,
// or if the version is another than last time.
export function recent(path, seconds, version) {
  const known = answers.get(path) ?? { at: -Infinity };
  answers.set(path, known);
  const limit = version !== known.version ? 0 : known.error ? Math.min(seconds, 5) : seconds;
  if (performance.now() - known.at >= 1000 * limit) {
    Object.assign(known, { at: Infinity, version });
    ask('GET', path).then(value => ({ value, error: '', isGone: false }), error => ({ error: error.message, isGone: error.status === 404 })).then(outcome => {
      Object.assign(known, outcome, { at: performance.now() });
      redraw();
    });
  }
  return known;
}
