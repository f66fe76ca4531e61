// A container as a row, and what its buttons do.
import { ask } from './api.js';
import { h } from './dom.js';
import { findMember } from './jobs.js';
import { standingLine } from './keep.js';
import { addressOf, badge, count, facts, person, problem, size } from './parts.js';
import { approve, askPlan, sealed } from './plan.js';
import { services } from './services.js';
import { describeTime } from './standing.js';
import { manages, readsJob, redraw, state, tell, watch } from './state.js';

const pending = new Map(); // by name: the action whose outcome the picture does not show yet

async function act(c, word, request) {
  if (pending.has(c.Name)) return;
  const action = { word, from: c.State, waiting: new AbortController() };
  const forget = () => pending.get(c.Name) === action && pending.delete(c.Name) && redraw();
  pending.set(c.Name, action);
  watch(c.host.Name);
  tell('');
  addEventListener('redraw', () => {
    const is = (c.member ? findMember(c.Job, c.Name) : state.managed.find(one => one.Name === c.Name && one.Owner === c.Owner))?.State;
    if (is === action.from) return;
    if (is === 'waiting') action.waiting.abort(); // it stays in line without the request
    forget();
  }, { signal: action.waiting.signal });
  try {
    await request(action.waiting.signal);
    await new Promise(resolve => setTimeout(resolve, 3000)); // until the picture has it
  } catch (error) {
    if (!action.waiting.signal.aborted) tell(error.message);
  }
  action.waiting.abort();
  forget();
}

// planMove returns the move that would start a container on another host now, or throws why there is none.
async function planMove(c, signal) {
  const { Seal } = await askPlan('POST', [`/ddocker/containers/${c.ID}/move`]);
  return { ...await ask('POST', '/move/' + c.ID, { body: { Start: true, DryRun: true }, signal }), Seal };
}

// offerMove reports whether the user has agreed to a plan, which may be missing.
async function offerMove(c, reason, plan) {
  if (!plan || !confirm(`${reason}\n\n${plan.to} has enough free resources. Move ${c.Name} there (${size(plan.bytes + (plan.imageBytes ?? 0))})?`)) return false;
  await ask('POST', '/move/' + c.ID, { body: { Host: plan.to, Start: true, Seal: plan.Seal } });
  location.hash = '#/move/' + c.Name;
  return true;
}

// startOrOffer does what "ddocker start" does: where the container's host is full or drained, it offers another, and then the queue.
async function startOrOffer(c, signal) {
  const startHere = query => ask('POST', `/containers/${c.ID}/start${query}`, { signal });
  const moves = async reason => offerMove(c, reason, await planMove(c, signal).catch(() => null)); // the start's own answer says more

  // Such a start would not be refused.
  const { wouldQueue, drained } = await ask('GET', `/ddocker/containers/${c.ID}/move`, { signal }).catch(() => ({}));
  const isOffered = wouldQueue || drained;
  if (isOffered && await moves(`${c.Name} is on ${c.host.Name}, which ${drained ? 'is drained' : 'lacks the free resources for it'}.`)) return;

  try {
    await startHere('');
  } catch (error) {
    if (!['full', 'unfit'].includes(error.kind)) throw error;
    if (!isOffered && await moves(error.message)) return;
    if (error.kind !== 'full') throw error;
    if (confirm(`${error.message}\n\nWait in the queue?`)) await startHere('?ddocker.wait=');
  }
}

const start = c => act(c, 'Starting…', signal => startOrOffer(c, signal));
const startElsewhere = c => act(c, 'Moving…', async signal => offerMove(c, `${c.Name} is queued for ${c.host.Name}.`, await planMove(c, signal)));
const resume = c => act(c, 'Resuming…', () => ask('POST', `/containers/${c.ID}/unpause`));

const asking = new Set(); // the names about which a question is being prepared, so that a double click asks once

// actAsApproved asks about the plan of a request, and then sends it. word(plan) returns the question, or throws why there is none.
async function actAsApproved(c, doing, method, path, word) {
  if (asking.has(c.Name)) return;
  asking.add(c.Name);
  try {
    const plan = await askPlan(method, [path]);
    if (approve(await word(plan), plan)) act(c, doing, () => ask(method, sealed(path, plan)));
  } catch (error) {
    tell(error.message);
  }
  asking.delete(c.Name);
}

function nameOwner(c) {
  if (c.Owner === state.now.User) return '';
  return c.Owner ? ` It belongs to ${c.Owner}.` : ` It was created on ${c.host.Name}, outside the cluster.`;
}

const stop = c => actAsApproved(c, 'Stopping…', 'POST', `/containers/${c.ID || c.Name}/stop`, ({ Changes }) => { // no ID while it is carried
  const [stops, deletes] = [Changes.includes('stopped'), Changes.includes('removed')];
  if (!Changes.length) throw new Error(`${c.Name} neither runs nor is queued any more`);
  if (stops && c.State === 'waiting') throw new Error(`${c.Name} has started meanwhile, so it was not stopped`);

  const question = stops ? `Stop ${deletes ? 'and delete ' : ''}${c.Name}?` : `Take ${c.Name} out of the queue${deletes ? ', and delete it' : ''}?`;
  return question + nameOwner(c);
});

