// A job as one row, and its members in the form of containers.
import { h } from './dom.js';
import { jobButtons } from './job_actions.js';
import { standingLine } from './keep.js';
import { badge, clock, count, facts, memory, nameState, person, since, sum } from './parts.js';
import { findClosest } from './standing.js';
import { recent, state } from './state.js';
import { describeWork } from './why.js';

const words = { waits: 'waiting', runs: 'running', done: 'done', failed: 'failed', stopped: 'stopped', incomplete: 'incomplete' };
const blocked = job => job.BlockedMembers ?? 0;
const shares = job => Object.entries({ done: job.Done, failed: job.Failed, stopped: job.Stopped, running: job.Runs, waiting: job.Waits - blocked(job), blocked: blocked(job), missing: job.Missing })
  .filter(([, n]) => n > 0);

export const hasEnded = job => job.Waits + job.Runs === 0 && !job.MayGrow;

// progress shows how many members are in each state. The bar only repeats the words.
export const progress = job => [
  sum(shares(job), ([, n]) => n) > 1 && [
    h('div.progress', { 'aria-hidden': 'true' }, shares(job).map(([word, n]) => h('span', { key: word, class: word, vars: { part: n } }))),
    h('p.soft', facts(...shares(job).map(([word, n]) => `${n} ${nameState(word)}`))),
  ],
  job.Note && h('p.soft', { class: (job.Failed > 0 || job.FailedFirst || job.State === 'incomplete' || job.Blocked || job.NeedsHelp) && 'bad' }, job.Note),
];

function describe(job, members) {
  if (!job.Nodes) return members > 1 ? `sweep of ${members}` : 'job';
  return 'job on ' + (job.Hosts?.join(', ') ?? count(job.Nodes, 'host'));
}

export function jobRow(job, { opens = true } = {}) {
  const word = !job.Runs && (job.Blocked || job.NeedsHelp) ? 'blocked' : words[job.State];
  const members = sum(shares(job), ([, n]) => n);
  const closest = findClosest(job);
  return h('li', { key: ' ' + job.Name, 'data-job': job.Name },
    h('div.grow', h('b', job.Name), ' ', badge(word), ' ', (job.User !== state.now.User || job.Account) && person(job.Account ?? job.User),
      h('p.soft', facts(describe(job, members), job.Shared && 'shared', 'submitted ' + clock(job.Created), job.Ended && 'ended ' + clock(job.Ended))), progress(job)),
    h('div.buttons', opens && h('a.button', { href: '#/job/' + job.Name, 'aria-label': 'Open ' + job.Name }, 'Open'), jobButtons(job)),
    standingLine(closest.Standing, job.Name, job.User, { subject: !job.Nodes && members > 1 && closest.Name }));
}

// askMembers returns {value, error} with the job's members. They are asked for only while a page shows them.
export const askMembers = name => recent('/ddocker/jobs/' + name, 5, state.jobs.get(name) ?? state.now.OlderJobs);

// askSeldom is recent() for a question to all hosts of a job, or of one member of it. After the end it asks once, and again
// only while isPartial(answer). The address has the job's time, because a new run can take over its name.
export function askSeldom(path, job, { member, isPartial }) {
  const address = path + (path.includes('?') ? '&' : '?') + new URLSearchParams({ member: member?.Name ?? '', created: job.Created });
  const isOver = member ? !['waits', 'runs'].includes(member.State) : hasEnded(job);
  const version = member ? [member.State, member.Started, member.Ended].join() : isOver && [job.Ended, shares(job)].join();
  const { value } = recent(address, Infinity, version);
  const seconds = Math.max(10, sum(shares(job), ([, n]) => n) / 8);
  return recent(address, !isOver || value && isPartial(value) ? seconds : Infinity, version);
}

// mayExist reports whether a job is known, or may be among the older ones.
export const mayExist = name => state.jobs.has(name) || state.now.OlderJobs > 0;

// askDetails returns what only a member's host knows. All hosts of the job are asked for that, so it is renewed less often.
function askDetails(job, member) {
  const told = recent(`/ddocker/jobs/${job.Name}?details=1`, 20, job.Failed).value?.Members.find(m => m.Name === member.Name);
  return told?.State === member.State && told.Started === member.Started ? told : member;
}

// asContainer returns a member in the form of state.mine, which knows more about those that have a place.
export function asContainer(job, member) {
  const host = state.now.Hosts.find(host => host.Name === member.Host) ?? { Name: member.Host, Address: '', Containers: [] };
  const placed = member.State === 'runs' && host.Containers.find(c => c.Name === member.Name);
  const hasTrouble = member.State === 'failed' || member.OutOfMemory || member.Blocked || member.NeedsHelp;
  const time = member.State !== 'waits' && (member.Ended ? 'ended ' + clock(member.Ended) : member.Started && 'for ' + since(member.Started));
  const { LastLine, PeakMemory, PeakGPUMemory, GPUWorkedRatio, Limit } = askDetails(job, member);
  return {
    Type: '', ...placed, Name: member.Name, ID: member.ID, Owner: job.User, Job: job.Name, host, job, member,
    State: ['starting', 'paused', 'unknown'].includes(placed?.State) ? placed.State : words[member.State],
    Status: facts(time, member.Retried && 'retried ' + count(member.Retried, 'time'), !hasTrouble && member.Why, describeWork(GPUWorkedRatio, Limit),
      PeakMemory && 'peak memory ' + memory(PeakMemory), PeakGPUMemory && 'peak GPU memory ' + memory(PeakGPUMemory)),
    Why: hasTrouble && member.Why, LastLine,
    Standing: (placed || member).Standing,
  };
}

export function findMember(jobName, name) {
  const job = mayExist(jobName) ? askMembers(jobName).value : undefined;
  const member = job?.Members.find(m => m.Name === name);
  return member && asContainer(job, member);
}