// Unlike a start, this changes nothing if the member waits or runs by now.
const retry = c => act(c, 'Queuing…', () => ask('POST', `/ddocker/queue/${c.ID}/join`));

// Output that has not been collected needs force. The plan tells of that output, and is only for the run that has ended.
const remove = c => actAsApproved(c, 'Removing…', 'DELETE', `/containers/${c.ID}${c.member ? '?force=1' : ''}`, async () => {
  const { Changes } = await askPlan('POST', [`/containers/${c.ID}/stop`]);
  if (Changes.length) throw new Error(`${c.Name} was not removed, because it is running or queued by now`);
  const spoilsOutput = c.member?.State === 'done' && c.job.Output && c.job.Failed + c.job.Stopped > 0;
  return `Remove ${c.Name}?${nameOwner(c)}` + (spoilsOutput ? ' A retry of the other members can then make no new version of the output, until this one is submitted again.' : '');
});

const buttonOf = (c, text, onclick) => h('button', { onclick, 'aria-label': `${text} ${c.Name}`, 'aria-disabled': !onclick }, text);

export const startButton = c => (pending.has(c.Name) ? buttonOf(c, pending.get(c.Name).word) : buttonOf(c, 'Start', () => start(c)));

function buttons(c) {
  const button = (text, onclick) => buttonOf(c, text, onclick);
  if (pending.has(c.Name)) return button(pending.get(c.Name).word);
  const own = c.Owner === state.now.User;
  switch (c.State) {
    case 'waiting': return [own && c.IsTied && state.now.Hosts.length > 1 && button('Start elsewhere', () => startElsewhere(c)), button('Leave the queue', () => stop(c))];
    case 'paused': return [own && button('Resume', () => resume(c)), button('Stop', () => stop(c))];
    case 'starting': case 'running': case 'restarting': return button('Stop', () => stop(c));
  }
  if (c.Moving) return null;
  switch (c.State) {
    case 'created': case 'exited': case 'dead': return [own && startButton(c), button('Remove', () => remove(c))];
    case 'failed': case 'stopped': return [own && button('Retry', () => retry(c)), button('Remove', () => remove(c))];
    case 'done': return button('Remove', () => remove(c));
  }
}

// describeStatus leaves out the agent's words for what the badge says.
function describeStatus(c) {
  if (c.member) return c.Status;
  return !c.Moving && !['waiting', 'starting'].includes(c.State) && (c.Status || c.host.Note?.replace(/^it\b/, 'its host'));
}

// shownElsewhere has the conditions that a row shows by its badge, status or standing. It prints the text of any other.
const shownElsewhere = ['lost', 'moving', 'unreachable', 'start-failed', 'preempted', 'exit-code'];

const listNotes = c => (c.member ? [] : c.Conditions ?? []).filter(({ Code }) => !shownElsewhere.includes(Code)).map(({ Text }) => Text);

// containerRow shows a container, or a member of a job. On those of others, administrators have Logs, Stop, Remove and Keep.
export function containerRow(c, { ports = true } = {}) {
  const href = addressOf(c);
  const own = c.Owner === state.now.User;
  const link = (text, to) => h('a.button', { href: to, 'aria-label': text === 'Move' ? 'Move ' + c.Name : `${text} of ${c.Name}`, 'aria-current': location.hash === to && 'page' }, text);
  const type = c.Type.replace(/, ?/g, ', ').replace(/([\d.]+) ([cg])pus?\b/g, (_, n, kind) => count(+n, kind === 'c' ? 'core' : 'GPU'))
    .replace(/([\d.]+)([kmgt]) mem\b/, (_, n, unit) => `${n} ${unit.toUpperCase()}iB`);
  const reads = manages(c.Owner) || readsJob(c.job);
  const [waits, lost] = [c.State === 'waiting', c.State === 'lost'];
  return h('li', { key: href, 'data-name': c.Name },
    h('div.grow', reads ? h('a.name', { href }, c.Name) : h('b', c.Name), ' ', badge(c.Moving ? 'moving' : c.member?.Blocked || c.member?.NeedsHelp ? 'blocked' : c.State), ' ',
      (!own || c.Account) && !c.member && person(c.Account || c.Owner || 'outside the cluster'), c.member?.Values && h('p', c.member.Values),
      h('p.soft', facts(!waits && c.host.Name, c.IsTied && `tied to ${c.host.Name}, which has its files`, type, c.Image, describeStatus(c), describeTime(c.Standing, c.Until), c.AutoRemove && 'deleted when it stops (--rm)', ...listNotes(c))), problem(c.Why),
      c.LastLine && h('p.soft', 'Last line: ', h('samp', c.LastLine))),
    reads && h('div.buttons', link(waits || lost ? 'Reasons' : 'Logs', href), own && c.State === 'running' && link('Terminal', href + '/terminal'),
      own && c.ID && !lost && link('Move', '#/move/' + c.Name), manages(c.Owner) && buttons(c)),
    standingLine(c.Standing, c.Name, c.Owner),
    own && ports && c.State === 'running' && services(c));
}
